//go:build unix

package paging_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// invoice is a paged job that adds up the numbers 1 to Calls.
type invoice struct{ Calls, PageSize int }

func (invoice) Kind() string { return "invoice" }

type price struct{ Call int }

func (price) Kind() string { return "price" }

func pageOfCalls(_ context.Context, job *engine.Job[invoice], after int) (children []*tree.Node, next int, _ error) {
	for n := after + 1; n <= min(after+job.Args.PageSize, job.Args.Calls); n++ {
		children, next = append(children, newJob(price{n})), n
	}
	return children, next, nil
}

func addPrices(ctx context.Context, _ *engine.Job[invoice], kids *engine.Children) (sum int, _ error) {
	for kid, err := range engine.Results[int](ctx, kids) {
		if err != nil {
			return 0, err
		}
		sum += kid.Value
	}
	return sum, nil
}

// registerInvoices adds the handlers that the table faults disturbs. Each of its rows is a call at which the process kills itself once, while it
// reads the page or prices the call, or from which on the provider is down. The table heaps gets the process's memory.
func registerInvoices(handlers *engine.Registry) {
	die := func(ctx context.Context, pool *pgxpool.Pool, where string, call int) error {
		deleted, err := pool.Exec(ctx, `DELETE FROM faults WHERE what = $1 AND call = $2`, where, call)
		if deleted.RowsAffected() > 0 {
			return syscall.Kill(os.Getpid(), syscall.SIGKILL)
		}
		return err
	}
	noteHeap := func(ctx context.Context, pool *pgxpool.Pool, call int) error {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		_, err := pool.Exec(ctx, `INSERT INTO heaps VALUES ($1, $2)`, call, stats.HeapAlloc)
		return err
	}
	engine.MustPaged(handlers, func(ctx context.Context, job *engine.Job[invoice], after int) ([]*tree.Node, int, error) {
		pool := job.Client().Store().Pool()
		children, next, err := pageOfCalls(ctx, job, after)
		if after%10_000 == 0 {
			err = errors.Join(err, die(ctx, pool, "page", after), noteHeap(ctx, pool, after))
		}
		return children, next, err
	}, func(ctx context.Context, job *engine.Job[invoice], kids *engine.Children) (int, error) {
		pool := job.Client().Store().Pool()
		sum, err := addPrices(ctx, job, kids)
		return sum, errors.Join(err, die(ctx, pool, "finalizer", 0), noteHeap(ctx, pool, job.Args.Calls))
	})
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[price]) (call int, err error) {
		pool, down := job.Client().Store().Pool(), false
		switch call = job.Args.Call; {
		case call%10_000 == 500:
			err = die(ctx, pool, "price", call)
		case call > outageFrom && call <= outageFrom+3_000: // later pages would die too, if the job went on
			err = pool.QueryRow(ctx, `SELECT EXISTS (SELECT FROM faults WHERE what = 'outage')`).Scan(&down)
		}
		if down {
			return 0, engine.Fatal(errors.New("the provider is down"))
		}
		return call, err
	})
}

const outageFrom = 180_700

