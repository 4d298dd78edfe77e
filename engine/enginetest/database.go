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

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/migrations"
)

// URLEnv names the environment variable with the URL of a database to use instead of the private server's.
const URLEnv = "COPPICE_TEST_DATABASE_URL"

const (
	// lockKey is the advisory lock under which tests change what they share.
	lockKey = `hashtext('enginetest')`
	// schemaPrefix is followed by a random part.
	schemaPrefix = "enginetest_"
	// appSuffix ends the name of the schema for the application's tables.
	appSuffix = "_app"
	// minPoolSize leaves connections for a handler's own transactions.
	minPoolSize = 8
)

// schemaHash identifies the tables that this program installs.
//
//nolint:gochecknoglobals // reads every migration
var schemaHash = sync.OnceValue(func() string { return migrations.Hash()[:12] })

// newName returns a name for a schema or a database.
func newName() string { return schemaPrefix + strings.ToLower(rand.Text()[:16]) }

// database is a test's two schemas: one for Coppice's tables, and one for the application's. On the private server they are
// in a database of their own, which has the name of the first.
type database struct {
	url         string // with the application's schema first in the search path
	schema      string
	pool        *pgxpool.Pool
	privateURL  string // of the private server; "": the test does not use it
	fingerprint string // of the schema as it was installed, in a shared database
}

// openDatabase connects to the server and creates the schemas. The caller must close the database, even after an error.
func openDatabase(serverURL string, progress func(string)) (d *database, err error) {
	d = &database{schema: newName()}
	if serverURL == "" {
		serverURL = os.Getenv(URLEnv)
	}
	if serverURL == "" {
		if d.privateURL, err = private.acquire(progress); err != nil {
			return d, err
		}
	}
	ctx, cancel := operation()
	defer cancel()
	if d.privateURL != "" {
		if err := copyTemplate(ctx, d.privateURL, d.schema); err != nil {
			return d, err
		}
		serverURL = withDatabase(d.privateURL, d.schema)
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
	if err := pool.Ping(ctx); err != nil {
		pool.Close()
		return d, err
	}
	d.pool = pool
	if d.privateURL == "" {
		return d, d.createSchemas(ctx)
	}
	_, err = pool.Exec(ctx, "ALTER SCHEMA "+templateName()+" RENAME TO "+d.schema+"; CREATE SCHEMA "+d.schema+appSuffix)
	return d, err
}

// testURL adds a test's search path and schema to a URL or key=value string, and names its connections after its schema.
func testURL(serverURL, schema string) (string, error) {
	config, err := pgx.ParseConfig(serverURL)
	if err != nil {
		return "", err
	}
	// libpq accepts the search path only among the options.
	options := strings.TrimSpace(config.RuntimeParams["options"] + " -csearch_path=" + schema + appSuffix + ",public," + extensionSchema +
		" -c" + pgdb.TestSchemaSetting + "=" + schema)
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

// close removes the schemas and releases the server. It waits up to grace for connections that are in use.
func (d *database) close(grace time.Duration) (err error) {
	if d.pool != nil {
		err = d.closePool(grace)
	}
	ctx, cancel := operation()
	defer cancel()
	var removeErr error
	switch {
	case d.privateURL != "":
		removeErr = execAt(ctx, d.privateURL, "DROP DATABASE IF EXISTS "+d.schema+" (FORCE)")
		err = errors.Join(err, private.release())
	case d.pool != nil:
		removeErr = withConn(ctx, d.url, func(conn *pgx.Conn) error { return d.removeSchemas(ctx, conn) })
	}
	if removeErr != nil {
		err = errors.Join(err, fmt.Errorf("drop the schema %s: %w", d.schema, removeErr))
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

// withConn calls f with a new connection. The URL may have a pool's parameters.
func withConn(ctx context.Context, url string, f func(*pgx.Conn) error) error {
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return err
	}
	conn, err := pgx.ConnectConfig(ctx, config.ConnConfig)
	if err != nil {
		return err
	}
	return errors.Join(f(conn), conn.Close(ctx))
}

// execAt runs a statement on a new connection.
func execAt(ctx context.Context, url, statement string) error {
	return withConn(ctx, url, func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, statement)
		return err
	})
}
