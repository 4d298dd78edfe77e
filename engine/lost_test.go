package engine_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// TestOutcomeWithAStaleFenceIsNotRecorded takes the job from its handler, as a rescue or an operator would, and lets
// the handler end in every way.
func TestOutcomeWithAStaleFenceIsNotRecorded(t *testing.T) { //nolint:tparallel // the cases share one database
	t.Parallel()
	db := testdb.New(t)
	for take, sql := range map[string]string{
		"claimed again": `UPDATE coppice.jobs SET claim_seq = claim_seq + 1 WHERE kind = 'task'`,
		"by another":    `UPDATE coppice.jobs SET worker_id = (SELECT id FROM coppice.workers WHERE name = 'other') WHERE kind = 'task'`,
		"made ready":    `UPDATE coppice.jobs SET state = 'ready', worker_id = NULL, attempt = 0, queue = 'later' WHERE kind = 'task'`,
	} {
		for name, end := range map[string]func() (any, error){
			"success": func() (any, error) { return 1, nil },
			"failure": func() (any, error) { return nil, errBoom },
			"fatal":   func() (any, error) { return nil, engine.Fatal(errBoom) },
			"cancel":  func() (any, error) { return nil, engine.Cancel(errBoom) },
			"snooze":  func() (any, error) { return nil, engine.Snooze(time.Hour) },
			"panic":   func() (any, error) { panic("p") },
		} {
			t.Run(take+"/"+name, func(t *testing.T) {
				k := newFixtureOn(t, db, db.Pool)
				k.exec(`DELETE FROM coppice.jobs; DELETE FROM coppice.workers`)
				started, resume := make(chan struct{}), make(chan struct{})
				k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
					close(started)
					<-resume
					return end()
				})
				k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) {
					t.Error("the parent ran")
					return nil, nil
				})
				k.exec(`INSERT INTO coppice.workers (id, expires_at, pid, name, host, queues, kinds)
					VALUES (-1, now() + interval '1 hour', 0, 'other', '', '{}', '{}')`)
				w := k.begin(engine.WorkerConfig{})
				r := k.insert(tree.New(roll{}).Add(tree.New(task{})))
				receive(t, started)
				k.exec(sql)
				read := func() string {
					return one[string](k, `SELECT row_to_json(j)::text FROM coppice.jobs j WHERE id = $1`, r.IDs[1])
				}
				before := read()
				close(resume)
				// Stop writes every outcome. The worker keeps its row while the database says that it holds a job.
				require.NoError(t, w.Stop(t.Context()))
				if take != "claimed again" { // in that case the row still names this worker, which releases it
					require.Equal(t, before, read())
				}
				require.Equal(t, 1, k.await(r.ID, tree.Waiting).Pending)
				for _, table := range []string{"job_errors", "dead_jobs", "history", "results"} {
					require.Zero(t, one[int](k, `SELECT count(*) FROM coppice.`+table), table)
				}
			})
		}
	}
}

func TestWorkerWhoseLeaseIsLostCancelsItsHandlersAndRegistersAgain(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	started, causes := make(chan struct{}, 2), make(chan error, 1)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if started <- struct{}{}; job.Args.N == 0 {
			return nil, nil
		}
		if job.Attempt == 2 { // rescued, and run again
			return "again", nil
		}
		<-ctx.Done()
		causes <- context.Cause(ctx)
		return "not recorded", nil
	})
	w := k.work(engine.WorkerConfig{Lease: 10 * time.Second, Queues: slots(2)})
	id := k.insert(tree.New(task{1})).ID
	receive(t, started)
	first := w.ID()
	k.eventually(func() bool { // a heartbeat that lands in between saves the worker
		k.exec(`UPDATE coppice.workers SET expires_at = now() - interval '1 second'`) // as if it had been silent for long
		rescued, err := lease.Rescue(t.Context(), pgdb.Of(k.Store()), 10)
		return err == nil && rescued.Retried == 1
	}, "nothing was rescued")
	w.HeartbeatSoon()
	require.ErrorIs(t, receive(t, causes), engine.ErrClaimLost)
	k.eventually(func() bool { return w.ID() != first }, "the worker does not register again")
	require.Equal(t, `"again"`, string(k.await(id, tree.Completed).Result))
	k.await(k.insert(tree.New(task{0})).ID, tree.Completed)
	require.Equal(t, int64(w.ID()), one[int64](k, `SELECT id FROM coppice.workers`))
	failures := k.failures(id)
	require.Len(t, failures, 1)
	require.Equal(t, tree.OutcomeLost, failures[0].Outcome)
	require.Equal(t, first, failures[0].WorkerID)
}

