//go:build unix

package chaos_test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// process is a worker in a process of its own.
type process struct {
	cmd *exec.Cmd
	out *bytes.Buffer
}

func spawn(t *testing.T, url string, env ...string) *process {
	t.Helper()
	p := &process{cmd: exec.CommandContext(context.Background(), os.Args[0]), out: &bytes.Buffer{}}
	p.cmd.Env = append(append(os.Environ(), workerEnv+"="+url), env...)
	p.cmd.Stdout, p.cmd.Stderr = p.out, p.out
	require.NoError(t, p.cmd.Start())
	t.Cleanup(func() {
		_ = p.cmd.Process.Signal(syscall.SIGCONT)
		p.kill()
		if bytes.Contains(p.out.Bytes(), []byte("DATA RACE")) {
			t.Error("the worker process has a data race")
		}
		if t.Failed() {
			t.Log(p.out.String())
		}
	})
	return p
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait()
}

// up waits until the worker has renewed its lease. A fault during its start would end it.
func (p *process) up(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	require.True(t, waitFor(2*time.Minute, func() bool {
		return queryInt(t, pool, `SELECT count(*) FROM coppice.workers WHERE pid = $1 AND beat_at > started_at AND outages = 0`,
			p.cmd.Process.Pid) > 0
	}), "the worker starts")
}

// endLeases expires the leases of killed workers, so that the test need not wait for them.
func endLeases(t *testing.T, db *testdb.DB) {
	t.Helper()
	_, err := db.Pool.Exec(t.Context(), `UPDATE coppice.workers SET expires_at = '-infinity'`)
	require.NoError(t, err)
}

func TestHandlerThatExitsTheProcessCostsAnAttempt(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	r, err := client.Insert(t.Context(), tree.New(sum{}, withRetries(tree.Meta("leaves", "4"))...).Add(
		tree.New(exitJob{}), tree.New(leaf{}, withRetries()...), tree.New(leaf{}, withRetries()...), tree.New(leaf{}, withRetries()...)))
	require.NoError(t, err)
	first := spawn(t, db.URL, leaseEnv+"=10s")
	require.ErrorContains(t, first.cmd.Wait(), "exit status 3")
	endLeases(t, db)
	spawn(t, db.URL, leaseEnv+"=10s")
	defer startReaper(t, client)()
	requireDrained(t, db.Pool, client.Store(), len(r.IDs), time.Minute)
	require.Equal(t, 2, queryInt(t, db.Pool, `SELECT attempt FROM coppice.history WHERE kind = 'bomb'`))
}

func TestFailureJobRunsOnceWhenItsTreeAndItKillTheirWorkers(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	_, err = client.Insert(t.Context(), tree.NewGroup(tree.OnFailure(tree.New(exitJob{}, withRetries()...))).Add(
		tree.New(exitJob{}, tree.Key("a"), tree.OnLost(tree.LostDeadLetter)), tree.New(leaf{}, tree.After("a"))))
	require.NoError(t, err)
	defer startReaper(t, client)()
	for range 2 {
		require.ErrorContains(t, spawn(t, db.URL, leaseEnv+"=10s").cmd.Wait(), "exit status 3")
		endLeases(t, db)
	}
	spawn(t, db.URL, leaseEnv+"=10s")
	require.True(t, waitFor(time.Minute, func() bool {
		return queryInt(t, db.Pool, `SELECT count(*) FROM coppice.history h JOIN coppice.failures f ON f.job_id = h.id`) == 1
	}))
	require.Equal(t, 1, queryInt(t, db.Pool, `SELECT count(*) FROM coppice.history`))
	require.Equal(t, 2, queryInt(t, db.Pool, `SELECT count(*) FROM coppice.jobs`), "the group and the blocked step")
	testcheck.AssertInvariants(t, client.Store())
}

func TestCheckpointSurvivesAKilledWorker(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	r, err := client.Insert(t.Context(), tree.New(checkpointJob{}))
	require.NoError(t, err)
	first := spawn(t, db.URL, leaseEnv+"=10s")
	require.True(t, waitFor(time.Minute, func() bool {
		return queryInt(t, db.Pool, `SELECT count(*) FROM coppice.jobs WHERE checkpoint::text = '"part 3 of attempt 1"'`) == 1
	}))
	first.kill()
	endLeases(t, db)
	defer startReaper(t, client)()
	spawn(t, db.URL, leaseEnv+"=10s")
	soon, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	got, err := engine.Wait[string](soon, client, r.ID)
	require.NoError(t, err)
	require.Equal(t, "part 3 of attempt 1", got)
	row, err := client.Store().Job(t.Context(), r.ID)
	require.NoError(t, err)
	require.Equal(t, 2, row.Attempt)
	require.Equal(t, 1, row.Lost)
	require.InDelta(t, 0.3, *row.Progress, 1e-6, "it keeps its progress")
	requireDrained(t, db.Pool, client.Store(), 1, time.Minute)
}

