package migrations

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
)

// declaredVersionSQL selects the version of a schema that was built from a dump without rows, and nothing for any other schema.
// Such a dump keeps the version table's comment, which declares the version. A full restore that has yet to load the rows does
// not count, because it creates the table's index only after them.
//
// It reads the catalog by its indexes, and at most one row of the version table; no locks.
func declaredVersionSQL(schema string) string {
	return `SELECT substring(obj_description(indrelid, 'pg_class') FROM '^Coppice schema version ([0-9]+);')::bigint FROM pg_index
      WHERE indrelid = to_regclass(` + literal(versionTable(schema)) + `) AND indisprimary AND NOT EXISTS (SELECT FROM ` + versionTable(schema) + `)`
}

// recordDeclaredSQL gives such a schema the rows of its version table, so that it can be migrated. It needs the migration lock.
func recordDeclaredSQL(schema string) string {
	return `INSERT INTO ` + versionTable(schema) + ` (version_id, is_applied) SELECT v, true FROM generate_series(0, (
      ` + declaredVersionSQL(schema) + `)) v`
}

// recordDeclared runs recordDeclaredSQL.
func (m *Migrator) recordDeclared(ctx context.Context, db *sql.DB) error {
	if _, err := db.ExecContext(ctx, recordDeclaredSQL(m.schema)); err != nil {
		return fmt.Errorf("record the versions of a schema dump: %w", err)
	}
	return nil
}

// declaredVersion returns the result of declaredVersionSQL, or zero.
func (m *Migrator) declaredVersion(ctx context.Context, db *sql.DB) (version int64, err error) {
	err = db.QueryRowContext(ctx, `SELECT coalesce((`+declaredVersionSQL(m.schema)+`), 0)`).Scan(&version)
	return version, err
}

// literal returns text as an SQL string, whatever standard_conforming_strings is.
func literal(text string) string {
	quoted := "'" + strings.ReplaceAll(text, "'", "''") + "'"
	if strings.Contains(text, `\`) {
		return "E" + strings.ReplaceAll(quoted, `\`, `\\`)
	}
	return quoted
}
