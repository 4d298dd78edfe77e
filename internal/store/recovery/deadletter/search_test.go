package deadletter_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestSearchExaminesBoundedNumberOfDeadLetters(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newDeadTables(t)
	ctx, db := t.Context(), pgdb.Of(f.Store)
	f.Exec(`UPDATE coppice.dead_jobs SET parent_id = 7, root_id = 7 WHERE id = 1500`)

	for name, c := range map[string]struct {
		filter deadletter.DeadFilter
		first  int // matches on the first page, newest first
	}{
		"a rare queue":       {deadletter.DeadFilter{Queues: []string{"rare"}}, 50},
		"text in rare group": {deadletter.DeadFilter{Fingerprint: "few", Text: "error 136"}, 10},
		"several groups":     {deadletter.DeadFilter{Fingerprints: []string{"few", "f1", "f2"}, Text: "11"}, 300},
		"between times":      {deadletter.DeadFilter{Kind: "k", FailedAfter: deadBase().Add(time.Minute), FailedBefore: deadBase().Add(150e9)}, 300},
		"an old orphan":      {deadletter.DeadFilter{Orphans: true}, 0},
		"no group":           {deadletter.DeadFilter{Kind: "none"}, 0},
		"a tree":             {deadletter.DeadFilter{RootIDs: []tree.ID{3000}}, 100},
	} {
		want, _, err := deadletter.DeadIDs(ctx, db, c.filter, nil, deadletter.MaxDeadIDs)
		require.NoError(t, err)
		for _, oldest := range []bool{false, true} {
			var got []tree.ID
			for page := (deadletter.DeadPage{Limit: 300, OldestFirst: oldest}); ; {
				found, next, err := deadletter.Search(ctx, db, c.filter, page)
				require.NoError(t, err, name)
				if page.After == nil && !oldest {
					require.Len(t, found.IDs, c.first, name)
				}
				if got, page.After = append(got, found.IDs...), next; next == nil {
					break
				}
			}
			require.ElementsMatch(t, want, got, name)
		}
	}

	for _, statistics := range []string{"never analyzed", "analyzed"} {
		for statement, index := range map[string]string{"g.share": "dead_jobs_group", "d.error ~": "dead_jobs_pkey"} {
			f.Watch = statement
			sample, more, err := deadletter.Sample(ctx, db, deadletter.DeadFilter{Kind: "k", Text: "no such text"}, 10)
			f.Watch = ""
			require.NoError(t, err)
			require.True(t, more)
			require.Empty(t, sample.IDs)
			plan, _ := f.AnalyzeLast()
			require.Equal(t, []string{index}, plan.DeadScans(), statistics)
			require.LessOrEqual(t, plan.RowsRead(), deadletter.SearchEntries, "%s, %s", statement, statistics)
		}
		f.Exec(analyzeAll)
	}

	all := deadletter.DeadFilter{All: true}
	plan, err := deadletter.PlanInSmallParts(ctx, db, all, deadletter.RestoreOptions{}, "", 100)
	require.NoError(t, err)
	require.Equal(t, [2]int64{100, 50_000}, [2]int64{plan.Planned, *plan.Matched})
	f.Watch = "root_id > $1 AND"
	plan, err = deadletter.PlanInSmallParts(ctx, db, deadletter.DeadFilter{Text: "error"}, deadletter.RestoreOptions{}, plan.Next, 300)
	f.Watch = ""
	require.NoError(t, err)
	require.EqualValues(t, 300, plan.Planned)
	part, _ := f.AnalyzeLast()
	require.Equal(t, []string{"dead_jobs_tree"}, part.DeadScans())
	require.LessOrEqual(t, part.RowsRead(), 300)

	plan, err = deadletter.PlanInSmallParts(ctx, db, deadletter.DeadFilter{IDs: []tree.ID{3001}}, deadletter.RestoreOptions{}, "", 10)
	require.NoError(t, err)
	require.Zero(t, plan.Planned, "its tree is too large for the first response")
	require.NotEmpty(t, plan.Next)
	testcheck.AssertInvariants(t, f.Store)
}
