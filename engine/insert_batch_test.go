package engine_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// waiting waits until n statements wait for a lock. Their wait events would lag behind a release, and lapse during a signal.
func (k *fixture) waiting(n int) {
	k.t.Helper()
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND pg_blocking_pids(pid) <> '{}'`) == n
	}, "%d statements that wait for a lock", n)
}

// gate blocks all inserts until it is opened.
func (k *fixture) gate() (open func()) {
	k.t.Helper()
	tx, err := k.db.Pool.Begin(k.t.Context())
	require.NoError(k.t, err)
	k.t.Cleanup(func() { _ = tx.Rollback(context.Background()) })
	_, err = tx.Exec(k.t.Context(), `LOCK TABLE coppice.jobs IN SHARE MODE`)
	require.NoError(k.t, err)
	return func() {
		k.t.Helper()
		require.NoError(k.t, tx.Commit(k.t.Context()))
	}
}

// batchedInserts starts n inserts behind two that are in flight, so that they share a transaction.
func (k *fixture) batchedInserts(n int, f func(i int)) (open func(), done *sync.WaitGroup) {
	k.t.Helper()
	k.SetInsertMaxWait(testTimeout)
	open = k.gate()
	done = &sync.WaitGroup{}
	for range 2 {
		done.Go(func() {
			if _, err := k.Insert(context.Background(), tree.New(task{})); err != nil {
				k.t.Error(err)
			}
		})
	}
	k.waiting(2)
	for i := range n {
		done.Go(func() { f(i) })
	}
	return open, done
}

// awaitQueuedInserts waits until n inserts wait for a batch.
func (k *fixture) awaitQueuedInserts(n int) {
	k.t.Helper()
	k.eventually(func() bool { return k.QueuedInserts() == n }, "%d inserts are not queued", n)
}

func TestConcurrentInsertsShareATransaction(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	const n = 60
	receipts := make([]engine.Receipt, n)
	open, done := k.batchedInserts(n, func(i int) {
		node := tree.New(task{N: i})
		if i%3 == 0 {
			node.Add(tree.New(task{N: i}), tree.New(task{N: i}).Add(tree.New(task{N: i})))
		}
		var err error
		if receipts[i], err = k.Insert(context.Background(), node); err != nil {
			t.Error(err)
		}
	})
	k.awaitQueuedInserts(n)
	open()
	done.Wait()
	for i, r := range receipts {
		require.Len(t, r.IDs, map[bool]int{true: 4, false: 1}[i%3 == 0])
		for _, id := range r.IDs {
			row, err := k.Store().Job(t.Context(), id)
			require.NoError(t, err)
			var args task
			require.NoError(t, json.Unmarshal(row.Args, &args))
			require.Equal(t, i, args.N, "each caller gets its own receipt")
			require.Equal(t, r.ID, row.RootID)
		}
	}
	require.Equal(t, 3, one[int](k, `SELECT count(DISTINCT xmin::text) FROM coppice.jobs`), "two that were alone, and one for all others")
}

// TestInsertHasAConnectionThatIsPreparedForItsCaller uses a pool whose hook reads the tenant from the context.
func TestInsertHasAConnectionThatIsPreparedForItsCaller(t *testing.T) {
	t.Parallel()
	type tenant struct{}
	const n = 5
	seen := make(chan any, 100)
	k := newFixtureIn(t, environment{pool: func(c *pgxpool.Config) {
		c.PrepareConn = func(ctx context.Context, _ *pgx.Conn) (bool, error) {
			if id := ctx.Value(tenant{}); id != nil {
				seen <- id
			}
			return true, nil
		}
	}})
	k.SetInsertMaxWait(testTimeout)
	open := k.gate()
	var done sync.WaitGroup
	for i := range n {
		done.Go(func() {
			if _, err := k.Insert(context.WithValue(context.Background(), tenant{}, i), tree.New(task{})); err != nil {
				t.Error(err)
			}
		})
	}
	k.waiting(n)
	open()
	done.Wait()
	require.Len(t, seen, n)
}

func TestRejectedInsertFailsNoOtherInItsBatch(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.exec(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'not this one'; END $$;
		CREATE TRIGGER reject BEFORE INSERT ON coppice.jobs FOR EACH ROW WHEN (NEW.priority = 7) EXECUTE FUNCTION reject()`)
	errs := make([]error, 9)
	open, done := k.batchedInserts(len(errs), func(i int) {
		_, errs[i] = k.Insert(context.Background(), tree.New(task{}, tree.Priority(i)))
	})
	k.awaitQueuedInserts(len(errs))
	open()
	done.Wait()
	for i, err := range errs {
		if i == 7 {
			require.ErrorContains(t, err, "not this one")
		} else {
			require.NoError(t, err)
		}
	}
	require.Equal(t, 2+len(errs)-1, one[int](k, `SELECT count(*) FROM coppice.jobs`))
}