// TestWorkerRegistersAgainIfAnotherHasItsID simulates another worker with the same id, as after a restore of the
// schema.
func TestWorkerRegistersAgainIfAnotherHasItsID(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	w := k.work(engine.WorkerConfig{})
	first := w.ID()
	k.exec(`UPDATE coppice.workers SET started_at = started_at + interval '1 microsecond'`)
	w.HeartbeatSoon()
	k.eventually(func() bool { return w.ID() != first }, "the two workers share an id")
}

// TestLeaseExpiresByTheWorkersOwnClock locks the worker's row for longer than the lease, so that no heartbeat succeeds.
// The job is not rescued meanwhile.
func TestLeaseExpiresByTheWorkersOwnClock(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started, causes, resume := make(chan int, 10), make(chan error, 1), make(chan struct{})
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		if started <- job.Attempt; len(causes) > 0 {
			return "again", nil
		}
		<-ctx.Done()
		causes <- context.Cause(ctx)
		<-resume
		return nil, ctx.Err()
	})
	w := k.work(engine.WorkerConfig{Lease: time.Second, Queues: slots(2)})
	id := k.insert(tree.New(task{}, tree.MaxAttempts(1))).ID
	require.Equal(t, 1, receive(t, started))
	before := w.ID()
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), `SELECT FROM coppice.workers FOR UPDATE`)
	require.NoError(t, err)
	k.eventually(func() bool { return len(causes) == 1 }, "the handler is not cancelled")
	require.NoError(t, tx.Rollback(t.Context()))
	// The lease is renewed again, and the job is still this worker's. It does not run a second time while the cancelled
	// handler is running.
	beat := one[time.Time](k, `SELECT beat_at FROM coppice.workers`)
	for range 2 {
		k.eventually(func() bool { return one[time.Time](k, `SELECT beat_at FROM coppice.workers`).After(beat) }, "no heartbeat")
		beat = one[time.Time](k, `SELECT beat_at FROM coppice.workers`)
	}
	require.Equal(t, tree.Running, k.state(id))
	require.Empty(t, started)
	close(resume)
	require.Equal(t, 1, receive(t, started), "the job is released without using an attempt")
	require.Equal(t, `"again"`, string(k.await(id, tree.Completed).Result))
	require.ErrorIs(t, receive(t, causes), engine.ErrClaimLost)
	require.Equal(t, before, w.ID())
	require.Empty(t, k.failures(id))
}

// TestExpiredLeaseIsRenewedByASlowServer makes heartbeats take 200 ms once the lease has expired, as over a slow link.
func TestExpiredLeaseIsRenewedByASlowServer(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started, lapsed := make(chan struct{}, 10), make(chan error, 10)
	k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
		started <- struct{}{}
		<-ctx.Done()
		lapsed <- context.Cause(ctx)
		return nil, ctx.Err()
	})
	k.work(engine.WorkerConfig{Lease: 1500 * time.Millisecond})
	k.insert(tree.New(task{}))
	receive(t, started)
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), `SELECT FROM coppice.workers FOR UPDATE`)
	require.NoError(t, err)
	require.ErrorIs(t, receive(t, lapsed), engine.ErrClaimLost)
	_, err = tx.Exec(t.Context(), `CREATE FUNCTION slowly() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN PERFORM pg_sleep(0.2); RETURN new; END$$;
		CREATE TRIGGER slowly BEFORE UPDATE ON coppice.workers FOR EACH ROW EXECUTE FUNCTION slowly()`)
	require.NoError(t, err)
	require.NoError(t, tx.Commit(t.Context()))
	beat := one[time.Time](k, `SELECT beat_at FROM coppice.workers`)
	k.eventually(func() bool { return one[time.Time](k, `SELECT beat_at FROM coppice.workers`).After(beat) }, "the lease is never renewed")
}

// TestResultAfterLeaseExpiryIsRecordedUnlessTheJobWasRescued ensures that the job does not run twice.
func TestResultAfterLeaseExpiryIsRecordedUnlessTheJobWasRescued(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started, lapsed, resume := make(chan int, 10), make(chan error, 1), make(chan struct{})
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		started <- job.Attempt
		<-ctx.Done()
		lapsed <- context.Cause(ctx)
		<-resume
		return "done", nil
	})
	k.work(engine.WorkerConfig{Lease: time.Second})
	id := k.insert(tree.New(task{})).ID
	receive(t, started)
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), `SELECT FROM coppice.workers FOR UPDATE`)
	require.NoError(t, err)
	require.ErrorIs(t, receive(t, lapsed), engine.ErrClaimLost)
	require.NoError(t, tx.Rollback(t.Context()))
	close(resume)
	require.Equal(t, `"done"`, string(k.await(id, tree.Completed).Result))
	require.Empty(t, started)
}

