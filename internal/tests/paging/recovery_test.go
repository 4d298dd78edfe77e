//go:build unix

package paging_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/tree"
)

const singlesQueue = "singles"

// statement is a paged job that charges the rows 1 to Rows, and adds up their numbers.
type statement struct{ Rows int }

func (statement) Kind() string { return "statement" }

type charge struct{ Row int }

func (charge) Kind() string { return "charge" }

func registerStatements(handlers *engine.Registry) {
	engine.MustPaged(handlers, func(_ context.Context, job *engine.Job[statement], after int) (children []*tree.Node, next int, _ error) {
		for row := after + 1; row <= min(after+1_000, job.Args.Rows); row++ {
			children, next = append(children, newJob(charge{row})), row
		}
		return children, next, nil
	}, func(ctx context.Context, _ *engine.Job[statement], kids *engine.Children) (int, error) {
		return addPrices(ctx, nil, kids)
	})
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[charge]) (int, error) {
		return job.Args.Row, call(atMail, job.Args.Row, job.ID)
	})
}

// bank is a provider that logs when it is first asked again for a row that it has refused.
type bank struct {
	mu       sync.Mutex // protects following fields
	upTo     int        // the last row that it accepts
	killAt   int        // the entry of the log at which it kills every process that has called; 0: none
	refused  map[int]bool
	accepted map[int]bool
	again    map[int]bool // the rows in the log
	log      []time.Time
	callers  map[int]bool // by process: whether it is alive
}

func (b *bank) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var at, pid, row, job int
	_, err := fmt.Sscanf(r.URL.Path, "/"+pathFormat, &at, &pid, &row, &job)
	b.mu.Lock()
	defer b.mu.Unlock()
	if alive, known := b.callers[pid]; err != nil || known && !alive {
		panic(http.ErrAbortHandler)
	}
	b.callers[pid] = true
	if b.refused[row] && !b.again[row] {
		b.again[row], b.log = true, append(b.log, time.Now())
	}
	if row > b.upTo {
		b.refused[row] = true
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	if b.accepted[row] = true; b.killAt > 0 && len(b.log) == b.killAt {
		b.killAt = 0
		for pid := range b.callers {
			b.callers[pid] = syscall.Kill(pid, syscall.SIGKILL) != nil
		}
	}
}

// turn returns the log, and begins another under new rules.
func (b *bank) turn(upTo, killAt int) (log []time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	log, b.log, b.again, b.upTo, b.killAt = b.log, nil, map[int]bool{}, upTo, killAt
	return log
}

