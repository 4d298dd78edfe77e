package engine_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestOpenCircuitPostponesJobsWithoutUsingAttemptsAndIsPublished(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	var ran, wrapped atomic.Int32
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		ran.Add(1)
		return nil, errBoom
	}, engine.Circuit(engine.CircuitConfig{Failures: 2, Cooldown: time.Hour}), engine.Alias("old_task"))
	k.work(engine.WorkerConfig{Middleware: []engine.Middleware{func(next engine.Next) engine.Next {
		return func(ctx context.Context, job *engine.JobInfo) error {
			wrapped.Add(1)
			return next(ctx, job)
		}
	}}})
	for i := range 2 {
		k.await(k.insert(tree.New(task{i}, tree.MaxAttempts(1))).ID, tree.Dead)
	}
	var nodes []*tree.Node
	for range 200 {
		nodes = append(nodes, tree.New(task{9}, tree.MaxAttempts(1)))
	}
	ids, err := k.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	young := k.insert(tree.New(task{9}, tree.MaxAge(time.Minute))).ID
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM coppice.jobs
			WHERE state = 'scheduled' AND circuit = 'task' AND run_at > now() + interval '59 minutes'`) == 200
	}, "jobs are not postponed")
	require.Equal(t, []int32{2, 2}, []int32{ran.Load(), wrapped.Load()}, "nothing runs for a postponed job, including middleware")
	require.Zero(t, one[int](k, `SELECT count(started_at) FROM coppice.jobs WHERE circuit = 'task'`),
		"with a recorded start they would die with the worker")
	row := k.await(ids[7].ID, tree.Scheduled)
	require.Equal(t, []any{0, 0, "task"}, []any{row.Attempt, row.Snoozes, row.Circuit})
	require.Empty(t, k.failures(row.ID))

	old := k.await(young, tree.Dead)
	require.Equal(t, tree.ReasonAgeSpent, old.Reason)
	require.Zero(t, old.Attempt)
	require.Equal(t, "circuit task is open: boom", old.Error)
	require.Equal(t, tree.OutcomePutOff, k.failures(young)[0].Outcome)

	var seen []storetype.CircuitRow
	k.eventually(func() bool { // with a heartbeat
		queues, err := k.Store().Queues(t.Context(), store.QueueFilter{})
		require.NoError(t, err)
		seen = queues[0].Circuits
		return len(seen) > 0
	}, "the circuit is not published")
	require.InDelta(t, time.Hour, seen[0].In, float64(time.Minute))
	seen[0].In = 0
	require.Equal(t, []storetype.CircuitRow{{Name: "task", State: store.CircuitOpen, Workers: 1, Error: "boom"}}, seen)
	e, err := k.Store().Explain(t.Context(), row.ID)
	require.NoError(t, err)
	require.Len(t, e.Reasons, 1)
	require.InDelta(t, time.Hour, e.Reasons[0].In, float64(10*time.Minute))
	e.Reasons[0].In = 0
	require.Equal(t, store.Obstacle{Because: store.BecauseCircuit, Key: "task", Count: 1, Why: "boom"}, e.Reasons[0])
}

// TestJobsCompleteWhenTheirDependencyRecovers lets a server fail until the circuit has opened.
func TestJobsCompleteWhenTheirDependencyRecovers(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	const jobs = 300
	var down atomic.Bool
	down.Store(true)
	var ran, failed atomic.Int32
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		ran.Add(1)
		if down.Load() {
			failed.Add(1)
			return nil, errBoom
		}
		return nil, nil
	}, engine.Circuit(engine.CircuitConfig{Cooldown: 100 * time.Millisecond}))
	k.work(engine.WorkerConfig{Backoff: fast(), Queues: slots(5), PollInterval: 10 * time.Millisecond})
	var nodes []*tree.Node
	for i := range jobs {
		nodes = append(nodes, tree.New(task{i}))
	}
	_, err := k.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE circuit = 'task'`) > jobs/2 },
		"the circuit does not open")
	down.Store(false)
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.history`) == jobs }, "the jobs do not complete")
	require.Equal(t, jobs+failed.Load(), ran.Load())
	require.Less(t, failed.Load(), int32(jobs/2), "most jobs never failed")
	require.Equal(t, int(ran.Load()), one[int](k, `SELECT sum(attempt) FROM coppice.history`), "only attempts that ran are counted")
	require.Zero(t, one[int](k, `SELECT count(*) FROM coppice.dead_jobs`))
}

func TestOpenCircuitOfOneKeyDoesNotAffectOthers(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 1 {
			return nil, errBoom
		}
		return nil, nil
	}, engine.Circuit(engine.CircuitConfig{Failures: 1, Cooldown: time.Hour}),
		engine.CircuitKey(func(job *engine.Job[task]) string { return fmt.Sprintf("server %d", job.Args.N) }))
	k.work(engine.WorkerConfig{Backoff: fast()})
	id := k.insert(tree.New(task{1})).ID
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE circuit = 'task/server 1'`) == 1
	}, "the circuit does not open")
	require.Equal(t, 1, k.await(id, tree.Scheduled).Attempt)
	k.await(k.insert(tree.New(task{2})).ID, tree.Completed)
	k.exec(`INSERT INTO coppice.jobs (id, root_id, state, queue, kind, args) VALUES (0, 0, 'ready', 'default', 'task', '"poison"')`)
	k.Wake(tree.DefaultQueue)
	require.Equal(t, tree.ReasonUndecodable, k.await(0, tree.Dead).Reason, "undecodable args have no circuit key")
}

func TestInvalidCircuitIsRejected(t *testing.T) {
	t.Parallel()
	reg := engine.NewRegistry()
	work := func(context.Context, *engine.Job[task]) (any, error) { return nil, nil }
	err := engine.Work(reg, work, engine.Circuit(engine.CircuitConfig{
		Failures: -1, Within: time.Microsecond, Share: 2, Cooldown: -1, Probes: 100_000,
	}),
		engine.CircuitKey(func(*engine.Job[roll]) string { return "" }))
	for _, part := range []string{
		"Failures: -1", "Within: 1µs", "Share: 2", "Cooldown: -1ns", "Probes: 100000", "expected a func(*engine.Job[",
	} {
		require.ErrorContains(t, err, part)
	}
	require.ErrorContains(t, engine.Work(reg, work, engine.CircuitKey[task](nil)), "the circuit's key is nil")
}