func TestCancelledCallerIsRemovedFromTheBatch(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	leaving, leave := context.WithCancelCause(t.Context())
	open, done := k.batchedInserts(5, func(i int) {
		ctx := context.Background()
		if i == 3 {
			ctx = leaving
		}
		_, err := k.Insert(ctx, tree.New(task{N: i}))
		if i == 3 && (err == nil || !errors.Is(err, errCallerLeft)) || i != 3 && err != nil {
			t.Errorf("%d: %v", i, err)
		}
	})
	k.awaitQueuedInserts(5)
	leave(errCallerLeft)
	k.awaitQueuedInserts(4)
	open()
	done.Wait()
	require.Equal(t, 2+4, one[int](k, `SELECT count(*) FROM coppice.jobs`))
}

var errCallerLeft = errors.New("the caller has left")

func TestBatchIsCancelledWhenAllItsCallersLeave(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.exec(`CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NEW; END $$;
		CREATE TRIGGER hold BEFORE INSERT ON coppice.jobs FOR EACH ROW WHEN (NEW.priority = 7) EXECUTE FUNCTION hold()`)
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), `SELECT pg_advisory_xact_lock(1)`)
	require.NoError(t, err)
	ctx, leave := context.WithCancel(t.Context())
	open, done := k.batchedInserts(3, func(int) {
		if _, err := k.Insert(ctx, tree.New(task{}, tree.Priority(7))); !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
	k.awaitQueuedInserts(3)
	open()
	// Not any lock, since the server ignores a cancellation that overtakes its statement.
	k.eventually(func() bool {
		return one[int](k, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'`) == 1
	}, "the batch does not wait in the trigger")
	leave()
	done.Wait()
	k.waiting(0)
	require.Equal(t, 2, one[int](k, `SELECT count(*) FROM coppice.jobs`))
}

// TestStuckInsertsBlockNoOthers blocks two inserts on a lock, as a dead connection would.
func TestStuckInsertsBlockNoOthers(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.SetInsertMaxWait(50 * time.Millisecond)
	k.exec(`CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NEW; END $$;
		CREATE TRIGGER hold BEFORE INSERT ON coppice.jobs FOR EACH ROW WHEN (NEW.priority = 7) EXECUTE FUNCTION hold()`)
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), `SELECT pg_advisory_xact_lock(1)`)
	require.NoError(t, err)
	var stuck sync.WaitGroup
	for range 2 {
		stuck.Go(func() {
			if _, err := k.Insert(context.Background(), tree.New(task{}, tree.Priority(7))); err != nil {
				t.Error(err)
			}
		})
	}
	k.waiting(2)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	for range 3 {
		_, err = k.Insert(ctx, tree.New(task{}))
		require.NoError(t, err)
	}
	require.NoError(t, tx.Commit(t.Context()))
	stuck.Wait()
	require.Equal(t, 5, one[int](k, `SELECT count(*) FROM coppice.jobs`))
}

// TestStuckInsertsDoNotExhaustThePool blocks all of them with a table lock, as a migration would.
func TestStuckInsertsDoNotExhaustThePool(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixture(t)
	const n = 60
	open, done := k.batchedInserts(0, nil)
	k.SetInsertMaxWait(3 * time.Second)
	for range n {
		done.Go(func() {
			if _, err := k.Insert(context.Background(), tree.New(task{})); err != nil {
				t.Error(err)
			}
		})
	}
	k.awaitQueuedInserts(n)
	k.awaitQueuedInserts(0)
	open()
	done.Wait()
	require.Equal(t, n+2, one[int](k, `SELECT count(*) FROM coppice.jobs`))
	require.Less(t, one[int](k, `SELECT count(DISTINCT xmin::text) FROM coppice.jobs`), 10, "overdue inserts are still batched")
}

// TestInsertsOfACancelledBatchAreRetriedSeparately cancels all statements that wait for a table lock, as a
// statement_timeout does.
func TestInsertsOfACancelledBatchAreRetriedSeparately(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.SetInsertMaxWait(testTimeout)
	open := k.gate()
	cancelAll := func() {
		k.exec(`SELECT pg_cancel_backend(pid) FROM unnest(ARRAY(
			SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND pg_blocking_pids(pid) <> '{}')) AS pid`)
	}
	var first, others sync.WaitGroup
	for range 2 {
		first.Go(func() {
			if _, err := k.Insert(context.Background(), tree.New(task{})); !pgdb.IsStatementCancelled(err) {
				t.Errorf("not cancelled: %v", err)
			}
		})
	}
	k.waiting(2)
	const n = 5
	for range n {
		others.Go(func() {
			if _, err := k.Insert(context.Background(), tree.New(task{})); err != nil {
				t.Error(err)
			}
		})
	}
	k.awaitQueuedInserts(n)
	cancelAll()
	first.Wait()
	k.waiting(1)
	cancelAll()
	k.waiting(n)
	open()
	others.Wait()
	require.Equal(t, n, one[int](k, `SELECT count(*) FROM coppice.jobs`))
}

func BenchmarkInsertFromManyGoroutines(b *testing.B) {
	for _, n := range []int{1, 10, 100} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			k := newFixture(b)
			b.SetParallelism(n)
			b.ReportAllocs()
			began := time.Now()
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					if _, err := k.Insert(b.Context(), tree.New(task{})); err != nil {
						b.Error(err)
					}
				}
			})
			b.ReportMetric(float64(b.N)/time.Since(began).Seconds(), "jobs/s")
		})
	}
}
