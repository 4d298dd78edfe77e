package deadletter_test

import (
	"database/sql"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestInvalidRestoreWritesNothing(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDeadTree(w, 1)
	many := make([]tree.ID, deadletter.MaxRestoreEntries+1)
	for what, c := range map[string]struct {
		ids []tree.ID
		o   deadletter.RestoreOptions
		by  store.By
	}{
		"entries":   {ids: many, by: storetest.Actor()},
		"delay":     {ids: ids, o: deadletter.RestoreOptions{Delay: -1}, by: storetest.Actor()},
		"spread":    {ids: ids, o: deadletter.RestoreOptions{Spread: tree.MaxDuration + 1}, by: storetest.Actor()},
		"priority":  {ids: ids, o: deadletter.RestoreOptions{Priority: new(tree.MaxPriority + 1)}, by: storetest.Actor()},
		"no actor":  {ids: ids},
		"NUL actor": {ids: ids, by: store.By{Actor: "a\x00b"}},
		"reason":    {ids: ids, by: store.By{Actor: "a", Reason: "\xff"}},
	} {
		_, err := deadletter.Restore(t.Context(), pgdb.Of(k), c.ids, c.o, c.by)
		require.Error(t, err, what)
		require.Equal(t, []tree.State{tree.Dead, tree.Dead}, k.States(ids...))
	}
	got := k.MustRestore(deadletter.RestoreOptions{})
	require.Zero(t, got.Jobs, "an empty list restores nothing")
}

func TestRestoreInCallersTransactionIsAtomic(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	in := storetest.NewInserter(t)
	k := in.Fixture
	w := k.Worker()
	first := k.InsertDeadTree(w, 2)
	// On a Unix socket the TCP settings always read as 0, so only their source shows a change.
	settings := `SELECT string_agg(concat_ws(' ', name, setting, CASE WHEN name LIKE 'tcp%' THEN source END), chr(10) ORDER BY name)
		FROM pg_settings WHERE context = 'user' AND name NOT LIKE '%.%'`
	do := func(tx store.Tx, query func(string) string) {
		was := query(settings)
		got, err := deadletter.RestoreTx(t.Context(), pgdb.Of(in), tx, []tree.ID{first[1]}, deadletter.RestoreOptions{}, storetest.Actor())
		require.NoError(t, err)
		require.Equal(t, 3, got.Jobs)
		require.Equal(t, was, query(settings), "the caller's settings are as before")
		require.Equal(t, tree.Dead, k.MustJob(first[0]).State, "it is invisible before the commit")
		got, err = deadletter.RestoreTx(t.Context(), pgdb.Of(in), tx, []tree.ID{first[1], 999_999}, deadletter.RestoreOptions{}, storetest.Actor())
		require.NoError(t, err)
		require.Len(t, got.Refused, 2)
		require.Zero(t, got.Jobs)
		_, err = deadletter.RestoreTx(t.Context(), pgdb.Of(in), tx, []tree.ID{first[1]}, deadletter.RestoreOptions{Delay: -1}, storetest.Actor())
		require.Error(t, err)
		require.Equal(t, "on", query(`SELECT 'on'::text`), "the transaction is usable")
	}
	undo := func(string) {
		require.Equal(t, []tree.State{tree.Dead, tree.Dead, tree.Dead}, k.States(first...), "all are dead again")
		require.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.audit`))
	}
	require.ErrorIs(t, in.InTx(pgx.TxOptions{}, func(tx pgx.Tx) error {
		do(store.PgxTx(tx), func(text string) (s string) {
			require.NoError(t, tx.QueryRow(t.Context(), text).Scan(&s))
			return s
		})
		return storetest.ErrRollback
	}), storetest.ErrRollback)
	undo("pgx.Tx")
	for _, driver := range []string{"pgx", "postgres"} {
		require.ErrorIs(t, storetest.InSQLTx(t.Context(), in.OpenSQL(driver), func(tx *sql.Tx) error {
			do(store.SQLTx(tx), func(text string) (s string) {
				require.NoError(t, tx.QueryRowContext(t.Context(), text).Scan(&s))
				return s
			})
			return storetest.ErrRollback
		}), storetest.ErrRollback)
		undo(driver)
	}
	in.InEachTx(func(name string, tx store.Tx, _ func(string) error) error {
		ids := k.InsertDeadTree(w, 1)
		got, err := deadletter.RestoreTx(t.Context(), pgdb.Of(in), tx, ids, deadletter.RestoreOptions{Only: true, Delay: time.Hour, Priority: new(3)},
			storetest.Actor())
		require.NoError(t, err, name)
		require.Equal(t, 2, got.Jobs)
		return deadletter.AfterRestore(t.Context(), pgdb.Of(in), got)
	})
	require.Equal(t, 3, k.QueryInt(`SELECT count(*) FROM coppice.jobs WHERE state = 'scheduled' AND priority = 3`))
}

func TestRejectedRestoreLeavesTransactionUsable(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	ids := k.InsertDeadTree(w, 1)
	k.Exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'not this one'; END $$;
		CREATE TRIGGER refuse BEFORE INSERT ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION refuse()`)
	require.NoError(t, pgx.BeginFunc(t.Context(), k.DB.Pool, func(tx pgx.Tx) error {
		_, err := deadletter.RestoreTx(t.Context(), pgdb.Of(k), store.PgxTx(tx), ids, deadletter.RestoreOptions{}, storetest.Actor())
		require.ErrorContains(t, err, "not this one")
		_, err = tx.Exec(t.Context(), `CREATE TABLE usable ()`)
		return err
	}))
	require.Equal(t, []tree.State{tree.Dead, tree.Dead}, k.States(ids...))
	k.Exec(`DROP TRIGGER refuse ON coppice.jobs`)
	k.MustRestore(deadletter.RestoreOptions{}, ids[0])
}

func TestRejectedTreeDoesNotBlockRestore(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	w := k.Worker()
	var ids []tree.ID
	for range 4 {
		ids = append(ids, k.InsertDeadTree(w, 1)[0])
	}
	k.Exec(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		IF new.id = TG_ARGV[0]::bigint THEN RAISE EXCEPTION 'not this one'; END IF; RETURN new; END $$`)
	k.Exec(fmt.Sprintf(`CREATE TRIGGER refuse BEFORE INSERT ON coppice.jobs FOR EACH ROW EXECUTE FUNCTION refuse(%d)`, ids[2]))
	got, err := deadletter.Restore(t.Context(), pgdb.Of(k), ids, deadletter.RestoreOptions{}, storetest.Actor())
	require.ErrorContains(t, err, "not this one")
	require.ErrorContains(t, err, ids[2].String())
	require.Equal(t, [2]int{3, 6}, [2]int{got.Entries, got.Jobs})
	require.Equal(t, []tree.State{tree.Waiting, tree.Waiting, tree.Dead, tree.Waiting}, k.States(ids...))
	k.Exec(`DROP TRIGGER refuse ON coppice.jobs`)
	got, err = deadletter.Restore(t.Context(), pgdb.Of(k), ids, deadletter.RestoreOptions{}, storetest.Actor())
	require.NoError(t, err)
	require.Equal(t, 1, got.Entries, "a rerun finishes")
	require.Len(t, got.Refused, 3)
}
