//go:build unix

package chaos_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// posting is a job or finalizer that adds a row to the table postings, in the transaction that completes it.
type posting struct {
	// In its first attempt, the worker sends itself Signal: "before" the completion, when it has "called" for it, or "after"
	// the commit. "locks" is "called" for a job with a dedup key, which holds its locks by then.
	At     string
	Signal syscall.Signal
}

func (posting) Kind() string { return "posting" }

// createPostings creates a table that has no unique constraint, so that it would show a repeated effect.
const createPostings = `CREATE TABLE postings (job bigint, claim bigint)`

func registerPostings(reg *engine.Registry) {
	engine.MustWork(reg, func(ctx context.Context, job *engine.Job[posting]) (int, error) { return post(ctx, job, 1) })
	engine.MustFinalize(reg, func(ctx context.Context, job *engine.Job[posting], kids *engine.Children) (int, error) {
		total := 1
		for kid, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return 0, err
			}
			total += kid.Value
		}
		return post(ctx, job, total)
	})
}

// post is as careless as a handler can be: it ignores its context and the error of CompleteTx.
func post(ctx context.Context, job *engine.Job[posting], result int) (int, error) {
	ctx = context.WithoutCancel(ctx)
	reach := func(point string) {
		if job.Args.At == point && job.Attempt == 1 {
			_ = syscall.Kill(os.Getpid(), job.Args.Signal)
			time.Sleep(100 * time.Millisecond) // another thread may take the signal
		}
		time.Sleep(time.Duration(rand.IntN(3)) * time.Millisecond) // a kill may come in between
	}
	err := pgx.BeginFunc(ctx, job.Client().Store().Pool(), func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `INSERT INTO postings VALUES ($1, $2)`, job.ID, job.FencingToken()); err != nil {
			return err
		}
		reach("before")
		_ = engine.CompleteTx(ctx, tx, result)
		reach("called")
		reach("locks")
		return nil
	})
	reach("after")
	return result, err
}

func postingTree(depth, width int) *tree.Node {
	node := tree.New(posting{}, withRetries()...)
	for i := 0; depth > 0 && i < width; i++ {
		node.Add(postingTree(depth-1, width))
	}
	return node
}

// requirePostedOnce requires one row for each job, written by the claim that completed it, and correct totals.
func requirePostedOnce(t *testing.T, db *testdb.DB, jobs int) {
	t.Helper()
	require.Equal(t, jobs, queryInt(t, db.Pool, `SELECT count(*) FROM postings`), "effects")
	require.Equal(t, jobs, queryInt(t, db.Pool,
		`SELECT count(DISTINCT job) FROM postings p JOIN coppice.history h ON h.id = p.job AND h.claim_seq = p.claim`))
	require.Equal(t, jobs, queryInt(t, db.Pool, `SELECT sum(result::text::integer) FROM coppice.history WHERE parent_id IS NULL`))
	db.AssertNoDeadlocks(t)
}

func newPostingsDB(t *testing.T) (*testdb.DB, *engine.Client) {
	t.Helper()
	db := testdb.New(t)
	_, err := db.Pool.Exec(t.Context(), createPostings)
	require.NoError(t, err)
	client, err := engine.NewClient(db.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	return db, client
}

// Each worker is killed or frozen at a chosen point of its transaction. Another finishes all trees while the frozen ones
// still hold their connections, and then these continue.
func TestEffectsCommitOnceWhereverAWorkerIsKilledOrFrozen(t *testing.T) {
	t.Parallel()
	db, client := newPostingsDB(t)
	var victims []*process
	var parents []tree.ID
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		for _, at := range []string{"before", "called", "locks", "after"} {
			child := tree.New(posting{at, signal}, withRetries()...)
			if at == "locks" {
				child = tree.New(posting{at, signal}, withRetries(tree.Dedup(signal.String()))...)
			}
			r, err := client.Insert(t.Context(), tree.New(posting{}, withRetries(tree.Open(0))...).Add(child))
			require.NoError(t, err)
			victim := spawn(t, db.URL, leaseEnv+"=3s")
			if signal == syscall.SIGKILL {
				require.ErrorContains(t, victim.cmd.Wait(), "killed")
			} else {
				var status syscall.WaitStatus
				_, err := syscall.Wait4(victim.cmd.Process.Pid, &status, syscall.WUNTRACED, nil)
				require.NoError(t, err)
				victims = append(victims, victim)
			}
			endLeases(t, db) // or a claim that the victim had already sent could take the next one's job
			parents = append(parents, r.ID)
		}
	}
	defer startReaper(t, client)()
	spawn(t, db.URL)
	for _, parent := range parents { // one of them is locked by a frozen worker
		_, err := client.AddChildren(t.Context(), parent, postingTree(0, 0), postingTree(0, 0))
		require.NoError(t, err)
		require.NoError(t, client.Seal(t.Context(), parent))
	}
	jobs := requireDrained(t, db.Pool, client.Store(), 4*len(parents), time.Minute)
	for _, victim := range victims {
		require.NoError(t, victim.cmd.Process.Signal(syscall.SIGCONT))
	}
	for _, victim := range victims {
		victim.up(t, db.Pool) // a worker that stops without a lease may give up on a slow database
		require.NoError(t, victim.cmd.Process.Signal(syscall.SIGTERM))
		require.NoError(t, victim.cmd.Wait()) // so its handler has tried to commit
	}
	require.Equal(t, 6, queryInt(t, db.Pool, `SELECT count(*) FROM coppice.history WHERE lost > 0 AND args ->> 'At' <> ''`),
		"jobs that ran again: those that had not committed")
	requirePostedOnce(t, db, jobs)
}

