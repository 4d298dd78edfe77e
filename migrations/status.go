package migrations

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pressly/goose/v3"
)

// Status is the state of one of the program's migrations in a schema.
type Status struct {
	// Version is the migration's number, from 1.
	Version int64
	// Name is its file's name.
	Name string
	// AppliedAt is when it was applied, by the database's clock; zero if it was not.
	// It is off by the session's UTC offset where psql or plain goose applied it,
	// since goose keeps no time zone. It is the Unix epoch in a database built from a schema dump, which has no times.
	AppliedAt time.Time
}

// Pending reports whether the migration has not been applied.
func (s Status) Pending() bool { return s.AppliedAt.IsZero() }

// Status returns every migration of the program, in ascending order of version,
// and whether it is applied. It writes nothing, takes no lock, and reports all as
// pending where there is no schema. Versions that only a newer program knows are
// not listed: see [Migrator.Version].
func (m *Migrator) Status(ctx context.Context) ([]Status, error) {
	var all []Status
	for _, s := range sources(m.files) {
		all = append(all, Status{Version: s.version, Name: s.name})
	}
	err := m.withProvider(func(db *sql.DB, provider *goose.Provider) error {
		// goose would create the version table.
		exists, err := m.hasVersionTable(ctx, db)
		if err != nil || !exists {
			return err
		}
		if declared, err := m.declaredVersion(ctx, db); err != nil || declared > 0 {
			for i := range all {
				if all[i].Version <= declared {
					all[i].AppliedAt = time.Unix(0, 0).UTC()
				}
			}
			return err
		}
		found, err := provider.Status(ctx)
		if err != nil {
			return err
		}
		for i, s := range found { // The same files, in the same order.
			all[i].AppliedAt = s.AppliedAt
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("status of schema %q: %w", m.schema, err)
	}
	return all, nil
}

// Check is the function [Check] on a connection of its own.
func (m *Migrator) Check(ctx context.Context) error {
	return m.withProvider(func(db *sql.DB, _ *goose.Provider) error { return m.check(ctx, db) })
}

func (m *Migrator) check(ctx context.Context, db *sql.DB) error {
	return m.withConn(ctx, db, func(conn Querier) error { return check(ctx, conn, m.schema, latest(m.files)) })
}

// Version returns the version that the schema is at, which may be past [Latest].
//
// Errors: *[MissingError], *[TakenError] or *[LostError]; any other error comes from the server.
func (m *Migrator) Version(ctx context.Context) (have int64, err error) {
	err = m.withProvider(func(db *sql.DB, _ *goose.Provider) error {
		return m.withConn(ctx, db, func(conn Querier) (err error) {
			have, err = version(ctx, conn, m.schema)
			return err
		})
	})
	return have, err
}

// withConn calls do with one of db's connections.
func (m *Migrator) withConn(ctx context.Context, db *sql.DB, do func(Querier) error) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return fmt.Errorf("check schema %q: %w", m.schema, err)
	}
	defer conn.Close() //nolint:errcheck // It only returns the connection to db.
	return conn.Raw(func(driver any) error { return do(driver.(*stdlib.Conn).Conn()) })
}
