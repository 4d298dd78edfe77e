package enqueue_test

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func TestRollbackUndoesInsert(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	in := storetest.NewInserter(t)
	for _, n := range []int{1, 5_001} {
		p := storetest.PlanOf(t, sampleNodes(n, n == 1)...)
		err := in.InTx(pgx.TxOptions{}, func(tx pgx.Tx) error {
			out, err := in.InsertTx(t.Context(), store.PgxTx(tx), p)
			require.NoError(t, err)
			require.Len(t, out, n)
			require.Zero(t, in.JobCount(), "it is invisible before the commit")
			return storetest.ErrRollback
		})
		require.ErrorIs(t, err, storetest.ErrRollback)
		for _, driver := range []string{"pgx", "postgres"} {
			err := storetest.InSQLTx(t.Context(), in.OpenSQL(driver), func(tx *sql.Tx) error {
				_, err := in.InsertTx(t.Context(), store.SQLTx(tx), p)
				require.NoError(t, err)
				return storetest.ErrRollback
			})
			require.ErrorIs(t, err, storetest.ErrRollback)
		}
		require.Zero(t, in.JobCount())
	}
}

func TestRefusedTreeLeavesTransactionUsable(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	in.Exec(`CREATE TABLE orders (name text)`)
	holder := in.MustInsert(tree.New(storetest.Item{}, tree.Dedup("held")))[0].ID
	in.InEachTx(func(name string, tx store.Tx, exec func(string) error) error {
		if err := exec(`INSERT INTO orders VALUES ('before')`); err != nil {
			return err
		}
		p := storetest.PlanOf(t, tree.New(storetest.Item{}),
			tree.New(storetest.Item{}).Add(tree.New(storetest.Item{}), tree.New(storetest.Item{}, tree.Dedup("held"))))
		out, err := in.InsertTx(t.Context(), tx, p)
		require.Equal(t, &storetype.DuplicateError{Path: "root[1]/1", Key: "held", ID: holder}, err, name)
		require.Nil(t, out)
		out, err = in.InsertTx(t.Context(), tx, storetest.PlanOf(t, tree.New(storetest.Item{Name: "after"}, tree.Dedup(name))))
		require.NoError(t, err, name)
		require.Len(t, out, 1)
		return exec(`INSERT INTO orders VALUES ('after')`)
	})
	var orders int
	require.NoError(t, in.DB.Pool.QueryRow(t.Context(), `SELECT count(*) FROM orders`).Scan(&orders))
	require.Equal(t, 6, orders)
	require.Equal(t, 1+3, in.JobCount(), "the holder, and one job of each transaction")
}

