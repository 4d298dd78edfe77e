package engine_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// TestAHandlerThatRunsOnAfterItsTimeoutIsLoggedOnceWithItsJob is what an operator sees of a queue whose slots are all in calls that
// never return: otherwise it would stand still without a word.
func TestAHandlerThatRunsOnAfterItsTimeoutIsLoggedOnceWithItsJob(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	goOn, first := make(chan struct{}), make(chan struct{})
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 1 {
			close(first)
			<-goOn
			return nil, nil
		}
		<-ctx.Done() // heeds it
		return nil, nil
	})
	var log logText
	k.work(engine.WorkerConfig{Lease: time.Hour, RenewInterval: 100 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	deaf := k.insert(tree.New(task{1}, tree.Timeout(time.Millisecond))).ID
	heeds := k.insert(tree.New(task{2}, tree.Timeout(time.Millisecond))).ID
	receive(t, first)
	k.eventually(func() bool { return log.count("still running after its context ended") > 0 }, "nothing was logged")
	k.await(heeds, tree.Completed)
	beats := func() time.Time { return one[time.Time](k, `SELECT beat_at FROM coppice.workers`) }
	for range 2 { // it looks with every beat
		last := beats()
		k.eventually(func() bool { return beats().After(last) }, "no beat")
	}
	require.Equal(t, 1, log.count("still running after its context ended"))
	require.Equal(t, 1, log.count("job_id="+deaf.String()+" kind=task queue=default attempt=1"))
	require.Equal(t, 1, log.count("the job's timeout is over"))
	close(goOn)
	k.await(deaf, tree.Completed)
}

func TestAJobIsRescuedFromAHandlerThatNeverReturns(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	goOn := make(chan struct{})
	stuck := make(chan error, 1)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Attempt > 1 {
			return "again", nil
		}
		stuck <- nil
		<-goOn
		stuck <- context.Cause(ctx)
		return "late", nil
	})
	k.work(engine.WorkerConfig{})
	by := store.By{Actor: "ann", Reason: "it hangs in a library"}
	id := k.insert(tree.New(task{})).ID
	require.NoError(t, receive(t, stuck))
	got, err := k.RescueJob(t.Context(), id, by)
	require.NoError(t, err)
	require.Equal(t, 1, got.Retried)
	row := k.await(id, tree.Completed)
	require.Equal(t, `"again"`, string(row.Result))
	require.Equal(t, [2]int{2, 1}, [2]int{row.Attempt, row.Lost})
	close(goOn)
	require.ErrorIs(t, receive(t, stuck), engine.ErrClaimLost)
	failed, err := k.Store().Errors(t.Context(), id, 10)
	require.NoError(t, err)
	require.Regexp(t, `^ann took it from worker \d+: it hangs in a library$`, failed[0].Error)
	require.Equal(t, 1, one[int](k, `SELECT count(*)::int FROM coppice.audit WHERE action = 'rescue' AND job_id = $1 AND actor = 'ann'`, int64(id)))

	var ended *store.NotLiveError
	_, err = k.RescueJob(t.Context(), id, by)
	require.ErrorAs(t, err, &ended)
	_, err = k.RescueJob(t.Context(), k.insert(tree.New(task{}, tree.Delay(time.Hour))).ID, by)
	require.ErrorContains(t, err, "is not running: it is scheduled")
}

// TestAHandlerThatLostItsJobStillRunsForWhoStopsTheWorker has the same worker run the job again meanwhile.
func TestAHandlerThatLostItsJobStillRunsForWhoStopsTheWorker(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	stuck, goOn := make(chan struct{}), make(chan struct{})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if job.Attempt == 1 {
			close(stuck)
			<-goOn
		}
		return nil, nil
	})
	w := k.begin(engine.WorkerConfig{})
	id := k.insert(tree.New(task{})).ID
	receive(t, stuck)
	_, err := k.RescueJob(t.Context(), id, store.By{Actor: "ann"})
	require.NoError(t, err)
	k.await(id, tree.Completed)
	require.Equal(t, 1, w.Health().Running)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	err = w.Stop(ended)
	require.ErrorIs(t, err, engine.ErrHandlersRunning)
	require.ErrorContains(t, err, fmt.Sprintf("1 jobs, among them [%d]", id))
	close(goOn)
	require.NoError(t, w.Stop(t.Context()))
	require.Zero(t, w.Health().Running)
}

func TestARescuedJobThatIsToBeCancelledIs(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	goOn, stuck := make(chan struct{}), make(chan struct{})
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		close(stuck)
		<-goOn
		return nil, nil
	})
	k.onRoll(func(_ context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		return kids.Cancelled, nil
	})
	k.work(engine.WorkerConfig{})
	defer close(goOn)
	r := k.insert(tree.New(roll{}).Add(tree.New(task{})))
	receive(t, stuck)
	by := store.By{Actor: "ann"}
	_, err := k.Cancel(t.Context(), r.IDs[1], store.ScopeJob, by)
	require.NoError(t, err)
	got, err := k.RescueJob(t.Context(), r.IDs[1], by)
	require.NoError(t, err)
	require.Equal(t, 1, got.Stopped)
	require.Equal(t, tree.Cancelled, k.await(r.IDs[1], tree.Cancelled).State)
	require.Equal(t, "1", string(k.await(r.ID, tree.Completed).Result))
}
