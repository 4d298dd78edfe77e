package engine_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// TestOpenTransactionDelaysOnlyTheOutcomesThatItBlocks locks a running job and the parent of another.
func TestOpenTransactionDelaysOnlyTheOutcomesThatItBlocks(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, client := range map[string]func(*fixture) *fixture{
		"no statement timeout":                     func(k *fixture) *fixture { return k },
		"statement timeout below the lock timeout": (*fixture).withShortTimeout,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			requireOnlyLockedOutcomesWait(k, client(k))
		})
	}
}

func requireOnlyLockedOutcomesWait(k, worker *fixture) {
	t := k.t
	began, resume := make(chan int, 2), make(chan struct{})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N > 0 {
			began <- job.Args.N
			<-resume
		}
		return nil, nil
	})
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) { return nil, nil })
	worker.work(engine.WorkerConfig{})
	alone, parent := k.insert(tree.New(task{1})).ID, k.insert(tree.New(roll{}).Add(tree.New(task{2}))).ID
	receive(t, began)
	receive(t, began)
	commit := k.lock(alone, parent)
	close(resume)
	for n := range 3 {
		k.await(k.insert(tree.New(roll{}).Add(tree.New(task{-n}))).ID, tree.Completed)
	}
	require.Equal(t, tree.Running, k.state(alone))
	require.Equal(t, tree.Running, k.state(parent+1))
	commit()
	require.Equal(t, 1, k.await(alone, tree.Completed).Attempt)
	k.await(parent, tree.Completed)
}

// gate delays the first batch whose SQL contains the text.
type gate struct {
	text          string
	reached, open chan struct{}
	once          sync.Once
}

func (g *gate) TraceBatchStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	for _, q := range data.Batch.QueuedQueries {
		if strings.Contains(q.SQL, g.text) {
			g.once.Do(func() {
				close(g.reached)
				<-g.open
			})
		}
	}
	return ctx
}
func (*gate) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*gate) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}
func (*gate) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}
func (*gate) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// lock locks jobs until the returned function is called.
func (k *fixture) lock(ids ...tree.ID) (commit func()) {
	k.t.Helper()
	tx, err := k.db.Pool.Begin(k.t.Context())
	require.NoError(k.t, err)
	k.t.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	tag, err := tx.Exec(k.t.Context(), `SELECT FROM coppice.jobs WHERE id = ANY ($1) FOR UPDATE`, ids)
	require.NoError(k.t, err)
	require.EqualValues(k.t, len(ids), tag.RowsAffected())
	return func() {
		k.t.Helper()
		require.NoError(k.t, tx.Commit(k.t.Context()))
	}
}

// TestLockedJobKeepsNoOtherFromStarting locks a job between its claim and the recording of its start.
func TestLockedJobKeepsNoOtherFromStarting(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.New(t)
	config := db.Pool.Config()
	begins := &gate{text: "SET started_at = now()", reached: make(chan struct{}), open: make(chan struct{})}
	config.ConnConfig.Tracer = begins
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	k := newFixtureOn(t, db, pool)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	first := k.insert(tree.New(task{}, tree.MaxAttempts(1))).ID
	k.work(engine.WorkerConfig{Queues: slots(1)})
	<-begins.reached
	commit := k.lock(first)
	close(begins.open)
	k.await(k.insert(tree.New(task{}, tree.MaxAttempts(1))).ID, tree.Completed)
	require.Equal(t, tree.Running, k.state(first))
	commit()
	k.await(first, tree.Completed)
}

