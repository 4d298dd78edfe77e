package migrations

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"time"
)

// ErrIrreversible is wrapped by the error that [Migrator.DownTo] returns for any version but zero.
var ErrIrreversible = errors.New("a migration cannot be reverted")

// DownTo uninstalls Coppice, and version must be zero. In one transaction, it drops the tables with all their jobs, the functions
// and the version table. It returns the migrations that had been applied, newest first. The schema stays, with any objects of the
// application. It is not an error if there is nothing to drop. To return to an earlier version, restore a backup.
//
// Errors: a wrapped [ErrIrreversible]; *[NewerError] if the schema is newer than the program, which then does not know all its
// objects; *[TakenError], *[LostError] and *[CoordinatorError], as for Up. Any other error comes from the server, such as
// for a view of the application that depends on a table. Nothing is dropped after any of them.
func (m *Migrator) DownTo(ctx context.Context, version int64) ([]Applied, error) {
	if version != 0 {
		return nil, fmt.Errorf("%w: to return to version %d, restore a backup", ErrIrreversible, version)
	}
	if err := m.Check(ctx); isBadVersionTable(err) {
		return nil, err
	}
	var done []Applied
	err := m.withLock(ctx, func(db *sql.DB) (err error) {
		done, err = retryOnLockFailure(ctx, func() ([]Applied, error) { return m.uninstall(ctx, db) })
		return err
	})
	return done, m.wrap("uninstall", err)
}

// uninstall needs the migration lock.
func (m *Migrator) uninstall(ctx context.Context, db *sql.DB) ([]Applied, error) {
	exists, err := m.hasVersionTable(ctx, db)
	if err != nil || !exists {
		return nil, err
	}
	if err := m.recordDeclared(ctx, db); err != nil {
		return nil, err
	}
	var have int64
	// Scans the version table; no locks.
	err = db.QueryRowContext(ctx, `SELECT coalesce(max(version_id), 0) FROM `+versionTable(m.schema)+` WHERE is_applied`).Scan(&have)
	if err != nil || have == 0 {
		return nil, err
	}
	if want := latest(m.files); have > want {
		return nil, &NewerError{Schema: m.schema, Have: have, Want: want}
	}
	drop, err := dropSQL(m.files, m.schema, have)
	if err != nil {
		return nil, err
	}
	start := time.Now()
	// The statements of one query share a transaction.
	if _, err := db.ExecContext(ctx, lockTimeout+drop); err != nil {
		return nil, err
	}
	var done []Applied
	for _, s := range slices.Backward(sources(m.files)) {
		if s.version <= have {
			done = append(done, Applied{Version: s.version, Name: s.name})
		}
	}
	done[0].Took = time.Since(start)
	return done, nil
}

// dropSQL returns the statements that drop what the migrations up to a version have created. They do not cascade, so they fail if
// an object of the application depends on one. The schema stays, because it may be shared, or the role may be unable to create it again.
func dropSQL(files fs.FS, schema string, version int64) (string, error) {
	// A function whose signature has a table's row type goes before the tables, whose triggers and indexes use the others.
	const ofRows = "FUNCTION of rows"
	names := map[string][]string{"TABLE": {versionTable(schema)}}
	creates := regexp.MustCompile(`(?m)^CREATE (?:OR REPLACE )?(TABLE|FUNCTION|DOMAIN|SEQUENCE) ` + objectPattern(schema) + `(\((?s:.*?)\bLANGUAGE\b)?`)
	for _, s := range sources(files) {
		if s.version > version {
			break
		}
		parsed, err := s.script(schema)
		if err != nil {
			return "", err
		}
		for _, match := range creates.FindAllStringSubmatch(parsed.up, -1) {
			kind, name, signature := match[1], match[2], match[3]
			if strings.Contains(signature, quote(schema)+".") {
				kind = ofRows
			}
			if !slices.Contains(names[kind], name) {
				names[kind] = append(names[kind], name)
			}
		}
	}
	var drop strings.Builder
	for _, kind := range []string{ofRows, "TABLE", "FUNCTION", "DOMAIN", "SEQUENCE"} {
		if len(names[kind]) > 0 {
			keyword, _, _ := strings.Cut(kind, " ")
			drop.WriteString("  DROP " + keyword + " IF EXISTS\n    " + strings.Join(names[kind], ",\n    ") + ";\n")
		}
	}
	return drop.String(), nil
}
