package storetest

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Timeout bounds every wait in a test. Only a failing test waits that long.
const Timeout = 2 * time.Minute

// Fixture is a store on a database of the test's own.
type Fixture struct {
	*store.Store
	T  testing.TB
	DB *testdb.DB
}

// New returns a fixture. When the test ends, it checks the invariants and searches the server's log for deadlocks.
func New(t testing.TB) *Fixture {
	t.Helper()
	db := testdb.New(t)
	s, err := store.New(db.Pool, db.Schema)
	require.NoError(t, err)
	t.Cleanup(func() {
		testcheck.AssertInvariants(t, s)
		db.AssertNoDeadlocks(t)
	})
	k := &Fixture{Store: s, T: t, DB: db}
	// Operations on dead letters use the session's lock timeout, and on a busy machine a lock holder may be slow to commit.
	// The second statement covers the pool's only connection so far.
	k.Exec(fmt.Sprintf(`ALTER DATABASE %s SET lock_timeout = %d; SET lock_timeout = %[2]d`,
		pgx.Identifier{db.Name}.Sanitize(), Timeout.Milliseconds()))
	return k
}

// NewWithoutAutovacuum returns a fixture whose planner statistics change only when the test runs ANALYZE.
func NewWithoutAutovacuum(t *testing.T) *Fixture {
	t.Helper()
	k := New(t)
	k.DisableAutovacuum()
	return k
}

// NewSparse is NewWithoutAutovacuum with a fill factor of 10, so that a few thousand rows take the pages of tens of thousands.
func NewSparse(t *testing.T) *Fixture {
	t.Helper()
	k := NewWithoutAutovacuum(t)
	k.Exec(`DO $$ DECLARE r regclass; BEGIN
		FOR r IN SELECT oid FROM pg_class WHERE relnamespace = 'coppice'::regnamespace AND relkind = 'r' LOOP
			EXECUTE format('ALTER TABLE %s SET (fillfactor = 10)', r);
		END LOOP;
		FOR r IN SELECT oid FROM pg_class WHERE relnamespace = 'coppice'::regnamespace AND relkind = 'i'
				AND relam = (SELECT oid FROM pg_am WHERE amname = 'btree') LOOP
			EXECUTE format('ALTER INDEX %s SET (fillfactor = 10)', r);
		END LOOP;
	END $$`)
	return k
}

// DisableAutovacuumSQL turns autovacuum off for all tables of the schema {s}.
const DisableAutovacuumSQL = `DO $$ DECLARE r regclass; BEGIN
		FOR r IN SELECT oid FROM pg_class WHERE relnamespace = '{s}'::regnamespace AND relkind = 'r' LOOP
			EXECUTE format('ALTER TABLE %s SET (autovacuum_enabled = false)', r);
		END LOOP;
	END $$;`

// DisableAutovacuum turns autovacuum off for all existing tables.
func (k *Fixture) DisableAutovacuum() {
	k.T.Helper()
	k.Exec(strings.ReplaceAll(DisableAutovacuumSQL, "{s}", "coppice"))
}

// Exec runs statements on the test's database.
func (k *Fixture) Exec(sql string, args ...any) {
	k.T.Helper()
	_, err := k.DB.Pool.Exec(k.T.Context(), sql, args...)
	require.NoError(k.T, err)
}

// QueryInt runs a query that returns one integer.
func (k *Fixture) QueryInt(sql string, args ...any) int {
	k.T.Helper()
	var n int
	require.NoError(k.T, k.DB.Pool.QueryRow(k.T.Context(), sql, args...).Scan(&n))
	return n
}

// QueryText runs a query that returns one string.
func (k *Fixture) QueryText(sql string, args ...any) string {
	k.T.Helper()
	var s string
	require.NoError(k.T, k.DB.Pool.QueryRow(k.T.Context(), sql, args...).Scan(&s))
	return s
}

// QueryIDs runs a query that returns a column of job ids.
func (k *Fixture) QueryIDs(sql string, args ...any) ([]tree.ID, error) {
	rows, err := k.DB.Pool.Query(k.T.Context(), sql, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[tree.ID])
}

// Actor returns the actor and reason with which tests call audited operations.
func Actor() store.By { return store.By{Actor: "me", Reason: "the input was wrong"} }

// ErrorOf discards the first of two results.
func ErrorOf[T any](_ T, err error) error { return err }

// ClearUnexported zeroes the unexported fields of a struct, so that it can be compared with a literal.
func ClearUnexported[T any](p *T) {
	var visible T
	from, to := reflect.ValueOf(p).Elem(), reflect.ValueOf(&visible).Elem()
	for i := range to.NumField() {
		if to.Field(i).CanSet() {
			to.Field(i).Set(from.Field(i))
		}
	}
	*p = visible
}
