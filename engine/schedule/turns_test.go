package schedule_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (f *fixture) rerunOf(root tree.ID) tree.ID {
	f.t.Helper()
	rerun, err := f.client.Store().RerunTree(f.t.Context(), root, store.RerunOptions{}, ann())
	require.NoError(f.t, err)
	return rerun.Tree
}

// hoursLeft returns the time until each deadline of a tree.
func (f *fixture) hoursLeft(root tree.ID) []int {
	return column[int](f, `SELECT (extract(epoch FROM deadline_at - now()) / 3600)::integer FROM coppice.jobs
		WHERE root_id = $1 AND deadline_at IS NOT NULL ORDER BY id`, int64(root))
}

func TestRunsThatWaitForTheirTurnAreNotCancelled(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Slow(t)
	t.Parallel()
	scenarios(t, map[string]func(*fixture){
		"by their deadlines": func(f *fixture) {
			document := []byte(`{"kind": "a", "deadline": "6h", "children": [{"kind": "b", "deadline": "2h"}]}`)
			runs := f.deadRuns(schedule.Definition{Document: document}, 3)
			for i, root := range runs {
				runs[i] = f.rerunOf(root)
			}
			f.exec(`UPDATE coppice.jobs SET created_at = created_at - $1::interval, deadline_at = deadline_at - $1::interval`, 7*time.Hour)
			f.reap()
			f.reap()
			f.requireRunnable(runs[1])
			require.Equal(f.t, []int{6, 2}, f.hoursLeft(runs[1]))
			require.Empty(f.t, f.hoursLeft(runs[2]))

			_, err := f.client.Release(f.t.Context(), runs[2], engine.ScopeTree, ann())
			require.NoError(f.t, err)
			f.reap()
			require.Equal(f.t, []int{6, 2}, f.hoursLeft(runs[2]))

			f.kill(runs[1])
			f.kill(runs[2])
			require.Equal(f.t, []int{6, 2}, f.hoursLeft(f.rerunOf(runs[1])), "the wait is no part of the deadline")
		},
		"by a tick": func(f *fixture) {
			runs := f.deadRuns(schedule.Definition{Overlap: schedule.OverlapCancel}, 3)
			f.retry(dlq.Options{}, runs...)
			plan, err := ops.PlanTrigger(f.t.Context(), f.client.Store(), f.get(), "")
			require.NoError(f.t, err)
			require.Equal(f.t, 1, plan.InProgress)
			f.at(f.on(4))
			f.reap()
			f.runDue(f.Scheduler)
			f.requireRuns("1 cancelled", "2 running", "3 running", "4 running")
			require.Equal(f.t, []tree.ID{f.get().Last.JobID, runs[1], runs[2]}, f.endInTurn())
		},
		"unless an operator has released them": func(f *fixture) {
			runs := f.deadRuns(schedule.Definition{Overlap: schedule.OverlapCancel}, 2)
			f.retry(dlq.Options{}, runs...)
			_, err := f.client.Release(f.t.Context(), runs[1], engine.ScopeTree, ann())
			require.NoError(f.t, err)
			f.at(f.on(3))
			f.requireRuns("1 cancelled", "2 cancelled", "3 queued")
		},
	})
}
