package enginetest

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/migrations"
)

// startTimeout leaves time to download PostgreSQL.
const startTimeout = 5 * time.Minute

// privateServer counts this program's tests that use the private server. Package pglocal counts the programs.
type privateServer struct {
	mu     sync.Mutex      // protects following fields
	server *pglocal.Server // closed while there are no users
	users  int
}

//nolint:gochecknoglobals // tests have no other way to share it
var private privateServer

func (p *privateServer) acquire(progress func(string)) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.users == 0 {
		ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
		defer cancel()
		server, err := pglocal.Start(ctx, pglocal.Options{Unsafe: true, NoGoroutine: true, Previous: p.server, Progress: progress})
		if err != nil {
			return "", fmt.Errorf("%w\nTo use a server of your own, set %s", err, URLEnv)
		}
		p.server = server
	}
	p.users++
	return p.server.URL(), nil
}

func (p *privateServer) release() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.users--; p.users > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	return p.server.Close(ctx)
}

// withDatabase returns the URL of another database on the private server.
func withDatabase(serverURL, name string) string {
	u, _ := url.Parse(serverURL) // pglocal has built it
	u.Path = "/" + name
	return u.String()
}

// templateName is the name of the template database, and of the schema in it.
func templateName() string { return schemaPrefix + "template_" + schemaHash() }

// copyTemplate creates a database on the private server from the template, which it builds if necessary.
func copyTemplate(ctx context.Context, serverURL, name string) error {
	return withConn(ctx, serverURL, func(conn *pgx.Conn) error {
		create := "CREATE DATABASE " + name + " TEMPLATE " + templateName()
		if !strings.HasPrefix(conn.PgConn().ParameterStatus("server_version"), "14") { // which always copies files
			create += " STRATEGY FILE_COPY"
		}
		const noSuchDatabase = "3D000"
		_, err := conn.Exec(ctx, create)
		if pgdb.HasCode(err, noSuchDatabase) {
			if err = buildTemplate(ctx, conn, serverURL); err == nil {
				_, err = conn.Exec(ctx, create)
			}
		}
		if err != nil {
			return fmt.Errorf("create the database %s: %w", name, err)
		}
		dropStaleDatabases(ctx, conn)
		return nil
	})
}

// buildTemplate creates the template, unless another test is faster. The template gets its name last, so that a killed test
// cannot leave an incomplete one. The lock lasts as long as conn.
func buildTemplate(ctx context.Context, conn *pgx.Conn, serverURL string) error {
	if _, err := conn.Exec(ctx, `SELECT pg_advisory_lock(`+lockKey+`)`); err != nil {
		return err
	}
	var exists bool
	err := conn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_database WHERE datname = $1::text)`, templateName()).Scan(&exists)
	if exists || err != nil {
		return err
	}
	draft := newName()
	if _, err := conn.Exec(ctx, "CREATE DATABASE "+draft); err != nil {
		return err
	}
	draftURL := withDatabase(serverURL, draft)
	migrator, err := migrations.New(draftURL, templateName())
	if err != nil {
		return err
	}
	if _, err := migrator.Up(ctx); err != nil {
		return err
	}
	// Otherwise each copy would have to set the hint bits of its catalogs, and to rebuild their cache file.
	if err := errors.Join(execAt(ctx, draftURL, "VACUUM FREEZE"), execAt(ctx, draftURL, "SELECT")); err != nil {
		return err
	}
	_, err = conn.Exec(ctx, "ALTER DATABASE "+draft+" ALLOW_CONNECTIONS false; ALTER DATABASE "+draft+" RENAME TO "+templateName())
	return err
}

// dropStaleDatabases drops a few databases that are over a day old: those of killed tests, and the templates of other versions.
// It reads the catalog. Errors are ignored, since another test may be using or dropping them.
func dropStaleDatabases(ctx context.Context, conn *pgx.Conn) {
	rows, _ := conn.Query(ctx, `SELECT quote_ident(datname) FROM pg_database WHERE datname ^@ $1::text AND datname <> $2::text
		AND (pg_stat_file('base/' || oid || '/PG_VERSION', true)).modification < now() - interval '1 day' LIMIT 2`, schemaPrefix, templateName())
	stale, _ := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, name := range stale {
		_, _ = conn.Exec(ctx, "DROP DATABASE IF EXISTS "+name)
	}
}
