package pgdb

import (
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
)

func unconnectedStore(t *testing.T) *DB {
	t.Helper()
	pool, err := pgxpool.New(t.Context(), "")
	require.NoError(t, err)
	pool.Close()
	s, err := New(pool, "a")
	require.NoError(t, err)
	return s
}

func TestStatementCacheIsBounded(t *testing.T) {
	t.Parallel()
	s := unconnectedStore(t)
	for i := range 3 * maxCachedStatements {
		require.Equal(t, `"a".t`+strconv.Itoa(i), s.SQL("{s}.t"+strconv.Itoa(i)))
	}
	require.LessOrEqual(t, len(s.statements.expanded), maxCachedStatements)
}

func TestRedactedCopySharesStateButNotStatements(t *testing.T) {
	t.Parallel()
	s := unconnectedStore(t)
	require.Equal(t, "false", s.SQL("{redact}"))
	redacted := s.Redacted()
	require.Equal(t, "true", redacted.SQL("{redact}"))
	require.Equal(t, "false", s.SQL("{redact}"))
	require.Same(t, StateOf[BatchSize](s), StateOf[BatchSize](redacted))
	require.NotSame(t, StateOf[BatchSize](s), StateOf[BatchSize](unconnectedStore(t)))
}
