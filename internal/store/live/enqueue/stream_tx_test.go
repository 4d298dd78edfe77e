package enqueue_test

import (
	"context"
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestChildrenAndSealCommitWithCallersTransaction(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	w := in.Worker()
	want := map[tree.ID]int{}
	for _, size := range []int{3, 450} { // by arrays, and by COPY where the driver can
		in.InEachTx(func(name string, tx store.Tx, exec func(string) error) error {
			id := in.Fixture.MustInsert(storetest.OpenParent())[0]
			keyed := in.MustFanOut(tree.New(storetest.Task{}, tree.Key("a")),
				tree.New(storetest.Task{}, tree.Key("b"), tree.Dedup(fmt.Sprint(name, size))))
			for range 2 { // the second call finds them
				_, err := enqueue.AddChildrenTx(t.Context(), pgdb.Of(in), tx, id, keyed)
				require.NoError(t, err, name)
			}
			got, err := enqueue.AddChildrenTx(t.Context(), pgdb.Of(in), tx, id, in.MustFanOut(storetest.Tasks(size)...))
			require.NoError(t, err, name)
			require.Len(t, got.IDs, size)
			require.Equal(t, &enqueue.AddResult{Made: size, Woken: []string{tree.DefaultQueue}, IDs: got.IDs}, got)
			woken, err := enqueue.SealTx(t.Context(), pgdb.Of(in), tx, id)
			require.NoError(t, err, name)
			require.Empty(t, woken, "it has children")
			require.Zero(t, in.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE parent_id = $1`, id),
				"they are invisible before the commit")
			require.False(t, in.MustJob(id).Sealed)
			want[id] = size + 2
			// The planner settings of the key lookups must not leak into the caller's transaction.
			return exec(`DO $$ BEGIN IF current_setting('enable_seqscan') <> 'on' THEN RAISE 'a plan is forced'; END IF; END $$`)
		})
	}
	require.Len(t, want, 6)
	for id, n := range want {
		require.Equal(t, n, in.QueryInt(`SELECT pending FROM coppice.jobs WHERE id = $1 AND sealed`, id))
	}
	require.Len(t, in.MustClaim(w, tree.DefaultQueue, 5), 5)
}

func TestRollbackUndoesChildrenAndSeal(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	id := in.Fixture.MustInsert(storetest.OpenParent())[0]
	add := func(tx store.Tx) {
		t.Helper()
		for _, plan := range []*tree.Plan{
			in.MustFanOut(storetest.Tasks(3)...), in.MustFanOut(storetest.Tasks(450)...),
			in.MustFanOut(tree.New(storetest.Task{}, tree.Key("a"), tree.Dedup("d"))),
		} {
			_, err := enqueue.AddChildrenTx(t.Context(), pgdb.Of(in), tx, id, plan)
			require.NoError(t, err)
		}
		_, err := enqueue.SealTx(t.Context(), pgdb.Of(in), tx, id)
		require.NoError(t, err)
	}
	require.ErrorIs(t, in.InTx(pgx.TxOptions{}, func(tx pgx.Tx) error {
		add(store.PgxTx(tx))
		return storetest.ErrRollback
	}), storetest.ErrRollback)
	for _, driver := range []string{"pgx", "postgres"} {
		require.ErrorIs(t, storetest.InSQLTx(t.Context(), in.OpenSQL(driver), func(tx *sql.Tx) error {
			add(store.SQLTx(tx))
			return storetest.ErrRollback
		}), storetest.ErrRollback)
	}
	require.Equal(t, 1, in.JobCount())
	row := in.MustJob(id)
	require.False(t, row.Sealed)
	require.Zero(t, row.Pending)
}

func TestRefusedChildOrSealLeavesTransactionUsable(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	in.Exec(`CREATE TABLE orders (name text)`)
	w := in.Worker()
	ids := in.Fixture.MustInsert(storetest.OpenParent(), storetest.OpenParent(), storetest.OpenParent(),
		tree.New(storetest.Task{}, tree.Priority(-1), tree.Dedup("held")), tree.New(storetest.Task{}, tree.Priority(-2)))
	_, err := enqueue.Seal(t.Context(), pgdb.Of(in), ids[0])
	require.NoError(t, err)
	in.MustAddChildren(ids[1], tree.New(storetest.Task{}, tree.Priority(-3), tree.Key("dead")))
	claims := in.MustClaim(w, tree.DefaultQueue, 2)
	in.MustSettle(w, storetest.Dead(&claims[0]), storetest.Completed(&claims[1]))
	require.Equal(t, ids[4], claims[1].ID)
	in.InEachTx(func(name string, tx store.Tx, exec func(string) error) error {
		refused := func(parent tree.ID, want any, nodes ...*tree.Node) {
			t.Helper()
			_, err := enqueue.AddChildrenTx(t.Context(), pgdb.Of(in), tx, parent, in.MustFanOut(nodes...))
			require.ErrorAs(t, err, want, name)
		}
		var notOpen *storetype.NotOpenError
		for _, nodes := range [][]*tree.Node{storetest.Tasks(1), storetest.Tasks(450), {tree.New(storetest.Task{}, tree.Key("k"))}} {
			refused(ids[0], &notOpen, nodes...)
			require.Equal(t, storetype.NotOpenError{ID: ids[0], State: tree.Ready, Sealed: true}, *notOpen)
			refused(ids[4], &notOpen, nodes...)
			require.Equal(t, storetype.NotOpenError{ID: ids[4], State: tree.Completed}, *notOpen)
			refused(1_000_000, &notOpen, nodes...)
			require.Equal(t, storetype.NotOpenError{ID: 1_000_000}, *notOpen)
		}
		var deadChild *storetype.DeadChildError
		refused(ids[1], &deadChild, tree.New(storetest.Task{}, tree.Key("dead")), tree.New(storetest.Task{}))
		var held *storetype.DuplicateError
		refused(ids[2], &held, tree.New(storetest.Task{}), tree.New(storetest.Task{}, tree.Dedup("held")))
		_, err := enqueue.SealTx(t.Context(), pgdb.Of(in), tx, 1_000_000)
		require.ErrorAs(t, err, &notOpen, name)
		for _, id := range []tree.ID{ids[0], ids[4]} {
			_, err = enqueue.SealTx(t.Context(), pgdb.Of(in), tx, id)
			require.NoError(t, err, "it is already sealed or finished")
		}
		_, err = enqueue.AddChildrenTx(t.Context(), pgdb.Of(in), tx, ids[2], in.MustFanOut(storetest.Tree()))
		require.NoError(t, err, name)
		return exec(`INSERT INTO orders VALUES ('after')`)
	})
	require.Equal(t, 3, in.QueryInt(`SELECT count(*) FROM orders`))
	require.Equal(t, 3, in.MustJob(ids[2]).Pending)
	require.Zero(t, in.MustJob(ids[1]).Pending)
}

func TestChildSettleWaitsForTransactionAddingSiblings(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	in.WatchReadiness()
	w := in.Worker()
	id := in.Fixture.MustInsert(storetest.OpenParent())[0]
	in.MustAddChildren(id, storetest.Tree())
	claims := in.MustClaim(w, tree.DefaultQueue, 1)
	settled := make(chan error, 1)
	require.NoError(t, in.InTx(pgx.TxOptions{}, func(tx pgx.Tx) error {
		_, err := enqueue.AddChildrenTx(t.Context(), pgdb.Of(in), store.PgxTx(tx), id, in.MustFanOut(storetest.Tree()))
		require.NoError(t, err)
		go func() {
			_, err := in.Settle(context.WithoutCancel(t.Context()), w, []settle.Outcome{storetest.Completed(&claims[0])})
			settled <- err
		}()
		in.WaitBlocked(1)
		woken, err := enqueue.SealTx(t.Context(), pgdb.Of(in), store.PgxTx(tx), id)
		require.Empty(t, woken)
		return err
	}))
	require.NoError(t, <-settled)
	in.RequireState(tree.Waiting, id)
	claims = in.MustClaim(w, tree.DefaultQueue, 2)
	require.Len(t, claims, 1)
	in.MustSettle(w, storetest.Completed(&claims[0]))
	in.RequireState(tree.Ready, id)
	in.RequireReadiedOnce(1)
}

func TestJobInsertedFilledAndSealedInOneTransactionRuns(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	w := in.Worker()
	var ids [2]tree.ID
	require.NoError(t, in.InTx(pgx.TxOptions{}, func(tx pgx.Tx) error {
		on := store.PgxTx(tx)
		rows, err := in.InsertTx(t.Context(), on,
			storetest.PlanOf(t, storetest.OpenParent(), tree.New(storetest.Task{}, tree.Open(time.Hour))))
		require.NoError(t, err)
		ids = [2]tree.ID{rows[0].ID, rows[1].ID}
		_, err = enqueue.AddChildrenTx(t.Context(), pgdb.Of(in), on, ids[0], in.MustFanOut(storetest.Tree(), tree.New(storetest.Task{}, tree.Key("k"))))
		require.NoError(t, err)
		_, err = enqueue.SealTx(t.Context(), pgdb.Of(in), on, ids[0])
		require.NoError(t, err)
		woken, err := enqueue.SealTx(t.Context(), pgdb.Of(in), on, ids[1])
		require.Equal(t, []string{tree.DefaultQueue}, woken, "it has nothing to wait for")
		return err
	}))
	in.RequireState(tree.Ready, ids[1])
	claims := in.MustClaim(w, tree.DefaultQueue, 10)
	require.Len(t, claims, 3)
}

// The parent is not open, which is checked in a nested savepoint.
func TestRefusedChildLeavesNoLock(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	parent := in.Fixture.MustInsert(tree.New(storetest.Task{}))[0]
	in.InEachTx(func(name string, tx store.Tx, _ func(string) error) error {
		_, err := enqueue.AddChildrenTx(t.Context(), pgdb.Of(in), tx, parent, in.MustFanOut(tree.New(storetest.Task{}, tree.Key("a"))))
		var notOpen *storetype.NotOpenError
		require.ErrorAs(t, err, &notOpen, name)
		_, err = in.DB.Pool.Exec(t.Context(), `SELECT FROM coppice.jobs WHERE id = $1 FOR UPDATE NOWAIT`, int64(parent))
		require.NoError(t, err, name)
		return nil
	})
}