// TestStoppedAttemptWithALockedParentBlocksNoOther cancels a job, which then fails before its worker is notified.
func TestStoppedAttemptWithALockedParentBlocksNoOther(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	began, resume := make(chan struct{}, 1), make(chan struct{})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N == 0 {
			return nil, nil
		}
		began <- struct{}{}
		<-resume
		return nil, errors.New("no such file")
	})
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) { return nil, nil })
	k.work(engine.WorkerConfig{PollOnly: true, PollInterval: 10 * time.Millisecond})
	parent := k.insert(tree.New(roll{}).Add(tree.New(task{1})))
	receive(t, began)
	_, err := k.Store().Cancel(t.Context(), parent.IDs[1], engine.ScopeJob, me())
	require.NoError(t, err)
	commit := k.lock(parent.ID)
	close(resume)
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'`) > 0
	}, "its outcome does not wait")
	k.await(k.insert(tree.New(task{})).ID, tree.Completed)
	commit()
	k.await(parent.IDs[1], tree.Cancelled)
	k.await(parent.ID, tree.Completed)
}

// TestOutcomesThatWaitedForALockAreWrittenInTheUsualBatches locks a parent until all of its children have ended, which
// are more than the backlog allows. The worker does not poll.
func TestOutcomesThatWaitedForALockAreWrittenInTheUsualBatches(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	const n = 10_000
	k.exec(`CREATE TABLE written (n bigint NOT NULL);
		CREATE FUNCTION note_written() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO written SELECT count(*) FROM gone;
			RETURN NULL;
		END $$;
		CREATE TRIGGER note_written AFTER DELETE ON coppice.jobs REFERENCING OLD TABLE AS gone
		FOR EACH STATEMENT EXECUTE FUNCTION note_written()`)
	var ran atomic.Int64
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { ran.Add(1); return nil, nil })
	k.onRoll(func(context.Context, *engine.Job[roll], *engine.Children) (any, error) { return nil, nil })
	root := tree.New(roll{})
	for range n {
		root.Add(tree.New(task{}))
	}
	parent := k.insert(root).ID
	commit := k.lock(parent)
	k.work(engine.WorkerConfig{Queues: slots(100), PollInterval: time.Hour})
	k.listens(1)
	k.eventually(func() bool { return ran.Load() == n }, "the children do not run")
	k.await(k.insert(tree.New(task{})).ID, tree.Completed) // queued behind all the children
	require.Equal(t, n, one[int](k, `SELECT pending FROM coppice.jobs WHERE id = $1`, int64(parent)))
	commit()
	k.await(parent, tree.Completed)
	require.LessOrEqual(t, one[int](k, `SELECT max(n) FROM written`), 1_000)
}

