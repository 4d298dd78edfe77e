package enginetest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/migrations"
)

// URLEnv names the environment variable with the URL of a database to use instead of the private server's.
const URLEnv = "COPPICE_TEST_DATABASE_URL"

const (
	// startTimeout leaves time to download PostgreSQL.
	startTimeout = 5 * time.Minute
	// schemaPrefix is followed by a random part.
	schemaPrefix = "enginetest_"
	// appSuffix ends the name of the schema for the application's tables.
	appSuffix = "_app"
	// minPoolSize leaves connections for a handler's own transactions.
	minPoolSize = 8
)

// privateServer counts this program's tests that use the private server. Package pglocal counts the programs.
type privateServer struct {
	mu     sync.Mutex // protects following fields
	server *pglocal.Server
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
		server, err := pglocal.Start(ctx, pglocal.Options{Unsafe: true, NoGoroutine: true, Progress: progress})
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

// database is a test's two schemas: one for Coppice's tables, and one for the application's.
type database struct {
	url     string // with the application's schema first in the search path
	schema  string
	pool    *pgxpool.Pool
	private bool
}

// openDatabase connects to the server and creates the schemas. The caller must close the database, even after an error.
func openDatabase(serverURL string, timeout time.Duration, progress func(string)) (d *database, err error) {
	d = &database{schema: schemaPrefix + strings.ToLower(rand.Text()[:16])}
	if serverURL == "" {
		serverURL = os.Getenv(URLEnv)
	}
	if serverURL == "" {
		if serverURL, err = private.acquire(progress); err != nil {
			return d, err
		}
		d.private = true
	}
	if d.url, err = testURL(serverURL, d.schema); err != nil {
		return d, err
	}
	config, err := pgxpool.ParseConfig(d.url)
	if err != nil {
		return d, err
	}
	config.MaxConns = max(config.MaxConns, minPoolSize)
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		return d, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := pool.Ping(ctx); err != nil {
		pool.Close()
		return d, err
	}
	d.pool = pool
	d.dropStale(ctx)
	return d, d.create(ctx)
}

// testURL adds a test's search path to a URL or key=value string, and names its connections after its schema.
func testURL(serverURL, schema string) (string, error) {
	config, err := pgx.ParseConfig(serverURL)
	if err != nil {
		return "", err
	}
	// libpq accepts the search path only among the options.
	options := strings.TrimSpace(config.RuntimeParams["options"] + " -csearch_path=" + schema + appSuffix + ",public")
	if _, own := config.RuntimeParams["search_path"]; own {
		return "", errors.New("the database URL sets search_path, which would make tests share the application's tables; remove it")
	}
	if !strings.HasPrefix(serverURL, "postgres://") && !strings.HasPrefix(serverURL, "postgresql://") {
		quoted := strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(options)
		return fmt.Sprintf("%s options='%s' application_name=%s", serverURL, quoted, schema), nil
	}
	base, rawQuery, _ := strings.Cut(serverURL, "?")
	var query []string
	for pair := range strings.SplitSeq(rawQuery, "&") {
		if pair != "" && !strings.HasPrefix(pair, "options=") && !strings.HasPrefix(pair, "application_name=") {
			query = append(query, pair)
		}
	}
	query = append(query, "options="+strings.ReplaceAll(url.QueryEscape(options), "+", "%20"), "application_name="+schema)
	return base + "?" + strings.Join(query, "&"), nil
}

// createSQL creates both schemas, and records the time in a comment, in seconds since 1970.
const createSQL = `CREATE SCHEMA %[1]s; CREATE SCHEMA %[1]s%[2]s;
	DO $$ BEGIN EXECUTE format('COMMENT ON SCHEMA %[1]s IS %%L', 'created ' || extract(epoch FROM now())::bigint); END $$`

// create creates both schemas, and Coppice's tables.
func (d *database) create(ctx context.Context) error {
	if _, err := d.pool.Exec(ctx, fmt.Sprintf(createSQL, d.schema, appSuffix)); err != nil {
		return fmt.Errorf("create the schema %s: %w", d.schema, err)
	}
	migrator, err := migrations.ForPool(d.pool, d.schema)
	if err != nil {
		return err
	}
	_, err = migrator.Up(ctx)
	return err
}

// dropStale drops a few schemas that killed tests left over a day ago. It reads the catalog. Errors are ignored, since
// another test may be dropping them too.
func (d *database) dropStale(ctx context.Context) {
	rows, _ := d.pool.Query(ctx, `SELECT nspname::text FROM pg_namespace WHERE pg_get_userbyid(nspowner) = current_user
		AND nspname ~ $1::text AND substring(obj_description(oid, 'pg_namespace') FROM '^created ([0-9]{10})$')::bigint
			< extract(epoch FROM now() - interval '1 day') LIMIT 2`, "^"+schemaPrefix+"[a-z2-7]{16}$")
	stale, _ := pgx.CollectRows(rows, pgx.RowTo[string])
	for _, name := range stale {
		_, _ = d.pool.Exec(ctx, "SET LOCAL lock_timeout = '100ms'; DROP SCHEMA IF EXISTS "+name+", "+name+appSuffix+" CASCADE")
	}
}

// close drops the schemas and releases the server. It waits up to grace for connections that are in use.
func (d *database) close(grace time.Duration) (err error) {
	if d.pool != nil {
		err = errors.Join(d.closePool(grace), d.drop())
	}
	if d.private {
		err = errors.Join(err, private.release())
	}
	return err
}

func (d *database) closePool(grace time.Duration) error {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		d.pool.Close()
	}()
	for {
		select {
		case <-closed:
			return nil
		case <-time.After(grace):
			if n := d.pool.Stat().AcquiredConns(); n > 0 {
				return fmt.Errorf("connections of Env.Pool that are still in use: %d; end every transaction and close all rows", n)
			}
		}
	}
}

// drop ends the test's remaining connections, whose locks would keep the schemas, and drops those.
func (d *database) drop() error {
	ctx, cancel := context.WithTimeout(context.Background(), defaultTimeout)
	defer cancel()
	conn, err := pgx.ConnectConfig(ctx, d.pool.Config().ConnConfig)
	if err == nil {
		_, err = conn.Exec(ctx, fmt.Sprintf(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity
			WHERE application_name = '%[1]s' AND usename = session_user AND pid <> pg_backend_pid() AND xact_start IS NOT NULL;
			DROP SCHEMA IF EXISTS %[1]s, %[1]s%[2]s CASCADE`, d.schema, appSuffix))
		err = errors.Join(err, conn.Close(ctx))
	}
	if err != nil {
		return fmt.Errorf("drop the schema %s: %w", d.schema, err)
	}
	return nil
}
