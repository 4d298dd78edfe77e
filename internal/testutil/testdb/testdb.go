package testdb

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib" // pgtestdb connects through database/sql
	"github.com/peterldowns/pgtestdb"
)

// poolSize is MaxConns of a test's pool: enough for tests of concurrency, and few
// enough for the pools of many tests on one server.
const poolSize = 8

// DB is the database of one test.
type DB struct {
	Pool   *pgxpool.Pool // at most 8 connections; closed when the test ends
	URL    string        // as the database's owner, which is not a superuser
	Admin  string        // the same database as a superuser, for tests of roles and privileges
	Name   string        // of the database
	Schema string        // of Coppice's tables

	log logPosition
}

// New returns a new database with Coppice's tables. It is dropped if the test passes. If the test fails, it is kept and
// its URL is logged. Connections left open fail the test.
func New(t testing.TB) *DB {
	t.Helper()
	if shared.fewPartitions {
		return NewWith(t, fewPartitions{time.Now().UTC()})
	}
	return NewWith(t, tables{})
}

// NewWith is New for a database that m has filled.
func NewWith(t testing.TB, m Migrator) *DB {
	t.Helper()
	return open(t, m, t.Name())
}

// tb is the part of testing.TB that open needs. Only package testing can implement all of it.
type tb interface {
	pgtestdb.TB
	Errorf(format string, args ...any)
}

// open creates the database and its pool, whose connections have the given application name.
func open(t tb, m Migrator, application string) *DB {
	t.Helper()
	if err := shared.start(); err != nil {
		t.Fatalf("start the server for tests: %v", err)
	}
	admin, err := adminConfig(shared.url)
	if err != nil {
		t.Fatalf("read the URL of the server for tests: %v", err)
	}
	if shared.local != nil {
		admin.DriverName = fileCopyDriver()
	}
	db := &DB{Schema: Schema, log: shared.logPosition()}
	cloned := pgtestdb.Custom(t, admin, adapter{m})
	db.URL, db.Name = cloned.URL(), cloned.Database
	admin.Database = cloned.Database
	db.Admin = admin.URL()
	// Runs before pgtestdb's own, which drops the database.
	t.Cleanup(func() {
		if t.Failed() {
			shared.keep()
			t.Logf("the database is kept: psql '%s'", db.URL)
		}
	})
	config, err := pgxpool.ParseConfig(db.URL)
	if err != nil {
		t.Fatalf("read the URL of the test's database: %v", err)
	}
	config.MaxConns = poolSize
	config.ConnConfig.RuntimeParams["application_name"] = application
	if db.Pool, err = pgxpool.NewWithConfig(context.Background(), config); err != nil {
		t.Fatalf("open a pool on the test's database: %v", err)
	}
	t.Cleanup(func() { closePool(t, db.Pool) })
	return db
}

// PastMidnight waits until after midnight UTC on the server if that is less than a minute away. It is for tests that
// count days.
func (db *DB) PastMidnight(t testing.TB) {
	t.Helper()
	_, err := db.Pool.Exec(t.Context(), `SELECT pg_sleep(left_of_day + 1)
		FROM (SELECT 86400 - extract(epoch FROM now()) % 86400 AS left_of_day) d WHERE left_of_day < 60`)
	if err != nil {
		t.Fatalf("wait for midnight: %v", err)
	}
}

// closePool closes the pool, and fails a test that has not returned a connection instead of waiting forever. pgx may
// take 15 seconds to close a connection whose statement was cancelled.
func closePool(t tb, pool *pgxpool.Pool) {
	t.Helper()
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		pool.Close()
	}()
	select {
	case <-closed:
	case <-time.After(time.Minute):
		t.Errorf("the test has not returned %d connections to its pool", pool.Stat().AcquiredConns())
	}
}

// adminConfig converts a server's URL to pgtestdb's configuration. The host goes into the options, because a socket
// folder is not valid as a URL's host.
func adminConfig(server string) (pgtestdb.Config, error) {
	config, err := pgx.ParseConfig(server)
	if err != nil {
		return pgtestdb.Config{}, err
	}
	options := url.Values{}
	if u, err := url.Parse(server); err == nil {
		options = u.Query() // sslmode and the like
	}
	options.Set("host", config.Host)
	options.Set("port", fmt.Sprint(config.Port))
	return pgtestdb.Config{
		DriverName: "pgx",
		User:       url.User(config.User).String(),
		Password:   url.User(config.Password).String(),
		Database:   url.PathEscape(config.Database),
		Options:    strings.ReplaceAll(options.Encode(), "+", "%20"), // pgx does not decode a plus as a space
	}, nil
}

// adapter adapts a Migrator to pgtestdb.
type adapter struct{ Migrator }

// Migrate does not use pgtestdb's open connection.
func (a adapter) Migrate(ctx context.Context, _ *sql.DB, config pgtestdb.Config) error {
	return a.Migrator.Migrate(ctx, config.URL())
}
