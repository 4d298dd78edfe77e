package engine_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// TestHandlerThatIgnoresItsTimeoutIsLoggedOnce covers what an operator sees of a queue whose slots are all in calls
// that never return. It would otherwise stall silently.
func TestHandlerThatIgnoresItsTimeoutIsLoggedOnce(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	resume, first := make(chan struct{}), make(chan struct{})
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 1 {
			close(first)
			<-resume
			return nil, nil
		}
		<-ctx.Done() // honors its context
		return nil, nil
	})
	var log logText
	k.work(engine.WorkerConfig{Lease: time.Hour, RenewInterval: 100 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	ignoring := k.insert(tree.New(task{1}, tree.Timeout(time.Millisecond))).ID
	honoring := k.insert(tree.New(task{2}, tree.Timeout(time.Millisecond))).ID
	receive(t, first)
	k.eventually(func() bool { return log.count("still running after its context ended") > 0 }, "nothing was logged")
	k.await(honoring, tree.Completed)
	beats := func() time.Time { return one[time.Time](k, `SELECT beat_at FROM coppice.workers`) }
	for range 2 { // every heartbeat checks
		last := beats()
		k.eventually(func() bool { return beats().After(last) }, "no heartbeat")
	}
	require.Equal(t, 1, log.count("still running after its context ended"))
	require.Equal(t, 1, log.count("job_id="+ignoring.String()+" kind=task queue=default attempt=1"))
	require.Equal(t, 1, log.count("the job's timeout is over"))
	close(resume)
	k.await(ignoring, tree.Completed)
}

func TestJobIsRescuedFromAHandlerThatNeverReturns(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	resume := make(chan struct{})
	stuck := make(chan error, 1)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Attempt > 1 {
			return "again", nil
		}
		stuck <- nil
		<-resume
		stuck <- context.Cause(ctx)
		return "late", nil
	})
	k.work(engine.WorkerConfig{})
	by := engine.By{Actor: "ann", Reason: "it hangs in a library"}
	id := k.insert(tree.New(task{})).ID
	require.NoError(t, receive(t, stuck))
	got, err := k.RescueJob(t.Context(), id, by)
	require.NoError(t, err)
	require.Equal(t, 1, got.Retried)
	row := k.await(id, tree.Completed)
	require.Equal(t, `"again"`, string(row.Result))
	require.Equal(t, [2]int{2, 1}, [2]int{row.Attempt, row.Lost})
	close(resume)
	require.ErrorIs(t, receive(t, stuck), engine.ErrClaimLost)
	failed, err := k.Store().Errors(t.Context(), id, 10)
	require.NoError(t, err)
	require.Regexp(t, `^ann took it from worker \d+: it hangs in a library$`, failed[0].Error)
	require.Equal(t, 1,
		one[int](k, `SELECT count(*)::int FROM coppice.audit WHERE action = 'rescue' AND job_id = $1 AND actor = 'ann'`, int64(id)))

	var ended *engine.NotLiveError
	_, err = k.RescueJob(t.Context(), id, by)
	require.ErrorAs(t, err, &ended)
	_, err = k.RescueJob(t.Context(), k.insert(tree.New(task{}, tree.Delay(time.Hour))).ID, by)
	require.ErrorContains(t, err, "is not running: it is scheduled")
}

// TestStopWaitsForAHandlerThatLostItsJob has the same worker run the job again meanwhile.
func TestStopWaitsForAHandlerThatLostItsJob(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	stuck, resume := make(chan struct{}), make(chan struct{})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if job.Attempt == 1 {
			close(stuck)
			<-resume
		}
		return nil, nil
	})
	w := k.begin(engine.WorkerConfig{})
	id := k.insert(tree.New(task{})).ID
	receive(t, stuck)
	_, err := k.RescueJob(t.Context(), id, engine.By{Actor: "ann"})
	require.NoError(t, err)
	k.await(id, tree.Completed)
	require.Equal(t, 1, w.Health().Running)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	err = w.Stop(ended)
	require.ErrorIs(t, err, engine.ErrHandlersRunning)
	require.ErrorContains(t, err, fmt.Sprintf("1 jobs, among them [%d]", id))
	close(resume)
	require.NoError(t, w.Stop(t.Context()))
	require.Zero(t, w.Health().Running)
}

func TestRescueCompletesAPendingCancellation(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	resume, stuck := make(chan struct{}), make(chan struct{})
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		close(stuck)
		<-resume
		return nil, nil
	})
	k.onRoll(func(_ context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		return kids.Cancelled, nil
	})
	k.work(engine.WorkerConfig{})
	defer close(resume)
	r := k.insert(tree.New(roll{}).Add(tree.New(task{})))
	receive(t, stuck)
	by := engine.By{Actor: "ann"}
	_, err := k.Cancel(t.Context(), r.IDs[1], engine.ScopeJob, by)
	require.NoError(t, err)
	got, err := k.RescueJob(t.Context(), r.IDs[1], by)
	require.NoError(t, err)
	require.Equal(t, 1, got.Stopped)
	require.Equal(t, tree.Cancelled, k.await(r.IDs[1], tree.Cancelled).State)
	require.Equal(t, "1", string(k.await(r.ID, tree.Completed).Result))
}
