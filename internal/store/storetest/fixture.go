package storetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/internal/testcheck"
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Task is the args of every job of these tests; what a job is told to be is in its options.
type Task struct{}

func (Task) Kind() string { return "task" }

// Timeout bounds every wait of a test: it is how long a broken store takes to fail, not how long a sound one
// takes.
const Timeout = 2 * time.Minute

// Fixture is a database of the test's own with a store on it. The invariant check and the search for deadlocks in
// the server's log run when the test ends.
type Fixture struct {
	*store.Store
	T  testing.TB
	DB *testdb.DB
}

func New(t testing.TB) *Fixture {
	t.Helper()
	db := testdb.New(t)
	s, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	t.Cleanup(func() {
		testcheck.AssertInvariants(t, s)
		db.AssertNoDeadlocks(t)
	})
	k := &Fixture{Store: s, T: t, DB: db}
	// Acts on dead letters wait for locks as long as the session says: on a busy machine whoever holds one may need longer than usual to commit.
	k.Exec(fmt.Sprintf(`ALTER DATABASE %s SET lock_timeout = %d`, pgx.Identifier{db.Name}.Sanitize(), Timeout.Milliseconds()))
	db.Pool.Reset()
	return k
}

// WithoutLockWait is a store whose acts on dead letters wait for no lock.
func (k *Fixture) WithoutLockWait() *store.Store {
	k.T.Helper()
	config, err := pgxpool.ParseConfig(k.DB.URL)
	require.NoError(k.T, err)
	config.ConnConfig.RuntimeParams["lock_timeout"] = "1ms"
	pool, err := pgxpool.NewWithConfig(k.T.Context(), config)
	require.NoError(k.T, err)
	k.T.Cleanup(pool.Close)
	s, err := store.New(pool, k.DB.Schema)
	require.NoError(k.T, err)
	return s
}

// RetryOnLockTimeout makes a move again for as long as it gives up on a lock, which takes two seconds, as workers and reapers do: on a busy machine whoever holds
// the lock may need longer to commit. A lock that is never let go fails the test after as long as its patience lasts, and not the whole package.
func RetryOnLockTimeout(move func() error) (err error) {
	const tries = int(Timeout / (2 * time.Second))
	for range tries {
		if err = move(); !store.IsLockedOut(err) {
			return err
		}
	}
	return err
}

// RetryingStore is a store that settles calmly.
type RetryingStore struct{ *store.Store }

func (c RetryingStore) Settle(ctx context.Context, w tree.WorkerID, endings []store.Ending) (got *store.Settled, err error) {
	err = RetryOnLockTimeout(func() error {
		more, err := c.Store.Settle(ctx, w, endings)
		if more != nil {
			if got != nil {
				settle.Merge(more, got)
			}
			got = more
			endings = slices.DeleteFunc(slices.Clone(endings), func(e store.Ending) bool { return err != nil && !slices.Contains(more.Lost, e.Fence) })
		}
		return err
	})
	return got, err
}

// Settle is the store's, done calmly.
func (k *Fixture) Settle(ctx context.Context, w tree.WorkerID, endings []store.Ending) (*store.Settled, error) {
	return RetryingStore{k.Store}.Settle(ctx, w, endings)
}

// WithPoolSize returns the store on a pool of its own with n connections, all of them open.
func (k *Fixture) WithPoolSize(n int) *store.Store {
	k.T.Helper()
	config, err := pgxpool.ParseConfig(k.DB.URL)
	require.NoError(k.T, err)
	config.MaxConns = int32(n)
	config.ConnConfig.RuntimeParams["application_name"] = k.T.Name()
	pool, err := pgxpool.NewWithConfig(k.T.Context(), config)
	require.NoError(k.T, err)
	k.T.Cleanup(pool.Close)
	conns := make([]*pgxpool.Conn, n)
	for i := range conns {
		conns[i], err = pool.Acquire(k.T.Context())
		require.NoError(k.T, err)
	}
	for _, c := range conns {
		c.Release()
	}
	s, err := store.New(pool, k.DB.Schema)
	require.NoError(k.T, err)
	return s
}

// Rounds is how often a race is run: a tenth as often with -short. A change to what is raced deserves many more: -count.
func Rounds(n int) int {
	if testing.Short() {
		return n / 10
	}
	return n
}

