package engine_test

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/lib/pq"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// writeMeter dials connections and records the largest write to any of them. The drivers write a message in one call.
type writeMeter struct{ largest atomic.Int64 }

type meteredConn struct {
	net.Conn
	meter *writeMeter
}

func (c meteredConn) Write(p []byte) (int, error) {
	for old := c.meter.largest.Load(); int64(len(p)) > old && !c.meter.largest.CompareAndSwap(old, int64(len(p))); {
		old = c.meter.largest.Load()
	}
	return c.Conn.Write(p)
}

func (m *writeMeter) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return meteredConn{conn, m}, nil
}

// Dial and DialTimeout complete pq.Dialer. The driver calls DialContext instead.
func (m *writeMeter) Dial(network, address string) (net.Conn, error) {
	return m.DialContext(context.Background(), network, address)
}

func (m *writeMeter) DialTimeout(network, address string, _ time.Duration) (net.Conn, error) {
	return m.Dial(network, address)
}

// callerTx is an application's open transaction.
type callerTx struct {
	engine.Inserter
	letters dlq.Tx
	meter   *writeMeter
	exec    func(sql string) error
	text    func(sql string) string
	commit  func()
}

func callerDrivers() []string { return []string{"pgx", "pgx through database/sql", "lib/pq"} }

// beginAs opens a transaction with one of callerDrivers. It is rolled back when the test ends, unless committed.
func (k *fixture) beginAs(driver, url string) *callerTx {
	k.t.Helper()
	t, ctx := k.t, context.Background()
	meter, letters := &writeMeter{}, dlq.New(k.Store())
	config, err := pgxpool.ParseConfig(url)
	require.NoError(t, err)
	config.ConnConfig.DialFunc = meter.DialContext
	if driver == "pgx" {
		conn, err := pgx.ConnectConfig(ctx, config.ConnConfig)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, conn.Close(ctx)) })
		tx, err := conn.Begin(ctx)
		require.NoError(t, err)
		return &callerTx{
			Inserter: k.InTx(tx), letters: letters.InTx(tx), meter: meter,
			exec:   func(sql string) error { _, err := tx.Exec(ctx, sql); return err },
			text:   func(sql string) (s string) { require.NoError(t, tx.QueryRow(ctx, sql).Scan(&s)); return s },
			commit: func() { require.NoError(t, tx.Commit(ctx)) },
		}
	}
	connector := stdlib.GetConnector(*config.ConnConfig)
	if driver == "lib/pq" {
		c, err := pq.NewConnector(url)
		require.NoError(t, err)
		c.Dialer(meter)
		connector = c
	}
	db := sql.OpenDB(connector)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	tx, err := db.BeginTx(ctx, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = tx.Rollback() })
	return &callerTx{
		Inserter: k.InSQLTx(tx), letters: letters.InSQLTx(tx), meter: meter,
		exec:   func(sql string) error { _, err := tx.ExecContext(ctx, sql); return err },
		text:   func(sql string) (s string) { require.NoError(t, tx.QueryRowContext(ctx, sql).Scan(&s)); return s },
		commit: func() { require.NoError(t, tx.Commit()) },
	}
}

// forEachDriver runs f in parallel subtests, each on a database of its own.
func forEachDriver(t *testing.T, f func(t *testing.T, k *fixture, driver string)) {
	t.Helper()
	for _, driver := range callerDrivers() {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			f(t, newFixture(t), driver)
		})
	}
}