// TestLockedJobOfALostClaimKeepsNoOtherFromBeingReleased claims three jobs in the worker's name, like a claim whose
// response was lost. One stays locked, and a trigger rejects the release of another.
func TestLockedJobOfALostClaimKeepsNoOtherFromBeingReleased(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'not this one'; END $$`)
	k.exec(`CREATE TRIGGER reject BEFORE UPDATE ON coppice.jobs FOR EACH ROW WHEN ('bad' = ANY (new.tags) AND new.state = 'ready')
		EXECUTE FUNCTION reject()`)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	// The worker has no handler for them.
	locked, bad, free := k.insert(tree.New(roll{})).ID, k.insert(tree.New(roll{}, tree.Tags("bad"))).ID, k.insert(tree.New(roll{})).ID
	w := k.work(engine.WorkerConfig{Lease: 10 * time.Second})
	awaitRelease := func(id tree.ID) {
		k.eventually(func() bool { w.HeartbeatSoon(); return k.state(id) == tree.Ready }, "job %d is not released", id)
	}
	k.claimLost(w, 3)
	commit := k.lock(locked)
	awaitRelease(free)
	require.Equal(t, tree.Running, k.state(locked))
	commit()
	awaitRelease(locked)
	k.exec(`DROP TRIGGER reject ON coppice.jobs`)
	awaitRelease(bad)
}

// TestReleaseOfALostCancelledClaimWaitsForNoLock claims two jobs in the worker's name, like a claim whose response was
// lost. One is then cancelled, and its parent locked. Nothing is claimed during a release, so it must not wait.
func TestReleaseOfALostCancelledClaimWaitsForNoLock(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	var log logText
	w := k.work(engine.WorkerConfig{Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	free, parent := k.insert(tree.New(roll{})).ID, k.insert(tree.New(roll{}).Add(tree.New(roll{}))) // the worker has no handler for them
	k.claimLost(w, 2)
	_, err := k.Store().Cancel(t.Context(), parent.IDs[1], engine.ScopeJob, me())
	require.NoError(t, err)
	commit := k.lock(parent.ID)
	awaitRelease := func() {
		k.eventually(func() bool { w.HeartbeatSoon(); return k.state(free) == tree.Ready }, "it is not released")
	}
	awaitRelease()
	k.claimLost(w, 1)
	awaitRelease() // by a second heartbeat, so the first has ended
	require.Zero(t, log.count("could not compare claims"))
	require.Equal(t, tree.Running, k.state(parent.IDs[1]))
	commit()
	k.eventually(func() bool { w.HeartbeatSoon(); return k.state(parent.IDs[1]) == tree.Cancelled }, "it does not end")
}

// claimLost claims n jobs in the name of the worker, which has no handler for them and does not learn of the claim.
func (k *fixture) claimLost(w *engine.Worker, n int) {
	k.t.Helper()
	defer w.RequestReconcile()
	got, err := storetest.Claim(k.t.Context(), k.Store(),
		storetest.Request{Request: claim.Request{WorkerID: w.ID(), Queue: tree.DefaultQueue, Limit: n, WorkKinds: []string{"roll"}}})
	require.NoError(k.t, err)
	require.Len(k.t, got.Jobs, n)
}

// TestPartlyFailedReleaseStillSendsWakeUps cancels a lost claim while it is being released, and locks its parent.
func TestPartlyFailedReleaseStillSendsWakeUps(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.New(t)
	config := db.Pool.Config()
	back := &gate{text: "snoozes = j.snoozes", reached: make(chan struct{}), open: make(chan struct{})}
	config.ConnConfig.Tracer = back
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	k := newFixtureOn(t, db, pool)
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
	w := k.work(engine.WorkerConfig{PollOnly: true, PollInterval: time.Hour})
	later := tree.New(task{}, tree.Delay(time.Hour)) // or the worker claims it itself
	free, parent := k.insert(later).ID, k.insert(tree.New(roll{}).Add(later))
	k.exec(`UPDATE coppice.jobs SET state = 'running', run_at = now(), worker_id = $1, claim_seq = 1, attempt = 1
		WHERE state = 'scheduled'`, int64(w.ID()))
	k.eventually(func() bool {
		w.HeartbeatSoon()
		select {
		case <-back.reached:
			return true
		default:
			return false
		}
	}, "nothing is released")
	_, err = k.Store().Cancel(t.Context(), parent.IDs[1], engine.ScopeJob, me())
	require.NoError(t, err)
	commit := k.lock(parent.ID)
	close(back.open)
	k.await(free, tree.Completed)
	commit()
}

// A claim parks a bounded number of jobs. The locked job stays first, which must not be mistaken for a lack of
// progress.
func TestLockedJobOfAGroupHidesNoJobBehindManyBlockedOnes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	started := k.starts()
	locked := k.insert(tree.New(task{1}, tree.Group("locked")))
	k.insert(tree.New(task{2}, tree.Group("big"), tree.Delay(time.Hour)))
	k.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, group_key)
		SELECT id, id, 'ready', 'task', 'default', '{}', 'big'
		FROM (SELECT nextval('coppice.job_ids') AS id FROM generate_series(1, 3000)) n`)
	k.insert(tree.New(task{3}, tree.Group("last")))
	commit := k.lock(locked.ID)
	k.work(engine.WorkerConfig{PollInterval: time.Hour})
	require.Equal(t, 3, receive(t, started))
	commit()
	k.Wake(tree.DefaultQueue)
	require.Equal(t, 1, receive(t, started), "it is not forgotten")
}
