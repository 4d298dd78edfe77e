package engine_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// slots configures the default queue alone, with n slots.
func slots(n int) map[string]engine.QueueConfig {
	return map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: n}}
}

// begin creates and starts a worker that the test stops itself.
func (k *fixture) begin(config engine.WorkerConfig) *engine.Worker {
	k.t.Helper()
	w, err := engine.NewWorker(k.Client, k.reg, config)
	require.NoError(k.t, err)
	k.eventually(func() bool { // a busy machine may exceed a short statement timeout, and a pool may still have a connection to a standby
		err = w.Start(k.t.Context())
		return !pgdb.IsStatementCancelled(err) && !pgdb.IsReadOnly(err)
	}, "it does not start")
	require.NoError(k.t, err)
	return w
}

// state reads the state that a job is in now.
func (k *fixture) state(id tree.ID) tree.State {
	k.t.Helper()
	row, err := k.Store().Job(k.t.Context(), id)
	require.NoError(k.t, err)
	return row.State
}

// requireNoWorkersOrClaims asserts that nothing of any worker is left in the database or the pool.
func (k *fixture) requireNoWorkersOrClaims() {
	k.t.Helper()
	require.Zero(k.t, one[int](k, `SELECT count(*) FROM coppice.workers`), "workers are registered")
	require.Zero(k.t, one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`), "jobs are running")
	k.eventually(func() bool { return k.db.Pool.Stat().AcquiredConns() == 0 }, "connections are not returned")
}

func TestStopLetsHandlersFinishWithinTheGracePeriod(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started, resume := make(chan struct{}, 2), make(chan struct{})
	k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
		started <- struct{}{}
		<-resume
		return "done", ctx.Err()
	})
	w := k.begin(engine.WorkerConfig{Grace: time.Hour})
	id := k.insert(tree.New(task{})).ID
	receive(t, started)
	stopped := make(chan error, 1)
	go func() { stopped <- w.Stop(context.Background()) }()
	late := k.insert(tree.New(task{1})).ID // claimed before Stop took effect, or not at all
	close(resume)
	require.NoError(t, receive(t, stopped))
	require.Equal(t, `"done"`, string(k.await(id, tree.Completed).Result))
	require.Contains(t, []tree.State{tree.Ready, tree.Completed}, k.state(late))
	k.requireNoWorkersOrClaims()
}

func TestStopInterruptsHandlersAfterTheGracePeriodWithoutUsingAnAttempt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, grace := range map[string]time.Duration{"some": 20 * time.Millisecond, "none": -1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			started, causes := make(chan struct{}), make(chan error, 1)
			k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
				close(started)
				<-ctx.Done()
				causes <- context.Cause(ctx)
				return nil, fmt.Errorf("interrupted: %w", ctx.Err())
			})
			w := k.begin(engine.WorkerConfig{Grace: grace})
			id := k.insert(tree.New(task{}, tree.MaxAttempts(1))).ID
			receive(t, started)
			require.NoError(t, w.Stop(t.Context()))
			require.ErrorIs(t, receive(t, causes), engine.ErrShutdown)
			row := k.await(id, tree.Ready)
			require.Zero(t, row.Attempt)
			require.Empty(t, k.failures(id))
			k.requireNoWorkersOrClaims()
		})
	}
}

func TestInterruptedHandlersResultOrDecisionIsRecorded(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		result any
		err    error
		state  tree.State
	}{
		"success": {"in time", nil, tree.Completed},
		"fatal":   {nil, engine.Fatal(errBoom), tree.Dead},
		"cancel":  {nil, engine.Cancel(errBoom), tree.Cancelled},
		"snooze":  {nil, engine.Snooze(time.Hour), tree.Scheduled},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			started := make(chan struct{})
			k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
				close(started)
				<-ctx.Done()
				return c.result, c.err
			})
			w := k.begin(engine.WorkerConfig{Grace: -1})
			id := k.insert(tree.New(task{})).ID
			receive(t, started)
			require.NoError(t, w.Stop(t.Context()))
			k.await(id, c.state)
		})
	}
}

func TestStopReleasesUnstartedJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	const jobs = 500
	blocked, resume := make(chan struct{}), make(chan struct{})
	isBlocked := false // one slot: one handler at a time
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		// Prefetching depends on how long jobs took, so on a busy machine any job may be the last of its batch.
		if isBlocked || job.Args.N%10 != 0 {
			return nil, nil
		}
		err := k.db.Pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM coppice.jobs WHERE state = 'running' AND id > $1)`,
			int64(job.ID)).Scan(&isBlocked)
		if isBlocked {
			close(blocked)
			<-resume
		}
		return nil, err
	})
	for i := range jobs {
		k.insert(tree.New(task{i}, tree.MaxAttempts(1)))
	}
	w := k.begin(engine.WorkerConfig{Queues: slots(1), Grace: time.Hour})
	receive(t, blocked)
	stopped := make(chan error, 1)
	go func() { stopped <- w.Stop(context.Background()) }()
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'running'`) == 1 },
		"it is kept while all slots are busy")
	k.eventually(func() bool {
		select {
		case resume <- struct{}{}:
			return true
		default:
			return false
		}
	}, "the blocked handler")
	require.NoError(t, receive(t, stopped))
	done := one[int](k, `SELECT count(*) FROM coppice.history`)
	require.Less(t, done, jobs)
	require.Equal(t, jobs-done, one[int](k, `SELECT count(*) FROM coppice.jobs WHERE state = 'ready' AND attempt = 0`))
	k.requireNoWorkersOrClaims()
	rest := k.begin(engine.WorkerConfig{})
	k.eventually(func() bool { return one[int](k, `SELECT count(*) FROM coppice.history`) == jobs }, "all run in the end")
	require.NoError(t, rest.Stop(t.Context()))
}

func TestStopReportsHandlersThatIgnoreCancellation(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started, resume := make(chan struct{}, 2), make(chan struct{})
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		started <- struct{}{}
		<-resume
		return "late", nil
	})
	w := k.begin(engine.WorkerConfig{Lease: time.Hour, RenewInterval: 100 * time.Millisecond})
	ids := []tree.ID{k.insert(tree.New(task{})).ID, k.insert(tree.New(task{})).ID}
	receive(t, started)
	receive(t, started)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	err := w.Stop(ended)
	require.ErrorIs(t, err, engine.ErrHandlersRunning)
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorContains(t, err, fmt.Sprintf("2 jobs, among them [%d %d]", ids[0], ids[1]))
	select {
	case <-w.Done():
		t.Fatal("it is not done")
	default:
	}
	before := one[time.Time](k, `SELECT now()`)
	k.eventually(func() bool { return one[bool](k, `SELECT stopping AND beat_at > $1 FROM coppice.workers`, before) },
		"the lease is not renewed while handlers run")
	close(resume)
	receive(t, w.Done())
	require.NoError(t, w.Stop(ended), "it has stopped")
	for _, id := range ids {
		require.Equal(t, `"late"`, string(k.await(id, tree.Completed).Result), "the outcome counts")
	}
	k.requireNoWorkersOrClaims()
}

// TestStopWaitsForNoStartThatIsBeingRecorded makes the server hang while it records the start of a job's last attempt.
func TestStopWaitsForNoStartThatIsBeingRecorded(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	k.exec(`CREATE FUNCTION coppice.hang() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(3600); RETURN NEW; END'`)
	k.exec(`CREATE TRIGGER hang BEFORE UPDATE OF started_at ON coppice.jobs FOR EACH ROW
		WHEN (OLD.state = 'running' AND NEW.state = 'running') EXECUTE FUNCTION coppice.hang()`)
	w := k.begin(engine.WorkerConfig{Grace: -1, Lease: time.Hour})
	id := k.insert(tree.New(task{}, tree.MaxAttempts(1))).ID
	k.eventually(func() bool {
		return one[bool](k, `SELECT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep')`)
	}, "no start is recorded")
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	require.NoError(t, w.Stop(ctx))
	require.Equal(t, tree.Ready, k.state(id))
	k.requireNoWorkersOrClaims()
	k.exec(`DROP FUNCTION coppice.hang CASCADE`)
}