func TestEffectsCommitOnceWhenWorkersAreKilledAndFrozenAtRandom(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	db, client := newPostingsDB(t)
	defer startReaper(t, client)()
	jobs := 0
	more := func() {
		receipts, err := client.InsertMany(t.Context(), postingTree(3, 4), postingTree(1, 40), postingTree(20, 1), postingTree(0, 0))
		require.NoError(t, err)
		for _, r := range receipts {
			jobs += len(r.IDs)
		}
	}
	lost := &fault{t: t, name: "a worker is killed or frozen while handlers complete jobs in their transactions", pool: db.Pool}
	workers := &workerGroup{t: t, url: db.URL}
	for n := range byMode(3, 30) {
		workers.fill(2)
		workers.awaitBusy(db.Pool, `true`, more)
		if n%3 == 1 {
			workers.freeze(lost)
		} else {
			workers.kill(lost)
		}
	}
	workers.fill(2)
	requireDrained(t, db.Pool, client.Store(), jobs, time.Minute)
	requirePostedOnce(t, db, jobs)
	lost.report(jobs, queryInt(t, db.Pool, `SELECT sum(attempt - 1) FROM coppice.history`))
}

func TestOnlyCompletedSiblingsHaveEffectsWhenTheirTreeIsCancelled(t *testing.T) {
	t.Parallel()
	db, client := newPostingsDB(t)
	defer startReaper(t, client)()
	spawn(t, db.URL)
	spawn(t, db.URL)
	await := func(condition string) {
		require.Eventually(t, func() bool { return queryInt(t, db.Pool, `SELECT (`+condition+`)::integer`) == 1 }, time.Minute, 5*time.Millisecond)
	}
	for range byMode(3, 30) {
		r, err := client.Insert(t.Context(), tree.New(posting{}, tree.Open(0)).Add(postingTree(1, 100), postingTree(1, 100)))
		require.NoError(t, err)
		await(fmt.Sprintf(`SELECT count(*) > 10 FROM postings WHERE job > %d`, r.ID))
		_, err = client.Cancel(t.Context(), r.ID, store.ScopeTree, store.By{Actor: "test"})
		require.NoError(t, err)
	}
	await(`NOT EXISTS (SELECT FROM coppice.jobs)`)
	require.Zero(t, queryInt(t, db.Pool, `SELECT count(*) FROM (SELECT job, count(*) AS n FROM postings GROUP BY job) p
		FULL JOIN (SELECT id FROM coppice.history WHERE state = 'completed') h ON id = job WHERE id IS NULL OR n IS DISTINCT FROM 1`))
	db.AssertNoDeadlocks(t)
}

func TestLostResponseToAHandlersCommitCostsNoAttempt(t *testing.T) {
	t.Parallel()
	db, p, client, _ := newProxiedClient(t)
	_, err := db.Pool.Exec(t.Context(), createPostings)
	require.NoError(t, err)
	log := newLogRecorder(t)
	w, err := newJournal(t).worker(client, log, engine.WorkerConfig{Queues: defaultQueue(1)})
	require.NoError(t, err)
	require.NoError(t, w.Start(t.Context()))
	p.lose("commit\x00", 3) // as pgx spells it
	r, err := client.Insert(t.Context(), postingTree(2, 3))
	require.NoError(t, err)
	requireDrained(t, db.Pool, client.Store(), len(r.IDs), time.Minute)
	require.NoError(t, w.Stop(t.Context()))
	require.Zero(t, p.left(), "responses that were not lost")
	requirePostedOnce(t, db, len(r.IDs))
	require.Zero(t, queryInt(t, db.Pool, `SELECT count(*) FROM coppice.job_errors`))
	require.True(t, log.has("the outcome is kept"))
	require.False(t, log.has("claims were lost"))
}
