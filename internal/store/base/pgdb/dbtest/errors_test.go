package dbtest_test

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
)

func TestIsRefusedMatchesOnlyRowSpecificErrors(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	conn, err := k.Pool().Acquire(t.Context())
	require.NoError(t, err)
	defer conn.Release()
	raise := func(code string) string {
		return `DO $$ BEGIN RAISE EXCEPTION 'no' USING ERRCODE = '` + code + `'; END $$`
	}
	for sql, rejected := range map[string]bool{
		`SELECT 1/0`:                                          true,
		raise("U0001"):                                        true, // a code of a user's own
		raise("insufficient_privilege"):                       true,
		raise("object_not_in_prerequisite_state"):             true,
		`DO $$ BEGIN INSERT INTO archive VALUES (1); END $$`:  true, // as a trigger whose table was renamed
		`INSERT INTO archive VALUES (1)`:                      false,
		raise("serialization_failure"):                        false,
		raise("disk_full"):                                    false,
		raise("lock_not_available"):                           false,
		`SET statement_timeout = '10ms'; SELECT pg_sleep(60)`: false,
		`SET transaction_read_only = on; CREATE TABLE a()`:    false,
	} {
		_, err = conn.Conn().PgConn().Exec(t.Context(), sql).ReadAll()
		require.Error(t, err, sql)
		require.Equal(t, rejected, pgdb.IsRejected(err), "%s: %v", sql, err)
	}
}

func TestIsBrokenMatchesOnlyConnectionErrors(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	conn, err := k.Pool().Acquire(t.Context())
	require.NoError(t, err)
	defer conn.Release()
	for _, sql := range []string{`SELECT 1/0`, `DO $$ BEGIN RAISE EXCEPTION 'no' USING ERRCODE = 'connection_failure'; END $$`} {
		_, err = conn.Conn().PgConn().Exec(t.Context(), sql).ReadAll()
		require.Error(t, err, sql)
		require.False(t, store.IsBroken(err), "%s: %v", sql, err)
	}
	_, err = conn.Exec(t.Context(), `SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)`)
	require.ErrorContains(t, err, "57P01")
	require.True(t, store.IsBroken(err))
	_, err = conn.Exec(t.Context(), `SELECT 1`)
	require.Error(t, err)
	require.True(t, store.IsBroken(err), "it was closed: %v", err)
	_, err = pgx.Connect(t.Context(), "postgres:///none?host=/nonexistent")
	require.Error(t, err)
	require.True(t, store.IsBroken(err), "%v", err)
}

// The server reports parameters in the same field as a trigger's context.
func TestLoggedParametersAreNotMistakenForTrigger(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	conn, err := k.Pool().Acquire(t.Context())
	require.NoError(t, err)
	defer conn.Release()
	for _, sql := range []string{`SET log_parameter_max_length_on_error = -1`, `CREATE SEQUENCE unused`} {
		_, err = conn.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	_, err = conn.Exec(t.Context(), `SELECT currval($1::text::regclass)`, "unused")
	require.ErrorContains(t, err, "55000")
	require.False(t, pgdb.IsRejected(err), "%#v", err)
}

// With transaction_timeout (PostgreSQL 17) the server also closes the connection, but a smaller transaction may succeed.
func TestTransactionTimeoutIsNotConnectionError(t *testing.T) {
	t.Parallel()
	err := fmt.Errorf("settle: %w", &pgconn.PgError{Severity: "FATAL", Code: "25P04"})
	require.True(t, pgdb.IsStatementCancelled(err))
	require.True(t, pgdb.IsServerResponse(err))
	require.False(t, pgdb.IsRejected(err))
}
