package migrations

import (
	"context"
	"database/sql"
	_ "embed"
	"errors"
	"fmt"
	"time"
)

// baseline creates what the migrations up to its version would, without their intermediate definitions and concurrent index
// builds. baseline_test.go generates it.
//
//go:embed baseline/schema.sql
var baseline string

// baselineHeader is the first line of baseline.
const baselineHeader = "-- Coppice schema version %d, generated from the migrations by make generate. DO NOT EDIT.\n"

// isEmpty reports whether an error of [Check] means that no migration is applied.
func isEmpty(err error) bool {
	var outdated *OutdatedError
	return errors.As(err, new(*MissingError)) || (errors.As(err, &outdated) && outdated.Have == 0)
}

// installBaseline fills an empty schema in one transaction, and returns the migrations that this replaces. It does nothing if
// the caller wants to stop at a version before the baseline's.
func (m *Migrator) installBaseline(ctx context.Context, db *sql.DB, last int64) ([]Applied, error) {
	var version int64
	if _, err := fmt.Sscanf(baseline, baselineHeader, &version); err != nil {
		return nil, fmt.Errorf("read the baseline's version: %w", err)
	}
	if last < version {
		return nil, nil
	}
	start := time.Now()
	if err := m.runBaseline(ctx, db, version); err != nil {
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

// runBaseline records every version up to the baseline's, because goose takes any other for a pending one.
// It locks only the version table and what it creates, so it does not wait for the application's transactions.
func (m *Migrator) runBaseline(ctx context.Context, db *sql.DB, version int64) error {
	parsed, err := parse(baseline, m.schema)
	if err != nil {
		return err
	}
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
	if _, err := tx.ExecContext(ctx, lockTimeout+parsed.up); err != nil {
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
