package chaos_test

import (
	"bytes"
	"context"
	"log/slog"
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
	"github.com/coppicehq/coppice/internal/testdb"
	"github.com/coppicehq/coppice/reaper"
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
		return number(t, pool, `SELECT count(*) FROM coppice.workers WHERE pid = $1 AND beat_at > started_at AND outages = 0`, p.cmd.Process.Pid) > 0
	}), "the worker starts")
}

// endLeases ends the leases of workers that were killed: nobody need wait for the rest of them.
func endLeases(t *testing.T, db *testdb.DB) {
	t.Helper()
	_, err := db.Pool.Exec(t.Context(), `UPDATE coppice.workers SET expires_at = '-infinity'`)
	require.NoError(t, err)
}

func TestAHandlerThatEndsItsProcessCostsItsWorkersJobsAnAttempt(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	r, err := client.Insert(t.Context(), tree.New(sum{}, patient(tree.Meta("leaves", "4"))...).Add(
		tree.New(bomb{}), tree.New(leaf{}, patient()...), tree.New(leaf{}, patient()...), tree.New(leaf{}, patient()...)))
	require.NoError(t, err)
	first := spawn(t, db.URL, leaseEnv+"=10s")
	require.ErrorContains(t, first.cmd.Wait(), "exit status 3")
	endLeases(t, db)
	spawn(t, db.URL, leaseEnv+"=10s")
	reap, err := reaper.New(client.Store(), reaper.Config{Rescue: "@every 1s"})
	require.NoError(t, err)
	require.NoError(t, reap.Start())
	defer func() { require.NoError(t, reap.Stop(context.Background())) }()
	drained(t, db.Pool, client.Store(), len(r.IDs), time.Minute)
	require.Equal(t, 2, number(t, db.Pool, `SELECT attempt FROM coppice.history WHERE kind = 'bomb'`))
}

func TestTheAttemptAfterAKilledWorkersReadsItsCheckpoint(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	r, err := client.Insert(t.Context(), tree.New(saver{}))
	require.NoError(t, err)
	first := spawn(t, db.URL, leaseEnv+"=10s")
	require.True(t, waitFor(time.Minute, func() bool {
		return number(t, db.Pool, `SELECT count(*) FROM coppice.jobs WHERE checkpoint::text = '"part 3 of attempt 1"'`) == 1
	}))
	first.kill()
	endLeases(t, db)
	reap, err := reaper.New(client.Store(), reaper.Config{Rescue: "@every 1s"})
	require.NoError(t, err)
	require.NoError(t, reap.Start())
	defer func() { require.NoError(t, reap.Stop(context.Background())) }()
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
	drained(t, db.Pool, client.Store(), 1, time.Minute)
}

// herd is some worker processes on one database, of which one after the other is lost.
type herd struct {
	t       *testing.T
	url     string
	env     []string // besides the URL, as "NAME=value"
	workers []*process
}

// fill starts workers until there are so many.
func (h *herd) fill(n int) {
	h.t.Helper()
	for len(h.workers) < n {
		h.workers = append(h.workers, spawn(h.t, h.url, h.env...))
	}
}

// busy waits until each of them has a job for which the condition holds. It calls more, which inserts some, where they run out: a process may
// take long to start.
func (h *herd) busy(pool *pgxpool.Pool, condition string, more func()) {
	h.t.Helper()
	var pids []int
	for _, w := range h.workers {
		pids = append(pids, w.cmd.Process.Pid)
	}
	require.True(h.t, waitFor(time.Minute, func() bool {
		if number(h.t, pool, `SELECT count(*) FROM coppice.jobs WHERE worker_id IS NULL`) < 100 {
			more()
		}
		return number(h.t, pool, `SELECT count(DISTINCT w.id) FROM coppice.jobs j JOIN coppice.workers w ON w.id = j.worker_id
			WHERE w.pid = ANY ($1) AND `+condition, pids) == len(pids)
	}), "all workers work")
}

// kill ends any of them by SIGKILL.
func (h *herd) kill(f *fault) {
	h.t.Helper()
	n := rand.IntN(len(h.workers))
	victim := h.workers[n]
	h.workers = slices.Delete(h.workers, n, n+1)
	victim.kill()
	f.killed(victim.cmd.Process.Pid)
}

// freeze stops any of them for longer than its lease, and lets it go on.
func (h *herd) freeze(f *fault) {
	h.t.Helper()
	victim := h.workers[rand.IntN(len(h.workers))].cmd.Process
	require.NoError(h.t, victim.Signal(syscall.SIGSTOP))
	f.killed(victim.Pid)
	<-time.After(mortalLease() + 1500*time.Millisecond)
	require.NoError(h.t, victim.Signal(syscall.SIGCONT))
}

// TestEveryTreeEndsOnceThoughItsWorkersAreKilledAndFrozen loses one of three to five workers every second, while deep and wide trees come in.
func TestEveryTreeEndsOnceThoughItsWorkersAreKilledAndFrozen(t *testing.T) {
	t.Parallel()
	db := testdb.New(t)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	reap, err := reaper.New(client.Store(), reaper.Config{Rescue: "@every 1s", Logger: slog.New(newLogbook(t))})
	require.NoError(t, err)
	require.NoError(t, reap.Start())
	defer func() { require.NoError(t, reap.Stop(context.Background())) }()

	// There is always something to lose.
	ctx, stop := context.WithTimeout(t.Context(), either(4*time.Second, 2*time.Minute))
	defer stop()
	var inserting sync.WaitGroup
	jobs := 0
	inserting.Go(func() {
		for ; ctx.Err() == nil; <-time.After(50 * time.Millisecond) {
			if number(t, db.Pool, `SELECT count(*) FROM coppice.jobs`) > 500 {
				continue
			}
			for _, n := range []struct{ depth, width int }{{30, 4}, {1, 300}, {4, 30}, {1, 1}} {
				r, err := client.Insert(context.Background(), wood(n.depth, n.width, 30_000, ""))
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
	workers := &herd{t: t, url: db.URL, env: []string{j.env()}}
	for n := 1; ctx.Err() == nil; n++ {
		workers.fill(3 + rand.IntN(3))
		<-time.After(time.Duration(500+rand.IntN(1000)) * time.Millisecond)
		if n%10 == 2 {
			workers.freeze(lost)
		} else {
			workers.kill(lost)
		}
	}
	inserting.Wait()
	workers.fill(3)
	jobs = drained(t, db.Pool, client.Store(), jobs, time.Minute)
	lost.tell(jobs, j.check(t, db.Pool))
	db.AssertNoDeadlocks(t)
}
