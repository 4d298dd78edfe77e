package schedule_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func saga(policy schedule.OverlapPolicy) schedule.Definition {
	return schedule.Definition{Overlap: policy, Document: []byte(`{"kind": "charge", "on_failure_undoes": true,
		"on_failure": {"kind": "refund", "children": [{"kind": "part"}]}}`)}
}

func (f *fixture) undoOf(run tree.ID) tree.ID {
	return column[tree.ID](f, `SELECT job_id FROM coppice.failures WHERE root_id = $1`, int64(run))[0]
}

// requireWaits checks that a tree has a wait under its own id.
func (f *fixture) requireWaits(root tree.ID) {
	require.Contains(f.t, column[tree.ID](f, `SELECT root_id FROM coppice.schedule_waits`), root)
}

// failRun starts the run of a day and kills it. It returns the run and its undo job.
func (f *fixture) failRun(day int) (run, undo tree.ID) {
	require.Equal(f.t, 1, f.at(f.on(day)))
	run = f.get().Last.JobID
	f.kill(run)
	return run, f.undoOf(run)
}

func TestAnUndoJobIsPartOfItsRun(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Slow(t)
	t.Parallel()
	delaysTicks := func(policy schedule.OverlapPolicy, startsLater int) func(*fixture) {
		return func(f *fixture) {
			f.create(saga(policy))
			_, undo := f.failRun(1)
			require.Zero(f.t, f.at(f.on(2)))
			f.requireRunnable(undo)
			require.Equal(f.t, schedule.RunRunning, f.get().Last.State)
			f.kill(undo)
			require.Equal(f.t, schedule.RunDead, f.get().Last.State)
			require.Equal(f.t, startsLater, f.at(f.on(2).Add(time.Minute)))
		}
	}
	scenarios(t, map[string]func(*fixture){
		"skip":   delaysTicks(schedule.OverlapSkip, 0),
		"queue":  delaysTicks(schedule.OverlapQueue, 1),
		"cancel": delaysTicks(schedule.OverlapCancel, 1),
		"allow": func(f *fixture) {
			f.create(saga(schedule.OverlapAllow))
			f.failRun(1)
			require.Equal(f.t, 1, f.at(f.on(2)))
		},
		"a notification delays nothing": func(f *fixture) {
			f.create(schedule.Definition{Document: []byte(`{"kind": "a", "on_failure": {"kind": "notify"}}`)})
			f.failRun(1)
			require.Equal(f.t, 1, f.at(f.on(2)))
		},
		"a retried undo job waits for its turn": func(f *fixture) {
			f.create(saga(schedule.OverlapSkip))
			_, first := f.failRun(1)
			f.kill(first)
			_, second := f.failRun(2)
			f.retry(dlq.Options{}, first)
			f.reap()
			f.requireRunnable(second)
			f.requireWaits(first)
			f.kill(second)
			require.Zero(f.t, f.at(f.on(3)))
			f.requireRunnable(first)
		},
		"a tick cancels a run, and an operator one that waits": func(f *fixture) {
			f.create(saga(schedule.OverlapCancel))
			first, undo := f.failRun(1)
			f.kill(undo)
			_, err := dlq.New(f.client.Store()).Delete(f.t.Context(), ann(), undo+1, undo)
			require.NoError(f.t, err)
			f.at(f.on(2))
			second := f.get().Last.JobID
			f.retry(dlq.Options{AllowUndone: true}, first)
			require.Zero(f.t, f.at(f.on(3)))
			f.requireWaits(first)
			f.kill(first)
			f.requireWaits(f.undoOf(first))
			for i, run := range []tree.ID{second, first} {
				require.Zero(f.t, f.at(f.on(3).Add(time.Duration(i+1)*time.Minute)))
				f.requireRunnable(f.undoOf(run))
				f.kill(f.undoOf(run))
			}
			require.Equal(f.t, 1, f.at(f.on(3).Add(time.Hour)))
		},
	})
}