// TestStopDoesNotWaitForAnAbandonedStart keeps the database unavailable for longer than the lease, so that the job has
// left its slot.
func TestStopDoesNotWaitForAnAbandonedStart(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	k.exec(`CREATE FUNCTION coppice.hang() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(3600); RETURN NEW; END'`)
	k.exec(`CREATE TRIGGER hang BEFORE UPDATE OF started_at ON coppice.jobs FOR EACH ROW
		WHEN (OLD.state = 'running' AND NEW.state = 'running') EXECUTE FUNCTION coppice.hang()`)
	w := k.begin(engine.WorkerConfig{Grace: time.Hour, Lease: time.Second})
	k.insert(tree.New(task{}, tree.MaxAttempts(1)))
	k.eventually(func() bool { return w.Health().Running == 1 }, "no start is recorded")
	k.exec(`ALTER SCHEMA coppice RENAME TO away`)
	k.eventually(func() bool { return w.Health().Running == 0 }, "the job still waits without a lease")
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	require.NoError(t, w.Stop(ctx))
	require.NoError(t, ctx.Err(), "it waits for the database")
	k.exec(`ALTER SCHEMA away RENAME TO coppice`)
	k.exec(`DROP FUNCTION coppice.hang CASCADE`)
}

// TestRepeatedDeploysUseNoAttempts starts and stops workers under load, at random moments of their work.
func TestRepeatedDeploysUseNoAttempts(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	const jobs, cycles = 3_000, 30
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N%10 != 0 {
			return job.Args.N, nil
		}
		select { // honors its context
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Duration(job.Args.N%7) * time.Millisecond):
			return job.Args.N, nil
		}
	})
	k.onRoll(func(_ context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		return kids.Completed, nil
	})
	root := tree.New(roll{})
	for i := range jobs {
		root.Add(tree.New(task{i}, tree.MaxAttempts(1)))
	}
	id := k.insert(root).ID
	for i := range cycles {
		w := k.begin(engine.WorkerConfig{Queues: slots(1 + i%8), Grace: []time.Duration{-1, time.Millisecond, time.Second}[i%3]})
		before := one[int](k, `SELECT coalesce(sum(claim_seq), 0)::int FROM coppice.jobs`)
		if rand.IntN(4) > 0 {
			k.eventually(func() bool {
				return one[bool](k, `SELECT coalesce(sum(claim_seq), 0) <> $1 OR count(*) <= 1 FROM coppice.jobs`, before)
			}, "nothing is claimed")
		}
		require.NoError(t, w.Stop(t.Context()))
		k.requireNoWorkersOrClaims()
		require.Zero(t, one[int](k, `SELECT count(*) FROM coppice.jobs WHERE attempt > 0`), "cycle %d", i)
	}
	require.Zero(t, one[int](k, `SELECT count(*) FROM coppice.job_errors`))
	w := k.begin(engine.WorkerConfig{})
	require.Equal(t, fmt.Sprint(jobs), string(k.await(id, tree.Completed).Result))
	require.NoError(t, w.Stop(t.Context()))
	require.Zero(t, one[int](k, `SELECT count(*) FROM coppice.dead_jobs`))
	require.Equal(t, 1, one[int](k, `SELECT max(attempt) FROM coppice.history`))
}