// TestJobMayRunForLongerThanTheLease runs rescues throughout; the heartbeats keep the job.
func TestJobMayRunForLongerThanTheLease(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started, resume := make(chan struct{}), make(chan struct{})
	k.onTask(func(ctx context.Context, _ *engine.Job[task]) (any, error) {
		close(started)
		<-resume
		return "done", ctx.Err()
	})
	w := k.work(engine.WorkerConfig{Lease: 5 * time.Second})
	id := k.insert(tree.New(task{}, tree.MaxAttempts(1))).ID
	receive(t, started)
	firstEnd := one[time.Time](k, `SELECT expires_at FROM coppice.workers`)
	k.eventually(func() bool {
		w.HeartbeatSoon() // on a busy machine a heartbeat may be late
		rescued, err := lease.Rescue(t.Context(), pgdb.Of(k.Store()), 10)
		require.NoError(t, err)
		require.Zero(t, rescued.Workers)
		return one[bool](k, `SELECT now() > $1`, firstEnd)
	}, "the first lease does not end")
	close(resume)
	require.Equal(t, `"done"`, string(k.await(id, tree.Completed).Result))
}

// TestWorkerRenewsItsLeaseAtOnceAfterASlowStart lets a third of the first lease pass during Start.
func TestWorkerRenewsItsLeaseAtOnceAfterASlowStart(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	var w *engine.Worker
	var once sync.Once
	config := db.Pool.Config()
	config.PrepareConn = func(context.Context, *pgx.Conn) (bool, error) {
		if w.ID() != 0 { // Start has registered the worker, and reads its queues
			once.Do(func() { w.AdvanceClock(21 * time.Minute) })
		}
		return true, nil
	}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	k := newFixtureOn(t, db, pool)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	w, err = engine.NewWorker(k.Client, k.reg, engine.WorkerConfig{Lease: time.Hour})
	require.NoError(t, err)
	require.NoError(t, w.Start(t.Context()))
	defer func() { require.NoError(t, w.Stop(t.Context())) }()
	k.eventually(func() bool { return one[bool](k, `SELECT beat_at > started_at FROM coppice.workers`) }, "it waits for another third")
}

func TestWorkerWithAUniqueNameRescuesItsPredecessorsJobsAtOnce(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) { return job.Attempt, nil })
	for _, name := range []string{"web-0", "web-1"} { // killed a moment ago
		id, _, err := lease.Register(t.Context(), pgdb.Of(k.Store()),
			lease.WorkerInfo{Name: name, Queues: []string{tree.DefaultQueue}, Kinds: []string{"task"}, Lease: time.Hour})
		require.NoError(t, err)
		k.insert(tree.New(task{}))
		_, err = storetest.Claim(t.Context(), k.Store(),
			storetest.Request{Request: claim.Request{WorkerID: id, Queue: tree.DefaultQueue, Limit: 1, WorkKinds: []string{"task"}}})
		require.NoError(t, err)
	}
	k.work(engine.WorkerConfig{Name: "web-0", Sole: true})
	row := k.await(1, tree.Completed)
	require.Equal(t, []int{2, 1}, []int{row.Attempt, row.Lost})
	require.Equal(t, tree.Running, k.await(2, tree.Running).State, "the other worker may be alive")
	require.Equal(t, []string{"web-0", "web-1"}, []string{
		one[string](k, `SELECT max(name) FROM coppice.workers WHERE name < 'web-1'`),
		one[string](k, `SELECT max(name) FROM coppice.workers`),
	})
	_, err := engine.NewWorker(k.Client, k.reg, engine.WorkerConfig{Sole: true})
	require.ErrorContains(t, err, "Sole: needs a Name")
	k.exec(`UPDATE coppice.workers SET expires_at = '-infinity' WHERE name = 'web-1'`)
	_, err = lease.Rescue(t.Context(), pgdb.Of(k.Store()), 10)
	require.NoError(t, err)
}

