package migrations

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

//go:embed schema/*.sql
var schemaFiles embed.FS

// creationSQL returns the statements of the folder schema, which fill an empty schema. They record no version.
func creationSQL(schema string) string {
	var text strings.Builder
	text.WriteString("SET LOCAL check_function_bodies = off;\n") // a function may refer to objects of a later file

	files, _ := schemaFiles.ReadDir("schema") // embedded files can always be read
	for _, file := range files {
		sql, _ := schemaFiles.ReadFile("schema/" + file.Name())
		text.Write(sql)
	}
	// Bodies and literals stay as they are, except the name of a sequence.
	token := regexp.MustCompile(`(?s)(?:[ \t]*--[^\n]*)|nextval\('coppice\.\w+'|'[^']*'|\$\$.*?\$\$|\bcoppice\.`)
	return token.ReplaceAllStringFunc(text.String(), func(found string) string {
		switch {
		case found == "coppice.":
			return quote(schema) + "."
		case strings.HasPrefix(found, "nextval("):
			return strings.Replace(found, "coppice", strings.ReplaceAll(quote(schema), "'", "''"), 1)
		case strings.HasPrefix(strings.TrimSpace(found), "--"):
			return ""
		}
		return found
	})
}

// isEmpty reports whether an error of [Check] means that no migration is applied.
func isEmpty(err error) bool {
	var outdated *OutdatedError
	return errors.As(err, new(*MissingError)) || (errors.As(err, &outdated) && outdated.Have == 0)
}

// install fills an empty schema in one transaction, and returns the migrations that this replaces. It does nothing if
// the caller wants to stop at an earlier version.
func (m *Migrator) install(ctx context.Context, db *sql.DB, last int64) ([]Applied, error) {
	version := Latest()
	if last < version {
		return nil, nil
	}
	start := time.Now()
	if err := m.createObjects(ctx, db, version); err != nil {
		return nil, fmt.Errorf("create the tables: %w", err)
	}
	var done []Applied
	for _, s := range sources(m.files) {
		if s.version <= version {
			done = append(done, Applied{Version: s.version, Name: s.name})
		}
	}
	done[0].Took = time.Since(start)
	return done, nil
}

// createObjects records every version up to the given one, because goose takes any other for a pending one.
// It locks only the version table and what it creates, so it does not wait for the application's transactions.
func (m *Migrator) createObjects(ctx context.Context, db *sql.DB, version int64) error {
	store, err := newVersions(m.schema)
	if err != nil {
		return err
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // After a commit there is nothing to roll back.
	exists, err := store.TableExists(ctx, tx)
	if err == nil && !exists {
		err = store.CreateVersionTable(ctx, tx)
	}
	if err != nil {
		return err
	}
	if _, err := tx.ExecContext(ctx, lockTimeout+creationSQL(m.schema)); err != nil {
		return err
	}
	// Reads the whole version table, which has version 0 if all migrations were reverted.
	//nolint:gosec // the table's name is quoted
	record := `INSERT INTO ` + store.Tablename() + ` (version_id, is_applied) SELECT v, true FROM generate_series(0, $1::bigint) v
		WHERE v NOT IN (SELECT version_id FROM ` + store.Tablename() + ` WHERE is_applied) ORDER BY v`
	if _, err := tx.ExecContext(ctx, record, version); err != nil {
		return err
	}
	return tx.Commit()
}