func TestParentDoesNotRunForAnInterruptedChild(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started := make(chan struct{}, 2)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if started <- struct{}{}; len(started) == 2 {
			return nil, nil
		}
		<-ctx.Done()
		return nil, ctx.Err()
	})
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) { return nil, nil })
	w := k.begin(engine.WorkerConfig{Grace: -1})
	r := k.insert(tree.New(roll{}).Add(tree.New(task{})))
	k.eventually(func() bool { return len(started) == 1 }, "the child runs")
	require.NoError(t, w.Stop(t.Context()))
	require.Equal(t, 1, k.await(r.ID, tree.Waiting).Pending)
	again := k.begin(engine.WorkerConfig{})
	k.await(r.ID, tree.Completed)
	require.NoError(t, again.Stop(t.Context()))
}

// TestStopSendsPendingWakeUps closes the pool as soon as the worker has stopped, like a program that exits. The other
// worker never polls.
func TestStopSendsPendingWakeUps(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	done := make(chan struct{})
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) {
		done <- struct{}{}
		return nil, nil
	})
	k.work(engine.WorkerConfig{PollInterval: time.Hour, Lease: time.Hour})
	k.listens(1)
	for range 10 {
		pool, err := pgxpool.NewWithConfig(t.Context(), k.db.Pool.Config())
		require.NoError(t, err)
		client, err := engine.NewClient(pool, engine.ClientConfig{})
		require.NoError(t, err)
		reg := engine.NewRegistry()
		started, resume := make(chan struct{}), make(chan struct{})
		engine.MustWork(reg, func(context.Context, *engine.Job[task]) (any, error) {
			close(started)
			<-resume
			client.Wake("another queue") // the next wake-up is not sent at once
			return nil, nil
		})
		w, err := engine.NewWorker(client, reg, engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"q": {}}, PollOnly: true})
		require.NoError(t, err)
		require.NoError(t, w.Start(t.Context()))
		k.insert(tree.New(roll{}).Add(tree.New(task{}, tree.Queue("q"))))
		receive(t, started)
		close(resume)
		require.NoError(t, w.Stop(t.Context()))
		pool.Close()
		receive(t, done)
	}
}