func TestCallsInTheCallersTransactionLeaveNoLocksOrSettings(t *testing.T) {
	t.Parallel()
	forEachDriver(t, func(t *testing.T, k *fixture, driver string) {
		t.Helper()
		ctx, by := t.Context(), engine.By{Actor: "test"}
		k.insert(tree.New(task{}, tree.Dedup("held")))
		open, sealed := k.insert(tree.New(roll{}, tree.Open(0))).ID, k.insert(tree.New(task{})).ID
		tx := k.beginAs(driver, k.db.URL)
		require.NoError(t, tx.exec(`SET LOCAL enable_mergejoin = off`))
		const settings = `SELECT string_agg(name || '=' || setting, ' ' ORDER BY name) FROM pg_settings WHERE name NOT LIKE 'plpgsql.%'`
		before := tx.text(settings)

		for n := range 3 {
			var duplicate *engine.DuplicateError
			_, err := tx.Insert(ctx, tree.New(roll{}).Add(tree.New(task{}, tree.Dedup("held"))))
			require.ErrorAs(t, err, &duplicate)
			_, err = tx.AddChildren(ctx, open, tree.New(task{}), tree.New(task{}, tree.Dedup("held")))
			require.ErrorAs(t, err, &duplicate)
			var notOpen *engine.NotOpenError
			_, err = tx.AddChildren(ctx, sealed, tree.New(task{}, tree.Key("a")))
			require.ErrorAs(t, err, &notOpen)
			require.ErrorIs(t, tx.letters.Edit(ctx, by, sealed, dlq.Edit{Priority: new(1)}), dlq.ErrNotFound)

			_, err = tx.InsertMany(ctx,
				tree.New(roll{}).Add(tree.New(task{}, tree.Dedup("held"), tree.OnDuplicate(tree.Skip))),
				tree.New(task{n}, tree.Dedup("replaced"), tree.OnDuplicate(tree.Replace)))
			require.NoError(t, err)
			_, err = tx.AddChildren(ctx, open, tree.New(task{}, tree.Key(fmt.Sprint(n))))
			require.NoError(t, err)
			dead := k.insert(tree.New(task{})).ID
			_, err = k.DeadLetter(ctx, dead, engine.ScopeJob, by)
			require.NoError(t, err)
			require.NoError(t, tx.letters.Edit(ctx, by, dead, dlq.Edit{Priority: new(1)}))
			_, err = tx.letters.Retry(ctx, by, dlq.Options{}, dead)
			require.NoError(t, err)
		}
		require.NoError(t, tx.Seal(ctx, open))

		require.Equal(t, "transactionid virtualxid", tx.text(`SELECT string_agg(locktype, ' ' ORDER BY locktype) FROM pg_locks
			WHERE pid = pg_backend_pid() AND locktype <> 'relation'`))
		require.Equal(t, before, tx.text(settings))
		require.Equal(t, "0", tx.text(`SELECT pg_my_temp_schema()::text`))
		tx.commit()
		require.Equal(t, 3, one[int](k, `SELECT pending FROM coppice.jobs WHERE id = $1`, int64(open)))
	})
}

func TestErrorsAreClassifiedAlikeForEveryDriver(t *testing.T) {
	t.Parallel()
	classes := map[string]func(error) bool{
		"retryable": store.IsRetryable, "rejected": pgdb.IsRejected, "forbidden": pgdb.IsForbidden, "read-only": pgdb.IsReadOnly,
		"cancelled": pgdb.IsStatementCancelled, "unencodable": pgdb.IsUnencodable, "locked": store.IsLockedOut,
		"broken": store.IsBroken, "response": pgdb.IsServerResponse,
	}
	classify := func(err error) (names []string) {
		for name, is := range classes {
			if is(err) {
				names = append(names, name)
			}
		}
		return names
	}
	raise := func(options string) string {
		return `DO $$ BEGIN RAISE EXCEPTION 'no' USING ERRCODE = ` + options + `; END $$`
	}
	forEachDriver(t, func(t *testing.T, k *fixture, driver string) {
		t.Helper()
		ctx := t.Context()
		tx := k.beginAs(driver, k.db.URL)
		require.NoError(t, tx.exec(`SAVEPOINT start`))
		for sql, want := range map[string][]string{
			raise(`'40001'`):                         {"retryable", "response"},
			raise(`'23514'`):                         {"retryable", "rejected", "response"},
			raise(`'23514', CONSTRAINT = 'a_check'`): {"rejected", "response"},
			raise(`'42P01'`):                         {"forbidden", "rejected", "response"}, // as from a trigger
			`SELECT FROM nothing`:                    {"forbidden"},
			raise(`'25006'`):                         {"forbidden", "read-only"},
			raise(`'57014'`):                         {"cancelled", "response"},
			raise(`'22P05'`):                         {"unencodable", "rejected", "response"},
			raise(`'55P03'`):                         {"locked", "response"},
		} {
			require.ElementsMatch(t, want, classify(tx.exec(sql)), sql)
			require.NoError(t, tx.exec(`ROLLBACK TO start`))
		}

		other := k.beginAs("pgx", k.db.URL)
		_, err := other.Insert(ctx, tree.New(task{}, tree.Dedup("taken")))
		require.NoError(t, err)
		require.NoError(t, tx.exec(`SET LOCAL lock_timeout = '1ms'`))
		_, err = tx.Insert(ctx, tree.New(task{}, tree.Dedup("taken")))
		require.ElementsMatch(t, []string{"locked", "response"}, classify(err), "%v", err)
		if driver == "lib/pq" {
			require.ErrorAs(t, err, new(*pq.Error))
		}
		other.commit()

		require.NoError(t, tx.exec(`SET LOCAL lock_timeout = 0; ALTER SCHEMA coppice RENAME TO elsewhere; SAVEPOINT renamed`))
		for name, call := range map[string]func() error{
			"insert":       func() error { _, err := tx.Insert(ctx, tree.New(task{})); return err },
			"add children": func() error { _, err := tx.AddChildren(ctx, 1, tree.New(task{})); return err },
			"seal":         func() error { return tx.Seal(ctx, 1) },
		} {
			require.ErrorAs(t, call(), new(*migrations.MissingError), name)
			require.NoError(t, tx.exec(`ROLLBACK TO renamed`))
		}

		require.Equal(t, []string{"broken"}, classify(tx.exec(`SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)`)))
	})
}