// Worker registers a worker whose lease outlasts the test.
func (k *Fixture) Worker() tree.WorkerID {
	k.T.Helper()
	id, _, err := k.Register(k.T.Context(), store.WorkerInfo{
		Name: "test", Host: "test", PID: 1, Queues: []string{tree.DefaultQueue}, Kinds: []string{"task"}, Finalizes: []string{"task"}, Lease: time.Hour,
	})
	require.NoError(k.T, err)
	return id
}

// StartedAt is what Register said of a worker besides its id.
func (k *Fixture) StartedAt(w tree.WorkerID) int64 {
	k.T.Helper()
	return int64(k.QueryInt(`SELECT (extract(epoch FROM started_at) * 1000000)::bigint FROM coppice.workers WHERE id = $1`, int64(w)))
}

// MustInsert inserts jobs and trees and returns the ids of all of them, every node before its children.
func (k *Fixture) MustInsert(nodes ...*tree.Node) []tree.ID {
	k.T.Helper()
	plan, err := tree.NewPlan(nodes...)
	require.NoError(k.T, err)
	rows, err := k.Insert(k.T.Context(), plan)
	require.NoError(k.T, err)
	ids := make([]tree.ID, len(rows))
	for i, r := range rows {
		ids[i] = r.ID
	}
	return ids
}

// MustClaim takes up to n jobs of a queue, finalizers too, and begins them.
func (k *Fixture) MustClaim(w tree.WorkerID, queue string, n int) []store.Claim {
	k.T.Helper()
	got, err := k.Claim(k.T.Context(), store.ClaimRequest{
		WorkerID: w, Queue: queue, Limit: n, WorkKinds: []string{"task"}, FinalizeKinds: []string{"task"}, Promote: true,
	})
	require.NoError(k.T, err)
	var last []store.Fence
	for i := range got.Jobs {
		if got.Jobs[i].MustBegin {
			last = append(last, got.Jobs[i].Fence)
		}
	}
	if len(last) > 0 {
		holds, err := k.Begin(k.T.Context(), w, last)
		require.NoError(k.T, err)
		require.Len(k.T, holds, len(last))
	}
	return got.Jobs
}

// MustSettle settles and expects that nothing was lost.
func (k *Fixture) MustSettle(w tree.WorkerID, endings ...store.Ending) *store.Settled {
	k.T.Helper()
	got, err := k.Settle(k.T.Context(), w, endings)
	require.NoError(k.T, err)
	require.Empty(k.T, got.Lost)
	return got
}

// MustJob reads a job from wherever it is.
func (k *Fixture) MustJob(id tree.ID) *store.JobRow {
	k.T.Helper()
	row, err := k.Job(k.T.Context(), id)
	require.NoError(k.T, err)
	return row
}

// Exec runs statements on the test's database.
func (k *Fixture) Exec(sql string, args ...any) {
	k.T.Helper()
	_, err := k.DB.Pool.Exec(k.T.Context(), sql, args...)
	require.NoError(k.T, err)
}

// QueryInt asks for one number.
func (k *Fixture) QueryInt(sql string, args ...any) int {
	k.T.Helper()
	var n int
	require.NoError(k.T, k.DB.Pool.QueryRow(k.T.Context(), sql, args...).Scan(&n))
	return n
}

// WatchReadiness notes every time a waiting job becomes ready or scheduled, with how many of its children live
// at that moment: an observer of its own, which does not go by what the store reports.
func (k *Fixture) WatchReadiness() {
	k.T.Helper()
	k.Exec(`CREATE TABLE readied (id bigint NOT NULL, live bigint NOT NULL);
		CREATE FUNCTION note_readied() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO readied SELECT new.id, (SELECT count(*) FROM coppice.jobs c WHERE c.parent_id = new.id);
			RETURN NULL;
		END $$;
		CREATE TRIGGER note_readied AFTER UPDATE ON coppice.jobs FOR EACH ROW
			WHEN (old.state = 'waiting' AND new.state IN ('ready', 'scheduled')) EXECUTE FUNCTION note_readied()`)
}

// RequireReadiedOnce expects that n jobs became ready since watchReadiness, each once and none of them early.
func (k *Fixture) RequireReadiedOnce(n int) {
	k.T.Helper()
	require.Equal(k.T, n, k.QueryInt(`SELECT count(DISTINCT id) FROM readied`), "finalizers that became ready")
	require.Equal(k.T, n, k.QueryInt(`SELECT count(*) FROM readied`), "times that a finalizer became ready")
	require.Zero(k.T, k.QueryInt(`SELECT count(*) FROM readied WHERE live > 0`), "finalizers that became ready early")
}