func TestRecoveryFromAnOutageAndAPurge(t *testing.T) {
	testspeed.Slow(t)
	const rows, singles, lastBeforeOutage, deadRows, canary, pace = 20_000, 2_500, 5_400, 600, 5, 300
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	db := testdb.New(t)
	count := func(query string) (n int) {
		assert.NoError(t, db.Pool.QueryRow(t.Context(), query).Scan(&n))
		return n
	}
	await := func(query string, want int) {
		t.Helper()
		require.Eventually(t, func() bool { return count(query) == want }, timeout, 100*time.Millisecond, query)
	}
	const dead = `SELECT count(*) FROM coppice.dead_jobs`
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	defer func() { assert.NoError(t, client.Close(ctx)) }()
	letters, by := dlq.New(client.Store()), dlq.By{Actor: "test"}
	b := &bank{upTo: lastBeforeOutage, refused: map[int]bool{}, accepted: map[int]bool{}, again: map[int]bool{}, callers: map[int]bool{}}
	server := httptest.NewServer(b)
	t.Cleanup(server.Close)
	supervise(t, db.URL, server.URL)

	// The outage stalls the tree in its sixth page, and then kills every single job.
	root, err := client.Insert(ctx, newJob(statement{rows}))
	require.NoError(t, err)
	await(dead, deadRows)
	var jobs []*tree.Node
	for row := rows + 1; row <= rows+singles; row++ {
		jobs = append(jobs, newJob(charge{row}).With(tree.Queue(singlesQueue)))
	}
	_, err = client.InsertMany(ctx, jobs...)
	require.NoError(t, err)
	await(dead, deadRows+singles)

	folder := purgeToArchive(ctx, t, client, func() bool { return count(dead) == deadRows })
	imported, err := letters.Import(ctx, by, openAll(t, filepath.Join(folder, "*", "*.jsonl")), dlq.ImportOptions{})
	require.NoError(t, err)
	require.Equal(t, dlq.Imported{Records: singles, Jobs: singles}, imported)

	// The service's reapers run the operations, so the kill hits that too.
	retry := func() *dlq.Bulk {
		bulk, err := letters.Start(ctx, by, dlq.BulkSpec{
			Kind: dlq.BulkRetry, Filter: dlq.Filter{All: true}, Pace: pace, Canary: &dlq.Canary{Trees: canary, Within: timeout},
		})
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			bulk, err = letters.Bulk(t.Context(), bulk.ID)
			return err != nil || bulk.State.Ended()
		}, timeout, 100*time.Millisecond)
		require.NoError(t, err)
		return bulk
	}
	require.Equal(t, dlq.BulkStopped, retry().State)
	await(dead, deadRows+singles)
	require.Len(t, b.turn(rows+singles, deadRows/2), canary, "a provider that is still down gets only the canary")

	bulk := retry()
	require.Equal(t, dlq.BulkDone, bulk.State, bulk.Why)
	sum, err := engine.Wait[int](ctx, client, root.ID)
	require.NoError(t, err)
	await(`SELECT count(*) FROM coppice.jobs`, 0)

	log := b.turn(0, 0)
	require.Len(t, log, deadRows+singles)
	for i, at := range log { // one second of the rate may be restored at once
		require.LessOrEqual(t, float64(i+1), canary+pace*(at.Sub(log[0]).Seconds()+1))
	}
	assert.Equal(t, rows*(rows+1)/2, sum)
	assert.Zero(t, count(dead))
	assert.Equal(t, rows+singles, count(`SELECT count(*) FROM coppice.history WHERE kind = 'charge'`))
	assert.Equal(t, (rows+singles)*(rows+singles+1)/2, count(`SELECT sum(result::text::bigint) FROM coppice.history WHERE kind = 'charge'`))
	b.mu.Lock()
	defer b.mu.Unlock()
	assert.Len(t, b.accepted, rows+singles)
	assert.Greater(t, len(b.callers), 2, "new processes have replaced the killed ones")
	testcheck.AssertInvariants(t, client.Store())
	db.AssertNoDeadlocks(t)
}

// purgeToArchive lets the single jobs expire until done returns true, and returns the archive.
func purgeToArchive(ctx context.Context, t *testing.T, client *engine.Client, done func() bool) (folder string) {
	t.Helper()
	folder = t.TempDir()
	letters, by := dlq.New(client.Store()), dlq.By{Actor: "test"}
	_, err := letters.RequireArchive(ctx, by, singlesQueue, true)
	require.NoError(t, err)
	_, err = letters.SetRetention(ctx, by, singlesQueue, time.Second)
	require.NoError(t, err)
	r, err := reaper.New(client.Store(), reaper.Config{Archiver: reaper.Directory(folder)})
	require.NoError(t, err)
	require.Eventually(t, func() bool { return !assert.NoError(t, r.Drain(ctx, reaper.DrainOptions{})) || done() }, timeout, 200*time.Millisecond)
	_, err = letters.KeepForEver(ctx, by, singlesQueue)
	require.NoError(t, err)
	return folder
}

func openAll(t *testing.T, pattern string) io.Reader {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	require.NoError(t, err)
	var files []io.Reader
	for _, path := range paths {
		file, err := os.Open(path)
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, file.Close()) })
		files = append(files, file)
	}
	return io.MultiReader(files...)
}
