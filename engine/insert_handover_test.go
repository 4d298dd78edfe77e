package engine_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// onlyWokenLocally is a worker that claims only at its start and when its own client wakes it.
func onlyWokenLocally(slots int) engine.WorkerConfig {
	return engine.WorkerConfig{
		Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: slots}}, PollOnly: true, PollInterval: time.Hour, Lease: time.Hour,
	}
}

// newHandoverFixture notes the jobs that are inserted as running. Their commits wait for the advisory lock 7.
func newHandoverFixture(t *testing.T) *fixture {
	t.Helper()
	k := newFixture(t)
	k.exec(`CREATE TABLE handed_over (id bigint);
		CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO handed_over VALUES (NEW.id);
			PERFORM pg_advisory_xact_lock_shared(7);
			RETURN NULL;
		END $$;
		CREATE CONSTRAINT TRIGGER note AFTER INSERT ON coppice.jobs INITIALLY DEFERRED
			FOR EACH ROW WHEN (NEW.state = 'running') EXECUTE FUNCTION note()`)
	return k
}

func (k *fixture) wasHandedOver(id tree.ID) bool {
	k.t.Helper()
	return one[bool](k, `SELECT EXISTS (SELECT FROM handed_over WHERE id = $1)`, int64(id))
}

func (k *fixture) insertWhenIdle(w *engine.Worker, node *tree.Node) engine.Receipt {
	k.t.Helper()
	k.eventually(w.AwaitsInsert, "the worker is not idle")
	return k.insert(node)
}

// pausedHandover inserts task 1, and returns when that is waiting to commit a handover.
func (k *fixture) pausedHandover(ctx context.Context, w *engine.Worker) (resume func(), done <-chan error) {
	k.t.Helper()
	tx, err := k.db.Pool.Begin(ctx)
	require.NoError(k.t, err)
	k.t.Cleanup(func() { _ = tx.Rollback(context.WithoutCancel(ctx)) })
	_, err = tx.Exec(ctx, `SELECT pg_advisory_xact_lock(7)`)
	require.NoError(k.t, err)
	k.eventually(w.AwaitsInsert, "the worker is not idle")
	result := make(chan error, 1)
	go func() {
		_, err := k.Insert(ctx, tree.New(task{1}))
		result <- err
	}()
	k.waiting(1)
	return func() { require.NoError(k.t, tx.Rollback(context.WithoutCancel(ctx))) }, result
}

func TestIdleWorkerTakesAJobInItsInsert(t *testing.T) {
	t.Parallel()
	k := newHandoverFixture(t)
	keys, err := encryption.NewKeyring(encryption.Key{ID: "k", Secret: make([]byte, encryption.KeySize)})
	require.NoError(t, err)
	k.Client, err = engine.NewClient(k.db.Pool, engine.ClientConfig{Codec: keys})
	require.NoError(t, err)
	events := make(chan string, 2)
	k.AddHooks(engine.Hooks{
		AfterInsert: func(context.Context, *engine.Insertion, engine.InsertResult) { events <- "insert" },
		OnOutcome:   func(engine.Outcome) { events <- "outcome" },
	})
	started := k.starts()
	w := k.work(onlyWokenLocally(2))
	const secret = 987654321
	r := k.insertWhenIdle(w, tree.New(task{secret}))
	require.Equal(t, engine.Receipt{ID: r.ID, IDs: []tree.ID{r.ID}, Signal: engine.Signal{Sent: true}}, r)
	require.True(t, k.wasHandedOver(r.ID))
	require.Equal(t, secret, receive(t, started))
	require.Equal(t, []string{"insert", "outcome"}, []string{receive(t, events), receive(t, events)})
	require.Equal(t, 1, k.await(r.ID, tree.Completed).Attempt)
	require.NotContains(t, one[string](k, `SELECT args::text FROM coppice.history`), "987654321")
	require.NoError(t, w.Stop(t.Context()))
	require.Equal(t, 1, one[int](k, `SELECT max(claimed)::integer FROM coppice.queue_stats`))
}

func TestAHandoverCountsAsOneOfAnInsertsEightTries(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.exec(`CREATE SEQUENCE tries;
		CREATE FUNCTION lose() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM nextval('tries'); RAISE 'lost' USING ERRCODE = '40P01'; END $$;
		CREATE TRIGGER lose BEFORE INSERT ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION lose()`)
	k.starts()
	w := k.work(onlyWokenLocally(2))
	k.eventually(w.AwaitsInsert, "the worker is not idle")
	_, err := k.Insert(t.Context(), tree.New(task{}))
	require.ErrorContains(t, err, "40P01")
	require.Equal(t, 8, one[int](k, `SELECT last_value FROM tries`))
}

