package testdb

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/migrations"
)

// Schema is the schema of Coppice's tables in databases created by New.
const Schema = migrations.DefaultSchema

// Migrator fills the template that databases are cloned from.
type Migrator interface {
	// Hash identifies what Migrate creates. Migrators with the same hash share a template.
	Hash() (string, error)
	// Migrate fills the empty database at url as its owner, which is not a superuser. It is called once per hash and
	// server, and must leave no connection open.
	Migrate(ctx context.Context, url string) error
}

// Empty is the migrator of databases with nothing in them.
type Empty struct{}

// Hash returns a fixed name.
func (Empty) Hash() (string, error) { return "empty", nil }

// Migrate does nothing.
func (Empty) Migrate(context.Context, string) error { return nil }

// tables is the migrator that creates Coppice's tables.
type tables struct{}

// Hash identifies this build's migrations and the change that Migrate makes to them.
func (tables) Hash() (string, error) { return migrations.Hash() + " from 0, compact", nil }

// Migrate creates the schema and its tables. Fences start at 0 instead of a random number, so that tests can predict
// them and compare databases.
func (tables) Migrate(ctx context.Context, url string) error {
	m, err := migrations.New(url, Schema)
	if err != nil {
		return err
	}
	if _, err = m.Up(ctx); err != nil {
		return err
	}
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, `ALTER TABLE `+Schema+`.jobs ALTER claim_seq SET DEFAULT 0`)
	return errors.Join(err, compactCatalog(ctx, conn), conn.Close(ctx))
}

// compactCatalog removes the dead rows that migrations leave in the catalog, which every test would copy and read. It leaves
// Coppice's tables alone, because some tests need tables that have never been vacuumed.
func compactCatalog(ctx context.Context, conn *pgx.Conn) error {
	var names string
	// Scans pg_class; no locks.
	err := conn.QueryRow(ctx, `SELECT string_agg(oid::regclass::text, ', ') FROM pg_class
		WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r' AND NOT relisshared`).Scan(&names)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, `VACUUM (FULL, FREEZE) `+names)
	return err
}