// TestStopAndWaitReportAClosedPoolAtOnce closes the pool before it stops the worker.
func TestStopAndWaitReportAClosedPoolAtOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, outcome := range map[string]error{"a result": nil, "a fan-out": engine.FanOut(tree.New(task{}))} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := testdb.New(t)
			pool, err := pgxpool.NewWithConfig(t.Context(), db.Pool.Config())
			require.NoError(t, err)
			k := newFixtureOn(t, db, db.Pool)
			client, err := engine.NewClient(pool, engine.ClientConfig{})
			require.NoError(t, err)
			started, resume := make(chan struct{}), make(chan struct{})
			k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
				close(started)
				<-resume
				return nil, outcome
			})
			w, err := engine.NewWorker(client, k.reg, engine.WorkerConfig{Lease: time.Hour})
			require.NoError(t, err)
			require.NoError(t, w.Start(t.Context()))
			id := k.insert(tree.New(task{})).ID
			receive(t, started)
			pool.Close()
			close(resume)
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			require.ErrorIs(t, w.Stop(ctx), engine.ErrUnrecorded)
			_, err = engine.Wait[any](ctx, client, id)
			require.ErrorContains(t, err, "closed pool")
		})
	}
}

func TestStopGivesUpOnADatabaseThatIsDownForALease(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started, resume := make(chan struct{}), make(chan struct{})
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		close(started)
		<-resume
		return nil, nil
	})
	w := k.begin(engine.WorkerConfig{Lease: time.Second})
	id := k.insert(tree.New(task{})).ID
	receive(t, started)
	k.exec(`ALTER SCHEMA coppice RENAME TO away`)
	close(resume)
	require.ErrorIs(t, w.Stop(t.Context()), engine.ErrUnrecorded)
	receive(t, w.Done())
	require.ErrorIs(t, w.Stop(t.Context()), engine.ErrUnrecorded, "a second Stop returns the same error")
	k.exec(`ALTER SCHEMA away RENAME TO coppice`)
	row := k.await(id, tree.Running)
	require.Equal(t, row.WorkerID, one[tree.WorkerID](k, `SELECT id FROM coppice.workers WHERE expires_at < now()`),
		"the job is left to a reaper")
}

// TestStopAbandonsALargeFanOutThatGetsNoResponse uses a fan-out with a timeout of a minute per try. Locks simulate a
// dead network.
func TestStopAbandonsALargeFanOutThatGetsNoResponse(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started, resume := make(chan struct{}), make(chan struct{})
	nodes := make([]*tree.Node, 60_000)
	for i := range nodes {
		nodes[i] = tree.New(task{i})
	}
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		close(started)
		<-resume
		return nil, engine.FanOut(nodes...)
	})
	w := k.begin(engine.WorkerConfig{Lease: 5 * time.Second, Grace: -1})
	id := k.insert(tree.New(task{})).ID
	receive(t, started)
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), `SELECT FROM coppice.jobs, coppice.workers WHERE jobs.id = $1 FOR UPDATE`, int64(id))
	require.NoError(t, err)
	close(resume)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	require.ErrorIs(t, w.Stop(ctx), engine.ErrUnrecorded)
}

// TestStopAbandonsAProgressUpdateThatGetsNoResponse has the handler save its progress after its context has ended. A
// lock simulates a dead network.
func TestStopAbandonsAProgressUpdateThatGetsNoResponse(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started := make(chan struct{})
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		close(started)
		<-ctx.Done()
		return nil, job.SetProgress(context.WithoutCancel(ctx), 0.5, "so far")
	})
	w := k.begin(engine.WorkerConfig{Lease: 5 * time.Second, Grace: -1})
	id := k.insert(tree.New(task{})).ID
	receive(t, started)
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), `SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE`, int64(id))
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	require.ErrorIs(t, w.Stop(ctx), engine.ErrUnrecorded)
}
