package engine_test

import (
	"context"
	"math/big"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// eachInBatch is called with each statement that a pool has sent in a batch.
type eachInBatch func(pgx.TraceBatchQueryData)

func (eachInBatch) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

func (eachInBatch) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func (eachInBatch) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	return ctx
}

func (f eachInBatch) TraceBatchQuery(_ context.Context, _ *pgx.Conn, data pgx.TraceBatchQueryData) {
	f(data)
}

func (eachInBatch) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

// newTracedFixture returns a fixture whose client and workers call f for their batched statements.
func newTracedFixture(t *testing.T, f eachInBatch) *fixture {
	t.Helper()
	db := testdb.New(t)
	config := db.Pool.Config()
	config.ConnConfig.Tracer = f
	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	return newFixtureOn(t, db, pool)
}

func TestLargeResultsAreReadInSmallerPages(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	var largest atomic.Int64 // results of one query
	k := newTracedFixture(t, func(data pgx.TraceBatchQueryData) {
		if readsResults(data.SQL) {
			largest.Store(max(largest.Load(), data.CommandTag.RowsAffected()))
		}
	})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) {
		return strings.Repeat("x", job.Args.N), nil
	})
	k.onRoll(func(ctx context.Context, _ *engine.Job[roll], kids *engine.Children) (any, error) {
		n := 0
		for _, err := range engine.Results[string](ctx, kids) {
			if err != nil {
				return nil, err
			}
			n++
		}
		return n, nil
	})
	k.work(engine.WorkerConfig{})
	for _, of := range []struct{ size, children, largest int }{{70_000, 260, 128}, {1, 1_200, 1_000}} {
		root := tree.New(roll{})
		for range of.children {
			root.Add(tree.New(task{of.size}))
		}
		largest.Store(0)
		n, err := engine.Wait[int](t.Context(), k.remote(), k.insert(root).ID)
		require.NoError(t, err)
		require.Equal(t, of.children, n)
		require.Equal(t, int64(of.largest), largest.Load())
	}
}

// readsResults recognizes the statement by which finalizers read their children's results.
func readsResults(sql string) bool { return strings.HasPrefix(sql, "SELECT q.n, r.child_id") }

func TestConcurrentFinalizersBatchTheirReadsOfResults(t *testing.T) {
	t.Parallel()
	const n = 40
	var reads atomic.Int64
	k := newTracedFixture(t, func(data pgx.TraceBatchQueryData) {
		if readsResults(data.SQL) {
			reads.Add(1)
		}
	})
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) { return job.Args.N, nil })
	started, read := make(chan struct{}, n), make(chan struct{})
	k.onRoll(func(ctx context.Context, job *engine.Job[roll], kids *engine.Children) (any, error) {
		started <- struct{}{}
		<-read
		sum := 0
		for r, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return nil, err
			}
			sum += r.Value
		}
		return sum, nil
	})
	w := k.work(engine.WorkerConfig{Queues: map[string]engine.QueueConfig{tree.DefaultQueue: {MaxRunning: n}}})
	var ids []tree.ID
	for i := range n {
		ids = append(ids, k.insert(tree.New(roll{}).Add(tree.New(task{i}), tree.New(task{1000 * i}))).ID)
	}
	for range n {
		<-started
	}
	tx, err := k.db.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), `LOCK TABLE coppice.results`)
	require.NoError(t, err)
	w.SetResultsMaxWait(testTimeout)
	close(read)
	k.eventually(func() bool { return w.QueuedResultReads() >= n/2 }, "the reads are not queued")
	require.NoError(t, tx.Commit(t.Context()))
	for i, id := range ids {
		require.Equal(t, strconv.Itoa(1001*i), string(k.await(id, tree.Completed).Result), "each finalizer gets its own results")
	}
	require.Less(t, reads.Load(), int64(n/2))
}

func TestChildrenWithoutAWorkerReturnAnError(t *testing.T) {
	t.Parallel()
	kids := &engine.Children{Completed: 1}
	for _, err := range engine.Results[int](t.Context(), kids) {
		require.ErrorContains(t, err, "not run by a worker")
	}
	for _, err := range kids.DeadJobs(t.Context()) {
		require.ErrorContains(t, err, "not run by a worker")
	}
}

func TestResultsAndCheckpointsOfValuesUseTheEncodersOfTheirPointers(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	k.onTask(func(ctx context.Context, job *engine.Job[task]) (any, error) {
		return *big.NewInt(42), job.SetProgress(ctx, 0, *big.NewInt(7))
	})
	k.work(engine.WorkerConfig{})
	row := k.await(k.insert(tree.New(task{})).ID, tree.Completed)
	require.Equal(t, "42", string(row.Result))
	require.Equal(t, "7", string(row.Checkpoint))
}

func TestRescuedFinalizerGetsAnErrorInsteadOfPartialResults(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	type reading struct {
		results int
		err     error
	}
	half, resume, read := make(chan struct{}), make(chan struct{}), make(chan reading, 1)
	k.onTask(func(_ context.Context, job *engine.Job[task]) (any, error) { return job.Args.N, nil })
	k.onRoll(func(ctx context.Context, job *engine.Job[roll], kids *engine.Children) (any, error) {
		var got reading
		for _, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				got.err = err
				break
			}
			if got.results++; got.results == 1 && job.Attempt == 1 {
				close(half)
				<-resume
			}
		}
		if job.Attempt == 1 {
			read <- got
		}
		return got.results, got.err
	})
	k.work(engine.WorkerConfig{PollOnly: true, PollInterval: time.Hour, Lease: time.Hour}) // it gets no notifications
	root := tree.New(roll{})
	for n := range 200 {
		root.Add(tree.New(task{n}))
	}
	id := k.insert(root).ID
	receive(t, half)
	other := *k
	other.Client = k.remote()
	other.work(engine.WorkerConfig{})
	_, err := other.RescueJob(t.Context(), id, engine.By{Actor: "ann"})
	require.NoError(t, err)
	require.Equal(t, "200", string(k.await(id, tree.Completed).Result))
	failed, err := k.Store().Errors(t.Context(), id, 1)
	require.NoError(t, err)
	require.Regexp(t, `^ann took it from worker \d+$`, failed[0].Error, "no reason was given")
	close(resume)
	got := receive(t, read)
	require.Error(t, got.err, "%d of 200 results, without an error", got.results)
}
