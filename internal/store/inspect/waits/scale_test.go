package waits_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestMain(m *testing.M) { testdb.Main(m) }

func TestReadsGrowOnlyWithTheStepsThatWait(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	const pipelines, steps = 100, 50
	k := storetest.NewWithoutAutovacuum(t)
	scheduler := schedule.ForStore(k.Store, nil)
	var last schedule.Run
	for p := range pipelines + 1 {
		children := []*tree.Node{tree.New(storetest.Task{}, tree.Key("s0"))}
		if p > 0 {
			children = nil
			for s := range steps {
				need := tree.Need{Schedule: fmt.Sprint("p", p-1), Step: fmt.Sprint("s", min(p-1, 1)*(s%10))}
				children = append(children, tree.New(storetest.Task{}, tree.Key(fmt.Sprint("s", s)), tree.Needs(need)))
			}
		}
		def := schedule.Definition{Name: fmt.Sprint("p", p), Cron: "@manual", Job: storetest.Tree(children...), Params: []schedule.Param{{Name: "day", Date: "-1d"}}}
		_, err := scheduler.Create(t.Context(), def, storetest.Actor())
		require.NoError(t, err)
		last, err = scheduler.TriggerWith(t.Context(), def.Name, schedule.TriggerOptions{Params: map[string]string{"day": "2025-03-01"}}, storetest.Actor())
		require.NoError(t, err)
	}
	k.Kill(k.Worker(), tree.DefaultQueue, 1)
	_, err := scheduler.RunDue(t.Context())
	require.NoError(t, err)
	k.Exec(`INSERT INTO coppice.periods (schedule, kind, starts_at, position, value, tick, state, expected)
		SELECT 'p' || p, 'date', d, 0, d::date, d, 'completed', true
		FROM generate_series(0, 100) p, generate_series('2020-01-01Z'::timestamptz, '2021-02-03Z', '24 hours') d`)

	for range 2 {
		status := k.WorkOf(func(ctx context.Context, s *store.Store) error {
			found, waiting, err := waits.Reader{DB: pgdb.Of(s)}.Blockers(ctx)
			require.Len(t, found, 1, err)
			require.Equal(t, "5,000 steps in 100 runs of 100 pipelines", found[0].Steps.Text)
			require.Equal(t, waits.Waiting{All: pipelines * steps, Blocked: pipelines * steps}, waiting)
			return err
		})
		explain := k.WorkOf(func(ctx context.Context, s *store.Store) error {
			e, err := s.Explain(ctx, last.JobID+1)
			require.NoError(t, err)
			require.Equal(t, "p0", e.Needs.Cause.Schedule)
			require.Equal(t, pipelines, len(e.Needs.Cause.Chain)+e.Needs.Cause.Omitted)
			return nil
		})
		for _, work := range []storetest.ServerWork{status, explain} {
			t.Logf("%+v", work)
			require.Less(t, work.Statements, 100)
			require.Less(t, work.Rows, 100.0*pipelines*steps)
		}
		k.Exec(`ANALYZE`)
	}
}