// A later statement fails in plans that take several.
func TestPartlyFailedInsertLeavesNothingToCommit(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	in := storetest.NewInserter(t)
	in.Exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF NEW.queue = 'refused' THEN RAISE EXCEPTION 'disk is full' USING ERRCODE = 'disk_full'; END IF; RETURN NEW; END $$;
		CREATE TRIGGER refuse BEFORE INSERT ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION refuse()`)
	root := tree.New(storetest.Item{})
	for range 6_000 {
		root.Add(tree.New(storetest.Item{}))
	}
	plans := map[string]*tree.Plan{
		"chunks": storetest.PlanOf(t, root.Add(tree.New(storetest.Item{}, tree.Queue("refused")))),
		"keyed": storetest.PlanOf(t, tree.New(storetest.Item{}, tree.Dedup("a")),
			tree.New(storetest.Item{}, tree.Queue("refused"), tree.Dedup("b"))),
	}
	for kind, p := range plans {
		in.InEachTx(func(name string, tx store.Tx, _ func(string) error) error {
			_, err := in.InsertTx(t.Context(), tx, p)
			require.ErrorContains(t, err, "disk is full", "%s by %s", kind, name)
			var state interface{ SQLState() string }
			require.ErrorAs(t, err, &state, "the driver's error is in the chain")
			require.Equal(t, "53100", state.SQLState())
			return nil // and commits
		})
	}
	for kind, p := range plans {
		_, err := in.Insert(t.Context(), p)
		require.ErrorContains(t, err, "insert jobs: ", kind)
		var pg *pgconn.PgError
		require.ErrorAs(t, err, &pg)
		require.Equal(t, "53100", pg.Code)
	}
	_, err := in.Insert(t.Context(), storetest.PlanOf(t, tree.New(storetest.Item{}), tree.New(storetest.Item{}, tree.Queue("refused"))))
	require.ErrorContains(t, err, "disk is full")
	require.Zero(t, in.JobCount())
	require.Zero(t, in.DB.Pool.Stat().AcquiredConns())
}

// cancellingTx is a transaction that cancels the context before its n-th statement. That statement is not sent, and the
// transaction stays open.
type cancellingTx struct {
	pgx.Tx
	left   *int
	cancel context.CancelFunc
}

func (s cancellingTx) Begin(ctx context.Context) (pgx.Tx, error) {
	tx, err := s.Tx.Begin(ctx)
	return cancellingTx{tx, s.left, s.cancel}, err
}

func (s cancellingTx) Query(ctx context.Context, text string, args ...any) (pgx.Rows, error) {
	if *s.left--; *s.left < 0 {
		s.cancel()
	}
	return s.Tx.Query(ctx, text, args...)
}

func TestCancelBetweenStatementsLeavesNothingToCommit(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	in.MustInsert(tree.New(storetest.Item{}, tree.Dedup("held")))
	root := tree.New(storetest.Item{})
	for range 12_000 {
		root.Add(tree.New(storetest.Item{}))
	}
	for kind, p := range map[string]*tree.Plan{
		"chunks": storetest.PlanOf(t, root),
		"keyed": storetest.PlanOf(t, tree.New(storetest.Item{}).Add(
			tree.New(storetest.Item{}), tree.New(storetest.Item{}, tree.Dedup("held")))),
	} {
		for n := range 3 {
			err := in.InTx(pgx.TxOptions{}, func(tx pgx.Tx) error {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				left := n
				_, err := in.InsertTx(ctx, store.PgxTx(cancellingTx{tx, &left, cancel}), p)
				require.ErrorIs(t, err, context.Canceled, "%s, statement %d", kind, n)
				_, err = tx.Exec(t.Context(), `SELECT 1`)
				return err // the transaction is usable, and commits
			})
			require.NoError(t, err)
			require.Equal(t, 1, in.JobCount(), "%s, statement %d", kind, n)
		}
	}
}

func TestCancelledInsertLeaksNoConnectionOrRow(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	for _, p := range []*tree.Plan{
		storetest.PlanOf(t, tree.New(storetest.Item{}, tree.Dedup("one"))),
		storetest.PlanOf(t, sampleNodes(300, false)...), storetest.PlanOf(t, sampleNodes(500, false)...), storetest.PlanOf(t,
			sampleNodes(500, true)...),
	} {
		release := in.LockJobs()
		ctx, cancel := context.WithCancel(t.Context())
		failed := make(chan error, 1)
		go func() {
			_, err := in.Insert(ctx, p)
			failed <- err
		}()
		in.WaitBlocked(1)
		cancel()
		require.ErrorIs(t, <-failed, context.Canceled)
		release()
		require.Zero(t, in.JobCount())
		// The pool closes a broken connection in the background.
		require.Eventually(t, func() bool { return in.DB.Pool.Stat().AcquiredConns() == 0 }, storetest.Timeout, time.Millisecond)
		_, err := in.Insert(ctx, p)
		require.ErrorIs(t, err, context.Canceled)
	}
}

func TestDurationsCountFromInsertNotTransactionStart(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	id := in.Fixture.MustInsert(storetest.OpenParent())[0]
	durations := []tree.Option{tree.Delay(time.Minute), tree.Deadline(2 * time.Minute), tree.MaxAge(2 * time.Minute)}
	nodes := make([]*tree.Node, 450)
	for i := range nodes {
		nodes[i] = tree.New(storetest.Task{}, durations...)
	}
	replacing := storetest.PlanOf(t, tree.New(storetest.Task{}, append(durations, tree.Dedup("k"), tree.OnDuplicate(tree.Replace))...))
	_, err := in.Insert(t.Context(), replacing)
	require.NoError(t, err)
	in.InEachTx(func(name string, tx store.Tx, exec func(string) error) error {
		require.NoError(t, exec(`SELECT pg_sleep(0.1)`))
		_, err := in.InsertTx(t.Context(), tx,
			storetest.PlanOf(t, tree.New(storetest.Task{}, append(durations, tree.Open(time.Minute))...)))
		require.NoError(t, err, name)
		_, err = in.InsertTx(t.Context(), tx, replacing)
		require.NoError(t, err, name)
		_, err = enqueue.AddChildrenTx(t.Context(), pgdb.Of(in), tx, id, in.MustFanOut(nodes...))
		require.NoError(t, err, name)
		return exec(`DO $$ BEGIN IF (SELECT count(*) <> 452
				OR min(least(run_at, deadline_at - interval '1 minute', seal_by,
				coalesce(age_from, created_at) + interval '1 minute')) < now() + interval '60.1 seconds'
			FROM coppice.jobs WHERE xmin::text::bigint >= pg_current_xact_id()::text::bigint AND deadline_at IS NOT NULL)
			THEN RAISE 'a span began with the transaction'; END IF; END $$`)
	})
}

func TestDurationsCountFromRestoreNotTransactionStart(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	in := storetest.NewInserter(t)
	w := in.Worker()
	in.InEachTx(func(name string, tx store.Tx, exec func(string) error) error {
		ids := in.Fixture.MustInsert(tree.New(storetest.Task{}, tree.MaxAge(time.Minute)),
			tree.New(storetest.Task{}, tree.Open(time.Minute)))
		in.Kill(w, tree.DefaultQueue, 1)
		_, err := in.DeadLetter(t.Context(), ids[1], store.ScopeJob, storetest.Actor(), nil)
		require.NoError(t, err)
		require.NoError(t, exec(`SELECT pg_sleep(0.1)`))
		_, err = deadletter.RestoreTx(t.Context(), pgdb.Of(in), tx, ids, deadletter.RestoreOptions{Delay: time.Minute}, storetest.Actor())
		require.NoError(t, err, name)
		return exec(`DO $$ BEGIN IF (SELECT count(*) <> 2 OR min(least(CASE WHEN state = 'scheduled' THEN run_at END,
			age_from + interval '1 minute', seal_by))
				< now() + interval '60.1 seconds' FROM coppice.jobs WHERE id IN (` + ids[0].String() + `, ` + ids[1].String() + `))
			THEN RAISE 'a span began with the transaction'; END IF; END $$`)
	})
}
