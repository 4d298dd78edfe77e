package engine_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testpooler"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// wakeupListener receives wake-ups as a worker in another process would.
type wakeupListener struct {
	k    *fixture
	conn *pgx.Conn
}

func (k *fixture) listenForWakeups() wakeupListener {
	k.t.Helper()
	conn, err := pgx.Connect(k.t.Context(), k.db.URL)
	require.NoError(k.t, err)
	k.t.Cleanup(func() { require.NoError(k.t, conn.Close(context.Background())) })
	_, err = conn.Exec(k.t.Context(), "LISTEN "+pgx.Identifier{notify.WakeChannel(pgdb.Of(k.Store()))}.Sanitize())
	require.NoError(k.t, err)
	return wakeupListener{k, conn}
}

// until waits for a queue's wake-up, and returns the queues that were woken before it.
func (l wakeupListener) until(queue string) (before []string) {
	l.k.t.Helper()
	ctx, cancel := context.WithTimeout(l.k.t.Context(), testTimeout)
	defer cancel()
	for {
		n, err := l.conn.WaitForNotification(ctx)
		require.NoError(l.k.t, err, "%s was not woken", queue)
		woken, _, _ := strings.Cut(n.Payload, "\t")
		if woken == queue {
			return before
		}
		before = append(before, woken)
	}
}

// flushed makes the client send what is due, and returns the queues that have been woken.
func (l wakeupListener) flushed() []string {
	l.k.t.Helper()
	require.NoError(l.k.t, l.k.Close(l.k.t.Context()))
	require.NoError(l.k.t, notify.Wake(l.k.t.Context(), pgdb.Of(l.k.remote().Store()), []string{"marker"}))
	return l.until("marker")
}

func (k *fixture) insertWith(in engine.Inserter, queue string, options ...tree.Option) tree.ID {
	k.t.Helper()
	r, err := in.Insert(k.t.Context(), tree.New(task{}, append(options, tree.Queue(queue))...))
	require.NoError(k.t, err)
	return r.ID
}

func TestCommitWakesTheQueuesOfEveryKindOfWrite(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	ctx := t.Context()
	wakeups := k.listenForWakeups()
	earlier := func(node *tree.Node) tree.ID {
		id := k.insert(node).ID
		wakeups.flushed()
		return id
	}
	for name, write := range map[string]func(tx *callerTx, queue string){
		"plain":   func(tx *callerTx, queue string) { k.insertWith(tx.Inserter, queue) },
		"delayed": func(tx *callerTx, queue string) { k.insertWith(tx.Inserter, queue, tree.At(time.Now().Add(time.Hour))) },
		"keyed":   func(tx *callerTx, queue string) { k.insertWith(tx.Inserter, queue, tree.Dedup(queue)) },
		"savepoint": func(tx *callerTx, queue string) {
			require.NoError(t, tx.exec("SAVEPOINT s"))
			k.insertWith(tx.Inserter, queue)
			require.NoError(t, tx.exec("RELEASE s"))
		},
		"children": func(tx *callerTx, queue string) {
			_, err := tx.AddChildren(ctx, earlier(tree.New(task{}, tree.Open(time.Hour))), tree.New(task{}, tree.Queue(queue)))
			require.NoError(t, err)
		},
		"seal": func(tx *callerTx, queue string) {
			require.NoError(t, tx.Seal(ctx, earlier(tree.New(task{}, tree.Queue(queue), tree.Open(time.Hour)))))
		},
		"signal": func(tx *callerTx, queue string) {
			root := earlier(tree.New(task{}, tree.Queue(queue)).Add(tree.WaitFor("approval", time.Hour)))
			_, err := tx.SendSignal(ctx, root, engine.Delivery{Name: "approval", Actor: "test"})
			require.NoError(t, err)
		},
	} {
		for i, driver := range callerDrivers() {
			queue := fmt.Sprint(name, i)
			tx := k.beginAs(driver, k.db.URL)
			write(tx, queue)
			require.NotContains(t, wakeups.flushed(), queue, "before the commit")
			tx.commit()
			wakeups.until(queue)
		}
	}
}

func TestEachTransactionWakesAtItsOwnCommit(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	wakeups := k.listenForWakeups()
	txs := map[string]*callerTx{}
	for _, queue := range []string{"slow", "undone", "quick"} {
		txs[queue] = k.beginAs("pgx", k.db.URL)
		k.insertWith(txs[queue].Inserter, queue)
	}
	require.NoError(t, txs["undone"].exec("ROLLBACK"))
	txs["quick"].commit()
	require.Empty(t, wakeups.until("quick"))
	require.Subset(t, []string{"quick"}, wakeups.flushed())
	txs["slow"].commit()
	require.Contains(t, wakeups.flushed(), "slow", "Close sends it before a program exits")
}

func TestPreparedTransactionWakesWhenAnotherSessionCommitsIt(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	if one[string](k, "SHOW max_prepared_transactions") == "0" {
		t.Skip("the server does not allow prepared transactions")
	}
	wakeups := k.listenForWakeups()
	tx := k.beginAs("pgx", k.db.URL)
	k.insertWith(tx.Inserter, "mail")
	require.NoError(t, tx.exec("PREPARE TRANSACTION '"+k.db.Name+"'"))
	early := wakeups.flushed()
	_, err := k.db.Pool.Exec(t.Context(), "COMMIT PREPARED '"+k.db.Name+"'")
	require.NoError(t, err)
	require.Empty(t, early)
	wakeups.until("mail")
}

func TestCommitWakesAfterTheTransactionHeldTheWholePool(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	k := newFixtureIn(t, environment{pool: func(c *pgxpool.Config) { c.MaxConns = 1 }})
	pool := k.Store().Pool()
	wakeups := k.listenForWakeups()
	require.NoError(t, pgx.BeginFunc(t.Context(), pool, func(tx pgx.Tx) error {
		cancelled := pool.Stat().CanceledAcquireCount()
		k.insertWith(k.InTx(tx), "mail")
		k.eventually(func() bool { return pool.Stat().CanceledAcquireCount() > cancelled }, "no check has timed out")
		require.Empty(t, wakeups.flushed())
		return nil
	}))
	wakeups.until("mail")
}

// The worker does not listen and hardly polls, so only its own client can wake it.
func TestCommitBehindPgBouncerWakesListenersAndTheClientsWorkers(t *testing.T) {
	t.Parallel()
	port := testpooler.Start(t, testdb.New(t).URL, "")
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol} {
		k := newFixtureIn(t, environment{pool: viaPgBouncer(port, mode)})
		wakeups := k.listenForWakeups()
		k.onTask(func(context.Context, *engine.Job[task]) (any, error) { return nil, nil })
		k.work(engine.WorkerConfig{PollInterval: time.Hour, PollOnly: true})
		for range 3 { // the worker's first claim may find the first job
			var id tree.ID
			require.NoError(t, pgx.BeginFunc(t.Context(), k.Store().Pool(), func(tx pgx.Tx) error {
				id = k.insertWith(k.InTx(tx), tree.DefaultQueue)
				k.insertWith(k.InTx(tx), "elsewhere")
				return nil
			}))
			wakeups.until("elsewhere")
			k.await(id, tree.Completed)
		}
	}
}
