package deadletter_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestCausesReadBoundedNumberOfDeadLetters(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newDeadTables(t)
	f.Exec(`UPDATE coppice.dead_jobs SET error = 'disk full' WHERE fingerprint = 'few'`)
	var list *deadletter.DeadCauseList
	causes := func() {
		var err error
		list, err = deadletter.DeadCauses(t.Context(), pgdb.Of(f.Store), deadletter.DeadFilter{}, 0)
		require.NoError(t, err)
		require.Greater(t, list.Total, int64(deadletter.CauseEntries*3/2))
	}
	group := []string{"dead_jobs_group"}
	for _, statistics := range []string{"never analyzed", "analyzed"} {
		for _, step := range []struct {
			statement string
			run       func()
			rows      int
			scans     []string
		}{
			{"DISTINCT ON", causes, 0, group},
			{"array_agg", causes, 3 * deadletter.CauseEntries, sampleScans()}, // the ids of the group, and the sampled rows
			{"AS dead_for", func() {
				require.Equal(t, 50, f.CountListed(deadletter.DeadFilter{Causes: []string{list.Causes[1].ID}}, deadletter.DeadPage{}))
			}, 50, group},
		} {
			f.Watch = step.statement
			step.run()
			f.Watch = ""
			custom, generic := f.AnalyzeLast()
			for mode, p := range map[string]*storetest.Node{"custom": custom, "generic": generic} {
				require.Subset(t, step.scans, p.DeadScans(), "%s, %s, %s", step.statement, statistics, mode)
				require.LessOrEqual(t, p.RowsRead(), step.rows+120, "%s, %s, %s", step.statement, statistics, mode)
			}
		}
		f.Exec(analyzeAll)
	}
	testcheck.AssertInvariants(t, f.Store)
}

// The largest groups by the tallies alone have all been emptied since the last fold.
func TestCausesFindLargestAmongManyChangedGroups(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := storetest.NewTables(t)
	f.Exec(`INSERT INTO {s}.dead_jobs (id, root_id, state, kind, queue, reason, fingerprint, error, args)
		SELECT i, i, 'dead', 'k', 'q', 'fatal', CASE WHEN i <= 12000 THEN 'a' || i % 4000 WHEN i <= 12002 THEN 'm' ELSE 'b' || i END,
			CASE WHEN i IN (12001, 12002) THEN 'disk full' ELSE 'refused' END, '1' FROM generate_series(1, 18000) i`)
	_, err := deadletter.FoldTallies(t.Context(), pgdb.Of(f))
	require.NoError(t, err)
	f.Exec(`DELETE FROM {s}.dead_jobs WHERE id <= 12000`)
	list, err := deadletter.DeadCauses(t.Context(), pgdb.Of(f.Store), deadletter.DeadFilter{}, 0)
	require.NoError(t, err)
	require.EqualValues(t, 6_000, list.Total)
	require.Len(t, list.Causes, 2)
	require.Equal(t, []any{"disk full", int64(2)}, []any{list.Causes[1].Error, list.Causes[1].Count})
	testcheck.AssertInvariants(t, f.Store)
}