// TestRunOnceJobDiesWithItsWorkerOnlyIfItHadStarted kills a worker that has prefetched jobs.
func TestRunOnceJobDiesWithItsWorkerOnlyIfItHadStarted(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, option := range map[string]tree.Option{"one attempt": tree.MaxAttempts(1), "policy": tree.OnLost(tree.LostDeadLetter)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			begun, resume := make(chan tree.ID, 3), make(chan struct{})
			k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
				begun <- job.ID
				select {
				case <-resume:
				case <-ctx.Done():
				}
				return nil, context.Cause(ctx)
			})
			dead, _, err := lease.Register(t.Context(), pgdb.Of(k.Store()),
				lease.WorkerInfo{Name: "dead", Queues: []string{tree.DefaultQueue}, Kinds: []string{"task"}, Lease: time.Hour})
			require.NoError(t, err)
			ids := []tree.ID{k.insert(tree.New(task{}, option)).ID, k.insert(tree.New(task{}, option)).ID}
			got, err := storetest.Claim(t.Context(), k.Store(),
				storetest.Request{Request: claim.Request{WorkerID: dead, Queue: tree.DefaultQueue, Limit: 2, WorkKinds: []string{"task"}}})
			require.NoError(t, err)
			require.True(t, got.Jobs[0].MustBegin && got.Jobs[1].MustBegin)
			holds, err := claim.Begin(t.Context(), pgdb.Of(k.Store()), dead, []jobsql.Fence{got.Jobs[1].Fence, {ID: ids[0], Seq: 99}})
			require.NoError(t, err)
			require.Equal(t, map[jobsql.Fence]bool{got.Jobs[1].Fence: true}, holds)
			k.exec(`UPDATE coppice.workers SET expires_at = '-infinity'`)
			rescued, err := lease.Rescue(t.Context(), pgdb.Of(k.Store()), 10)
			require.NoError(t, err)
			require.Equal(t, []int{1, 1}, []int{rescued.Retried, rescued.DeadLettered})
			require.Equal(t, tree.ReasonLost, k.await(ids[1], tree.Dead).Reason)
			row := k.await(ids[0], tree.Ready)
			require.Equal(t, []int{0, 1}, []int{row.Attempt, row.Lost}, "no attempt is used, and the loss is counted")

			k.work(engine.WorkerConfig{})
			require.Equal(t, ids[0], receive(t, begun))
			require.NotNil(t, k.await(ids[0], tree.Running).StartedAt, "recorded before the handler started")
			close(resume)
			k.await(ids[0], tree.Completed)
		})
	}
}

func TestManyRunOnceJobsStartConcurrently(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	nodes := make([]*tree.Node, 2_000)
	for i := range nodes {
		nodes[i] = tree.New(task{}, tree.MaxAttempts(1))
	}
	_, err := k.InsertMany(t.Context(), nodes...)
	require.NoError(t, err)
	k.work(engine.WorkerConfig{})
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM coppice.history WHERE attempt = 1`) == len(nodes)
	}, "not all jobs complete")
}

func TestWorkerWarnsIfDeadWorkersAreNotRescued(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	var log logText
	k.work(engine.WorkerConfig{Lease: time.Hour, RenewInterval: 100 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	k.exec(`INSERT INTO coppice.workers (id, expires_at, pid, name, host, queues, kinds, finalizes)
		VALUES (1000, now() - interval '6 minutes', 1, 'dead', '', '{}', '{}', '{}')`)
	k.eventually(func() bool { return log.count("no reaper is rescuing") == 1 }, "the missing reaper is not logged")
	_, err := lease.Rescue(t.Context(), pgdb.Of(k.Store()), 1)
	require.NoError(t, err)
	k.eventually(func() bool { return log.count("are being rescued again") == 1 }, "the recovery is not logged")
}

// TestJobStartedAfterLeaseExpiryIsCancelledToo extends the lease, as a reaper does after an outage, and fails all
// heartbeats from then on.
func TestJobStartedAfterLeaseExpiryIsCancelledToo(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	began, ended := make(chan int, 100), make(chan int, 100)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		began <- job.Args.N
		<-ctx.Done()
		ended <- job.Args.N
		return nil, ctx.Err()
	})
	k.work(engine.WorkerConfig{Lease: 1500 * time.Millisecond})
	k.insert(tree.New(task{1}))
	receive(t, began)
	k.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'no beats'; END $$;
		CREATE TRIGGER reject BEFORE UPDATE ON coppice.workers FOR EACH ROW WHEN (new.expires_at < now() + interval '30 minutes')
		EXECUTE FUNCTION reject();
		UPDATE coppice.workers SET expires_at = now() + interval '1 hour'`)
	defer k.exec(`DROP TRIGGER reject ON coppice.workers`)
	require.Equal(t, 1, receive(t, ended))
	k.insert(tree.New(task{2}))
	for receive(t, ended) != 2 { // the first may have begun again
	}
}
