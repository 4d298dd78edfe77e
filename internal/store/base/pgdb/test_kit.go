package pgdb

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// TestSchemaSetting is the setting in which the URL of an enginetest.Env names the test's schema, as one of its options.
const TestSchemaSetting = "coppice.test_schema"

// defaultSchema returns the schema of a DB whose caller names none. The code under test usually builds its own client, which
// must not write to the real schema.
func defaultSchema(config *pgx.ConnConfig) string {
	schema := DefaultSchema
	for option := range strings.FieldsSeq(config.RuntimeParams["options"]) {
		if name, ok := strings.CutPrefix(option, "-c"+TestSchemaSetting+"="); ok {
			schema = name
		}
	}
	return schema
}

// Lender calls f with a connection that is in a test's transaction. It undoes f's writes if f fails, and its settings in any case.
type Lender func(ctx context.Context, f func(*pgx.Conn) error) error

// UseTestTx makes a new DB run all its statements in a test's transaction, which it never commits or rolls back. They take
// the time from the statement, because now() does not advance in a transaction.
func UseTestTx(db *DB, lend Lender) {
	pairs := slices.Concat(db.statements.placeholders, []string{"now()", "statement_timestamp()"})
	db.statements = &statementCache{placeholders: pairs, replacer: strings.NewReplacer(pairs...), expanded: map[string]string{}}
	db.lend = lend
}

// InTestTx reports whether [UseTestTx] was called. Such a DB must not be used in the background, because the test uses the
// same connection.
func InTestTx(db *DB) bool { return db.lend != nil }
