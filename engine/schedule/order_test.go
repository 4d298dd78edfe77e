package schedule_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// failInOrder lets the runs of some days, counted from 1, start and die in the given order. It returns them by day.
func (f *fixture) failInOrder(document string, days ...int) []tree.ID {
	f.create(schedule.Definition{Document: []byte(document), Params: []schedule.Param{{Name: "day", Date: "0d"}}})
	runs := make([]tree.ID, len(days))
	for _, n := range days {
		run, err := f.TriggerWith(f.t.Context(), "s", schedule.TriggerOptions{Params: map[string]string{"day": f.on(n).Format(time.DateOnly)}}, ann())
		require.NoError(f.t, err)
		f.kill(run.JobID)
		runs[n-1] = run.JobID
	}
	return runs
}

// stepInTurn steps a bulk operation until it ends or waits for its canary. It ends the runs that each step starts, and returns them.
func (f *fixture) stepInTurn(spec dlq.BulkSpec) (ran []tree.ID) {
	spec.Kind = bulk.KindRetry
	b, err := dlq.New(f.client.Store()).Start(f.t.Context(), ann(), spec)
	require.NoError(f.t, err)
	for range 50 {
		f.exec(`UPDATE coppice.bulks SET paced_at = paced_at - interval '1 hour'`)
		step, err := bulk.Step(f.t.Context(), pgdb.Of(f.client.Store()), b.ID)
		require.NoError(f.t, err)
		ran = append(ran, f.endInTurn()...)
		if spec.Canary != nil && len(step.CanaryTrees) == spec.Canary.Trees {
			return ran
		}
		if step.Over {
			require.Zero(f.t, step.Left())
			require.EqualValues(f.t, len(ran), step.Trees)
			return ran
		}
	}
	require.Fail(f.t, "the operation does not end")
	return nil
}

func TestRetriedRunsGoByPeriod(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Slow(t)
	t.Parallel()
	const document = `{"kind": "a", "children": [{"kind": "b"}]}`
	all := dlq.Filter{All: true}
	tests := map[string]func(*fixture){
		"in one transaction": func(f *fixture) {
			runs := f.failInOrder(document, 3, 2, 4, 1)
			f.retry(dlq.Options{}, runs...)
			require.Equal(f.t, runs, f.endInTurn())
		},
		"named, and without the earliest": func(f *fixture) {
			runs := f.failInOrder(document, 3, 4, 2, 1)
			require.Equal(f.t, runs[1:], f.stepInTurn(dlq.BulkSpec{IDs: runs[1:], Pace: 1}))
		},
		"in a canary": func(f *fixture) {
			runs := f.failInOrder(document, 3, 2, 4, 1)
			f.exec(`UPDATE coppice.dead_jobs SET kind = 'late' WHERE root_id = $1`, int64(runs[2]))
			f.exec(storetest.RecountDeadSQL)
			spec := dlq.BulkSpec{Kind: bulk.KindRetry, Filter: all, Canary: &dlq.Canary{Trees: 2, Share: 1}}
			plan, err := dlq.New(f.client.Store()).PlanCanary(f.t.Context(), spec)
			require.NoError(f.t, err)
			require.Equal(f.t, []string{"late"}, plan.MissedKinds)
			require.Equal(f.t, runs[:2], f.stepInTurn(spec))
		},
	}
	for _, pace := range []float64{0, 1, 30} {
		tests[fmt.Sprint("at a pace of ", pace)] = func(f *fixture) {
			runs := f.failInOrder(document, 2, 5, 3, 1, 6, 4)
			require.Equal(f.t, runs, f.stepInTurn(dlq.BulkSpec{Filter: all, Pace: pace}))
		}
	}
	scenarios(t, tests)
}

func TestLargeRetriedRunsGoByPeriod(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Slow(t)
	t.Parallel()
	document := `{"kind": "a", "children": [` + strings.Join(slices.Repeat([]string{`{"kind": "b"}`}, 5_000), ",") + `]}`
	scenarios(t, map[string]func(*fixture){
		"by id": func(f *fixture) {
			runs := f.failInOrder(document, 2, 1)
			f.retry(dlq.Options{}, runs[1], runs[0])
			f.requireWorking(runs[0])
		},
		"by filter": func(f *fixture) {
			runs := f.failInOrder(document, 2, 1)
			result, err := dlq.New(f.client.Store()).RetryMatching(f.t.Context(), ann(), dlq.Options{}, dlq.Filter{All: true}, nil)
			require.NoError(f.t, err)
			require.Empty(f.t, result.Refused)
			require.Equal(f.t, runs, f.endInTurn())
		},
	})
}
