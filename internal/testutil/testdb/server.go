package testdb

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/pglocal"
)

// URLEnv names the environment variable with the URL of a server to use instead of
// a private one. Its user must be a superuser.
const URLEnv = "COPPICE_TEST_DATABASE_URL"

// server is the PostgreSQL server that the tests of one binary share.
type server struct {
	once  sync.Once
	err   error
	url   string
	local *pglocal.Server // nil for an external server, and before start
	idle  idleConns

	fewPartitions bool // set before the first test; see MainWithFewPartitions

	mu sync.Mutex
	// kept is set once a failed test's database is kept for debugging. mu guards it.
	kept bool
}

// shared is the one server of this test program.
//
//nolint:gochecknoglobals // tests have no other way to share it
var shared server

// start starts the server on the first call.
func (s *server) start() error {
	s.once.Do(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		defer cancel()
		if s.url = os.Getenv(URLEnv); s.url == "" {
			if s.local, s.err = pglocal.Start(ctx, pglocal.Options{Unsafe: true}); s.err != nil {
				return
			}
			s.url = s.local.URL()
		}
		s.err = dropStale(ctx, s.url)
	})
	return s.err
}

// release closes the server, which stays up if other test binaries use it or a database was kept.
func (s *server) release() error {
	if s.local == nil {
		return nil
	}
	s.idle.close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	s.mu.Lock()
	kept := s.kept
	s.mu.Unlock()
	if kept {
		if err := s.local.Keep(ctx); err != nil {
			return err
		}
		fmt.Fprintf(os.Stderr, "testdb: the server stays up for the databases of failed tests; stop it with kill -INT %d\n",
			s.local.Info().PID)
	}
	return s.local.Close(ctx)
}

func (s *server) keep() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kept = true
}

// dropStale drops unused test databases after a day, and templates after a week.
func dropStale(ctx context.Context, url string) error {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return fmt.Errorf("connect to the server for tests: %w", err)
	}
	defer func() { _ = conn.Close(ctx) }()
	// Reads the catalog of databases; no locks. A database is as old as its PG_VERSION
	// file, which is null for one that was dropped meanwhile.
	rows, err := conn.Query(ctx, `
		SELECT datname, datistemplate
		FROM (SELECT *, (pg_stat_file('base/' || oid || '/PG_VERSION', true)).modification AS made
		      FROM pg_database WHERE datname ^@ 'testdb_tpl_') d
		WHERE made < now() - CASE WHEN datistemplate THEN interval '7 days' ELSE interval '1 day' END
		  AND NOT EXISTS (SELECT FROM pg_stat_activity a WHERE a.datid = d.oid)`)
	if err != nil {
		return fmt.Errorf("list stale databases: %w", err)
	}
	type database struct {
		Datname       string
		Datistemplate bool
	}
	old, err := pgx.CollectRows(rows, pgx.RowToStructByPos[database])
	if err != nil {
		return fmt.Errorf("list stale databases: %w", err)
	}
	for _, db := range old {
		name := pgx.Identifier{db.Datname}.Sanitize()
		// Errors are ignored: another test binary may be doing the same, and a later run tries again.
		if db.Datistemplate {
			_, _ = conn.Exec(ctx, "ALTER DATABASE "+name+" IS_TEMPLATE false")
		}
		_, _ = conn.Exec(ctx, "DROP DATABASE IF EXISTS "+name)
	}
	return nil
}
