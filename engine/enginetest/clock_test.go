package enginetest

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

func TestEveryTimeColumnIsClassified(t *testing.T) {
	t.Parallel()
	env := New(t, nil, Config{})
	rows, _ := env.Pool().Query(t.Context(), `SELECT c.relname || '.' || a.attname
		FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
		WHERE c.relnamespace = $1::text::regnamespace AND c.relkind IN ('r', 'p') AND NOT c.relispartition
			AND format_type(a.atttypid, NULL) ~ '^(time|date|ts(tz)?(multi)?range)'`, env.Schema())
	columns, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	var classified []string
	for _, tables := range []map[string][]string{movedColumns(), fixedColumns()} {
		for table, names := range tables {
			for _, name := range names {
				classified = append(classified, table+"."+name)
			}
		}
	}
	require.ElementsMatch(t, columns, classified, "list each column that holds a time in movedColumns or fixedColumns, in clock.go")
}