func TestInsertHandsOverOnlyPlainJobsToFreeSlots(t *testing.T) {
	t.Parallel()
	k := newHandoverFixture(t)
	finish := make(chan struct{})
	defer close(finish)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		if job.Args.N > 0 {
			<-finish
		}
		return nil, nil
	})
	w := k.work(onlyWokenLocally(3))
	require.False(t, k.wasHandedOver(k.insertWhenIdle(w, tree.New(roll{})).ID), "no handler")
	require.False(t, k.wasHandedOver(k.insertWhenIdle(w, tree.New(task{}, tree.Delay(time.Hour))).ID), "delayed")

	k.eventually(w.AwaitsInsert, "the worker is not idle")
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(t.Context()) }()
	r, err := k.InTx(tx).Insert(t.Context(), tree.New(task{}))
	require.NoError(t, err)
	require.NoError(t, tx.Commit(t.Context()))
	require.False(t, k.wasHandedOver(r.ID), "in the caller's transaction")
	k.await(r.ID, tree.Completed)
	require.NoError(t, k.Close(t.Context()))
	k.eventually(w.AwaitsInsert, "the worker is not idle")
	k.insertUnannounced()
	behind := k.insertWhenIdle(w, tree.New(task{})).ID
	require.False(t, k.wasHandedOver(behind), "behind a job that the worker does not know of")
	k.await(behind, tree.Completed)

	for n, want := range []bool{true, true, false} { // the last slot is left to the claimer
		id := k.insertWhenIdle(w, tree.New(task{n + 1})).ID
		require.Equal(t, want, k.wasHandedOver(id), n)
		k.await(id, tree.Running)
	}
}

func TestHandoverInAnInsertStartsAfterItsCommitAndBlocksNoOtherJob(t *testing.T) {
	t.Parallel()
	k := newHandoverFixture(t)
	started := k.starts()
	w := k.work(onlyWokenLocally(2))
	resume, done := k.pausedHandover(t.Context(), w)
	k.await(k.insert(tree.New(task{2})).ID, tree.Completed)
	require.Equal(t, 2, receive(t, started))
	require.Empty(t, started)
	resume()
	require.NoError(t, receive(t, done))
	require.Equal(t, 1, receive(t, started))
}

func TestStopReleasesAJobThatIsBeingHandedOverInItsInsert(t *testing.T) {
	t.Parallel()
	k := newHandoverFixture(t)
	started := k.starts()
	w := k.work(onlyWokenLocally(2))
	resume, done := k.pausedHandover(t.Context(), w)
	stopped := make(chan error, 1)
	go func() { stopped <- w.Stop(context.Background()) }()
	k.eventually(func() bool { return !w.Health().Working }, "the worker does not stop")
	resume()
	require.NoError(t, receive(t, done))
	require.NoError(t, receive(t, stopped))
	require.Equal(t, "ready 0", one[string](k, `SELECT state || ' ' || attempt FROM coppice.jobs JOIN handed_over USING (id)`))
	require.Empty(t, started)
	k.requireNoWorkersOrClaims()
}

func TestStopDoesNotDependOnAnInsertThatHangs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newHandoverFixture(t)
	started := k.starts()
	w := k.work(onlyWokenLocally(2))
	resume, done := k.pausedHandover(t.Context(), w)
	require.NoError(t, w.Stop(t.Context()))
	resume()
	require.NoError(t, receive(t, done))
	require.Equal(t, "ready 0", one[string](k, `SELECT state || ' ' || attempt FROM coppice.jobs JOIN handed_over USING (id)`))
	require.Empty(t, started)
	k.requireNoWorkersOrClaims()
}

// afterHandover is a tracer that is called once an insert with a handover has committed, before the worker learns of it.
type afterHandover struct {
	testdb.Intercept
	call func()
}

type handoverKey struct{}

func (a afterHandover) TraceBatchStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	found := slices.ContainsFunc(data.Batch.QueuedQueries, func(q *pgx.QueuedQuery) bool { return strings.Contains(q.SQL, "AS claimed") })
	return context.WithValue(ctx, handoverKey{}, found)
}

func (a afterHandover) TraceBatchEnd(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchEndData) {
	if ctx.Value(handoverKey{}) == true {
		a.call()
	}
}

func TestReconcilerLeavesAJobThatIsBeingHandedOverInItsInsert(t *testing.T) {
	t.Parallel()
	direct := newHandoverFixture(t)
	committed, resume := make(chan struct{}), make(chan struct{})
	config := direct.db.Pool.Config()
	config.ConnConfig.Tracer = afterHandover{call: sync.OnceFunc(func() {
		close(committed)
		<-resume
	})}
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	k := newFixtureOn(t, direct.db, pool)
	started := k.starts()
	w := k.work(onlyWokenLocally(2))
	k.eventually(w.AwaitsInsert, "the worker is not idle")
	done := make(chan error, 1)
	go func() {
		_, err := k.Insert(t.Context(), tree.New(task{1}))
		done <- err
	}()
	receive(t, committed)
	k.eventually(func() bool {
		w.HeartbeatSoon()
		return w.ClaimsBlocked()
	}, "the reconciler does not wait for the insert")
	require.Equal(t, "running", one[string](k, `SELECT state FROM coppice.jobs`))
	close(resume)
	require.NoError(t, receive(t, done))
	k.await(one[tree.ID](k, `SELECT id FROM handed_over`), tree.Completed)
	require.NoError(t, w.Stop(t.Context()))
	require.Len(t, started, 1)
}

func TestInsertSucceedsIfOnlyItsClaimIsRefused(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.exec(`CREATE SEQUENCE refusals;
		CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no: %', nextval('refusals'); END $$;
		CREATE TRIGGER refuse BEFORE INSERT ON coppice.jobs FOR EACH ROW WHEN (NEW.state = 'running') EXECUTE FUNCTION refuse()`)
	k.starts()
	w := k.work(onlyWokenLocally(2))
	for range 2 { // the slot is free again
		require.Equal(t, 1, k.await(k.insertWhenIdle(w, tree.New(task{})).ID, tree.Completed).Attempt)
	}
	require.Equal(t, 2, one[int](k, `SELECT last_value FROM refusals`))
	require.Equal(t, 2, one[int](k, `SELECT count(*) FROM coppice.history`))
}