func TestPagedJobHasAnExactTotalThroughKillsAndALateOutage(t *testing.T) {
	testspeed.Slow(t)
	const calls = 200_000
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	db := testdb.New(t)
	count := func(query string) (n int) {
		assert.NoError(t, db.Pool.QueryRow(t.Context(), query).Scan(&n))
		return n
	}
	_, err := db.Pool.Exec(ctx, `CREATE TABLE heaps (call integer, bytes bigint); CREATE TABLE faults (what text, call integer);
		INSERT INTO faults VALUES ('page', 0), ('price', 10500), ('page', 20000), ('price', 30500), ('outage', 0), ('finalizer', 0)`)
	require.NoError(t, err)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	defer func() { assert.NoError(t, client.Close(ctx)) }()
	root, err := client.Insert(ctx, newJob(invoice{calls, 1_000}).With(tree.TolerateRatio(0.01)))
	require.NoError(t, err)
	supervise(t, db.URL, "")

	require.Eventually(t, func() bool {
		return count(fmt.Sprintf(`SELECT count(*) FROM coppice.jobs WHERE id = %d AND stalled_at IS NOT NULL AND pending = 0`, root.ID)) == 1
	}, timeout, 200*time.Millisecond)
	require.Equal(t, 300, count(`SELECT count(*) FROM coppice.dead_jobs`), "they are 30% of their page, but only 0.2% of all")
	_, err = db.Pool.Exec(ctx, `DELETE FROM faults WHERE what = 'outage'`)
	require.NoError(t, err)
	_, err = dlq.New(client.Store()).RetryMatching(ctx, dlq.By{Actor: "test"}, dlq.Options{}, dlq.Filter{All: true}, nil)
	require.NoError(t, err)

	sum, err := engine.Wait[int](ctx, client, root.ID)
	require.NoError(t, err)
	assert.Equal(t, calls*(calls+1)/2, sum)
	assert.Equal(t, calls, count(`SELECT count(*) FROM coppice.history WHERE kind = 'price'`))
	assert.Zero(t, count(`SELECT count(*) FROM faults`), "every kill has happened")
	// Later calls ask the database about the outage, and each connection that they open takes memory.
	early := count(`SELECT max(bytes) FROM heaps WHERE call <= 60000`)
	late := count(`SELECT max(bytes) FROM heaps WHERE call > 60000 AND call <= 180000`)
	t.Logf("the largest heap was %d KiB up to call 60,000, and %d KiB from there to 180,000", early>>10, late>>10)
	assert.Less(t, late-early, 15*120_000, "that would be 15 bytes for each call")
	testcheck.AssertInvariants(t, client.Store())
	db.AssertNoDeadlocks(t)
}

// BenchmarkPagesAgainstOneFanOut runs the same jobs in pages of 1,000 and in one fan-out, in turns. It reports the ratio of their rates.
func BenchmarkPagesAgainstOneFanOut(b *testing.B) {
	const calls = 200_000
	handlers := engine.NewRegistry()
	engine.MustPaged(handlers, pageOfCalls, addPrices)
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[price]) (int, error) { return job.Args.Call, nil })
	engine.MustWork(handlers, func(ctx context.Context, job *engine.Job[invoice]) (int, error) {
		children, _, _ := pageOfCalls(ctx, job, 0)
		return 0, engine.FanOut(children...)
	}, engine.HandlerKind("whole"))
	engine.MustFinalize(handlers, addPrices, engine.HandlerKind("whole"))
	run := func(job *tree.Node) time.Duration {
		client, err := engine.NewClient(testdb.New(b).Pool, engine.ClientConfig{})
		require.NoError(b, err)
		worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
		require.NoError(b, err)
		require.NoError(b, worker.Start(b.Context()))
		began := time.Now()
		root, err := client.Insert(b.Context(), job)
		require.NoError(b, err)
		sum, err := engine.Wait[int](b.Context(), client, root.ID)
		took := time.Since(began)
		require.NoError(b, errors.Join(err, worker.Stop(b.Context()), client.Close(b.Context())))
		require.Equal(b, calls*(calls+1)/2, sum)
		testcheck.AssertInvariants(b, client.Store())
		return took
	}
	var paged, whole time.Duration
	for b.Loop() {
		paged += run(tree.New(invoice{calls, 1_000}))
		whole += run(tree.New(wholeInvoice{calls, calls}))
	}
	b.ReportMetric(float64(b.N*calls)/paged.Seconds(), "paged-jobs/s")
	b.ReportMetric(float64(b.N*calls)/whole.Seconds(), "whole-jobs/s")
	b.ReportMetric(whole.Seconds()/paged.Seconds(), "ratio")
}

type wholeInvoice invoice

func (wholeInvoice) Kind() string { return "whole" }
