package schedule_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// workInPairs starts a worker whose calls wait for two jobs. Each job's result is the id of the other.
func (f *fixture) workInPairs() {
	handlers := engine.NewRegistry()
	engine.MustWorkBatch(handlers, engine.BatchConfig{Size: 2, Wait: time.Hour},
		func(_ context.Context, jobs []*engine.Job[note]) (engine.BatchResults[tree.ID], error) {
			a, b := jobs[0].ID, jobs[len(jobs)-1].ID
			return engine.BatchResults[tree.ID]{a: {Value: b}, b: {Value: a}}, nil
		})
	worker, err := engine.NewWorker(f.client, handlers, engine.WorkerConfig{})
	require.NoError(f.t, err)
	require.NoError(f.t, worker.Start(f.t.Context()))
	f.t.Cleanup(func() { require.NoError(f.t, worker.Stop(context.Background())) })
}

// awaitLive waits until there are n live jobs, all claimed.
func (f *fixture) awaitLive(n int) {
	f.t.Helper()
	require.Eventually(f.t, func() bool {
		return column[bool](f, `SELECT count(*) = $1 AND count(worker_id) = $1 FROM coppice.jobs`, n)[0]
	}, time.Minute, 10*time.Millisecond)
}

// fillBatch triggers the schedule "other", and requires its job to share a call with one of "s".
func (f *fixture) fillBatch() {
	f.t.Helper()
	f.awaitLive(1)
	waiting := column[tree.ID](f, `SELECT id FROM coppice.jobs`)[0]
	_, err := f.Trigger(f.t.Context(), "other", schedule.OverlapAllow, ann())
	require.NoError(f.t, err)
	partner, err := engine.Wait[tree.ID](f.t.Context(), f.client, waiting)
	require.NoError(f.t, err)
	require.Greater(f.t, partner, waiting)
}

func TestARunThatWaitsForItsBatchIsInProgress(t *testing.T) { //nolint:tparallel // the scenarios share a database
	testspeed.Slow(t)
	t.Parallel()
	tickTwice := func(f *fixture, def schedule.Definition) {
		f.create(def)
		other := f.daily(schedule.Definition{})
		other.Name, other.Start = "other", f.on(100)
		_, err := f.Create(f.t.Context(), other, ann())
		require.NoError(f.t, err)
		f.workInPairs()
		f.at(f.on(1))
		f.awaitLive(1)
		f.at(f.on(2))
	}
	scenarios(t, map[string]func(*fixture){
		"allow": func(f *fixture) {
			tickTwice(f, schedule.Definition{Overlap: schedule.OverlapAllow})
			f.awaitLive(0)
			f.requireRuns("1 completed", "2 completed")
		},
		"skip": func(f *fixture) {
			tickTwice(f, schedule.Definition{Overlap: schedule.OverlapSkip})
			f.fillBatch()
			f.requireRuns("1 completed", "2 overlap")
		},
		"queue": func(f *fixture) {
			tickTwice(f, schedule.Definition{Overlap: schedule.OverlapQueue})
			f.requireRuns("1 running", "2 queued")
			f.fillBatch()
			f.awaitLive(0)
			f.runDue(f.Scheduler)
			f.fillBatch()
			f.requireRuns("1 completed", "2 completed")
		},
		"cancel": func(f *fixture) {
			tickTwice(f, schedule.Definition{Overlap: schedule.OverlapCancel})
			require.Eventually(f.t, func() bool {
				return len(column[tree.ID](f, `SELECT id FROM coppice.history`)) == 1
			}, time.Minute, 10*time.Millisecond)
			f.runDue(f.Scheduler)
			f.fillBatch()
			f.requireRuns("1 cancelled", "2 completed")
		},
	})
}