// workerGroup is a set of worker processes on one database, which a test kills or freezes one at a time.
type workerGroup struct {
	t       *testing.T
	url     string
	env     []string // besides the URL, as "NAME=value"
	workers []*process
}

// fill starts workers until there are n.
func (h *workerGroup) fill(n int) {
	h.t.Helper()
	for len(h.workers) < n {
		h.workers = append(h.workers, spawn(h.t, h.url, h.env...))
	}
}

// awaitBusy waits until each worker has a job that matches the condition. It calls more to insert jobs when they run
// low, because a process may start slowly.
func (h *workerGroup) awaitBusy(pool *pgxpool.Pool, condition string, more func()) {
	h.t.Helper()
	var pids []int
	for _, w := range h.workers {
		pids = append(pids, w.cmd.Process.Pid)
	}
	require.True(h.t, waitFor(time.Minute, func() bool {
		if queryInt(h.t, pool, `SELECT count(*) FROM coppice.jobs WHERE worker_id IS NULL`) < 100 {
			more()
		}
		return queryInt(h.t, pool, `SELECT count(DISTINCT w.id) FROM coppice.jobs j JOIN coppice.workers w ON w.id = j.worker_id
			WHERE w.pid = ANY ($1) AND `+condition, pids) == len(pids)
	}), "all workers are busy")
}

// kill sends SIGKILL to a random worker.
func (h *workerGroup) kill(f *fault) {
	h.t.Helper()
	n := rand.IntN(len(h.workers))
	victim := h.workers[n]
	h.workers = slices.Delete(h.workers, n, n+1)
	victim.kill()
	f.watchRescue(victim.cmd.Process.Pid)
}

// freeze suspends a random worker for longer than its lease.
func (h *workerGroup) freeze(f *fault) {
	h.t.Helper()
	victim := h.workers[rand.IntN(len(h.workers))].cmd.Process
	require.NoError(h.t, victim.Signal(syscall.SIGSTOP))
	f.watchRescue(victim.Pid)
	time.Sleep(shortLease() + 1500*time.Millisecond) // until the lease has expired
	require.NoError(h.t, victim.Signal(syscall.SIGCONT))
}

// The test loses one of three to five workers every second, while deep and wide trees are inserted.
func TestEveryTreeCompletesOnceWhenWorkersAreKilledAndFrozen(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	defer startReaper(t, client)()

	// Keep inserting, so that every fault hits running jobs.
	ctx, stop := context.WithTimeout(t.Context(), byMode(4*time.Second, 2*time.Minute))
	defer stop()
	var inserting sync.WaitGroup
	jobs := 0
	inserting.Go(func() {
		for ; ctx.Err() == nil; <-time.After(50 * time.Millisecond) {
			if liveJobs(t, db.Pool) > 500 {
				continue
			}
			for _, n := range []struct{ depth, width int }{{30, 4}, {1, 300}, {4, 30}, {1, 1}} {
				r, err := client.Insert(context.Background(), chainTree(n.depth, n.width, 30_000, ""))
				if err != nil {
					t.Error(err)
					return
				}
				jobs += len(r.IDs)
			}
		}
	})

	lost := &fault{t: t, name: "a worker is killed (`SIGKILL`), or stopped past its lease and continued", pool: db.Pool}
	j := newJournal(t)
	workers := &workerGroup{t: t, url: db.URL, env: []string{j.env()}}
	for n := 1; ctx.Err() == nil; n++ {
		workers.fill(3 + rand.IntN(3))
		time.Sleep(time.Duration(500+rand.IntN(1000)) * time.Millisecond) // kill at a random moment
		if n%10 == 2 {
			workers.freeze(lost)
		} else {
			workers.kill(lost)
		}
	}
	inserting.Wait()
	workers.fill(3)
	jobs = requireDrained(t, db.Pool, client.Store(), jobs, time.Minute)
	lost.report(jobs, j.check(t, db.Pool))
	db.AssertNoDeadlocks(t)
}