// Completed ends a claim well, with a result if it has a parent.
func Completed(c *store.Claim) store.Ending {
	e := Outcome(c, store.EndCompleted)
	if c.ParentID != 0 {
		e.Result = fmt.Appendf(nil, `{"id": %d}`, c.ID)
	}
	return e
}

// Dead ends a claim in the dead-letter queue.
func Dead(c *store.Claim) store.Ending {
	e := Outcome(c, store.EndDead)
	e.Reason, e.Outcome, e.Error = tree.ReasonFatal, tree.OutcomeError, "no such file"
	return e
}

// Failed ends a claim with a failure after which the job is ready at once.
func Failed(c *store.Claim) store.Ending {
	e := Outcome(c, store.EndRetry)
	e.Outcome, e.Error = tree.OutcomeError, "try again"
	return e
}

func Outcome(c *store.Claim, end store.End) store.Ending {
	return store.Ending{Fence: c.Fence, Location: c.Location, ParentID: c.ParentID, Round: c.Round, Queue: c.Queue, Keys: c.Keys, End: end, Keep: true}
}

// WaitBlocked waits until n statements of the test's database wait for a lock.
func (k *Fixture) WaitBlocked(n int) {
	k.T.Helper()
	require.Eventually(k.T, func() bool {
		return k.QueryInt(`SELECT count(*) FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event_type = 'Lock'`) >= n
	}, Timeout, 2*time.Millisecond, "%d statements that wait for a lock", n)
}

// Lock holds rows with an UPDATE in a transaction of its own until the returned function is called, which
// commits it.
func (k *Fixture) Lock(sql string, args ...any) (commit func()) {
	k.T.Helper()
	tx, err := k.DB.Pool.Begin(k.T.Context())
	require.NoError(k.T, err)
	k.T.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	tag, err := tx.Exec(k.T.Context(), sql, args...)
	require.NoError(k.T, err)
	require.Positive(k.T, tag.RowsAffected())
	return func() {
		k.T.Helper()
		require.NoError(k.T, tx.Commit(k.T.Context()))
	}
}

// AdvisoryLock has the advisory lock of who does something alone, until the returned function is called.
func (k *Fixture) AdvisoryLock(what string) (done func()) {
	k.T.Helper()
	return k.Lock(`SELECT pg_advisory_xact_lock(hashtextextended($1, 7305))`, what)
}

// QueryText asks for one text.
func (k *Fixture) QueryText(sql string, args ...any) string {
	k.T.Helper()
	var s string
	require.NoError(k.T, k.DB.Pool.QueryRow(k.T.Context(), sql, args...).Scan(&s))
	return s
}

// QueryIDs asks for ids.
func (k *Fixture) QueryIDs(sql string, args ...any) ([]tree.ID, error) {
	rows, err := k.DB.Pool.Query(k.T.Context(), sql, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[tree.ID])
}

// Hook is what happens before a statement is sent that contains a text.
type Hook struct {
	Before string
	Do     func()
}

// cues have each its turn once the one before it has happened.
type cues struct{ left []Hook }

func (c *cues) sends(sql string) {
	if len(c.left) > 0 && strings.Contains(sql, c.left[0].Before) {
		do := c.left[0].Do
		c.left = c.left[1:]
		do()
	}
}

func (c *cues) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	c.sends(q.SQL)
	return ctx
}

func (c *cues) TraceBatchStart(ctx context.Context, _ *pgx.Conn, b pgx.TraceBatchStartData) context.Context {
	for _, q := range b.Batch.QueuedQueries {
		c.sends(q.SQL)
	}
	return ctx
}

func (*cues) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)     {}
func (*cues) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*cues) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}

// WithHooks is a store in the middle of whose calls something else happens.
func (k *Fixture) WithHooks(left ...Hook) *store.Store {
	k.T.Helper()
	config, err := pgxpool.ParseConfig(k.DB.URL)
	require.NoError(k.T, err)
	c := &cues{left}
	config.ConnConfig.Tracer = c
	pool, err := pgxpool.NewWithConfig(k.T.Context(), config)
	require.NoError(k.T, err)
	k.T.Cleanup(func() {
		pool.Close()
		require.Empty(k.T, c.left, "it did not come to that")
	})
	s, err := store.New(pool, k.DB.Schema)
	require.NoError(k.T, err)
	return s
}
