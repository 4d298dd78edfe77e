package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
)

// connectTimeout bounds the wait for a server that does not answer, where the URL does not say otherwise.
const connectTimeout = 10 * time.Second

// database is the database that a command works on. The command closes it.
type database struct {
	pool   *pgxpool.Pool
	schema string
	server *pglocal.Server // the private server; nil if the database was named
	reveal bool            // show what queues hide

	ignored *ignoredVariables // set if the private server is used although the environment names another
}

// open returns the database with its schema ready for use. A schema in the private server is migrated, since nobody
// else would; any other that is not of this program's version is refused, with the command that
// changes it.
func (a *App) open(ctx context.Context, g *globals) (*database, *store.Store, error) {
	db, err := a.connect(ctx, g)
	if err != nil {
		return nil, nil, err
	}
	s, err := db.usable(ctx)
	if err != nil {
		db.close(ctx)
		return nil, nil, err
	}
	return db, s, nil
}

func (d *database) usable(ctx context.Context) (*store.Store, error) {
	if d.server != nil {
		if err := d.migrate(ctx); err != nil {
			return nil, err
		}
	}
	if err := migrations.Check(ctx, d.pool, d.schema); err != nil {
		return nil, d.elsewhere(ctx, err)
	}
	s, err := store.New(d.pool, d.schema)
	if err != nil || d.reveal {
		return s, err
	}
	return s.Redacted(), nil
}

// elsewhere adds to the news that a schema has no tables which one has: whoever follows the advice to
// migrate a wrong name gets an empty schema, and no error any more.
func (d *database) elsewhere(ctx context.Context, err error) error {
	var missing *migrations.MissingError
	var schema string
	if !errors.As(err, &missing) || d.pool.QueryRow(ctx, `SELECT min(n.nspname) FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE c.relname = 'dead_jobs' AND c.relkind = 'r'`).Scan(&schema) != nil {
		return err
	}
	return &databaseError{err, fmt.Sprintf("the tables exist in schema %q: select it with --schema or %s", schema, schemaEnv)}
}

// onlyReads reports whether the server lets nobody write, or not this role.
func (d *database) onlyReads(ctx context.Context) bool {
	var only bool
	return d.pool.QueryRow(ctx, `SELECT current_setting('transaction_read_only')::boolean`).Scan(&only) == nil && only
}

func (d *database) migrate(ctx context.Context) error {
	m, err := migrations.ForPool(d.pool, d.schema)
	if err != nil {
		return err
	}
	_, err = m.Up(ctx)
	return err
}

// connect returns the database whatever its schema is like.
func (a *App) connect(ctx context.Context, g *globals) (*database, error) {
	db := &database{schema: a.schema(g), reveal: g.reveal}
	if err := migrations.ValidSchema(db.schema); err != nil {
		return nil, &databaseError{err, "check --schema or " + schemaEnv}
	}
	url := a.databaseURL(g)
	if url == "" {
		if db.ignored = a.ignoredVariables(ctx); db.ignored != nil {
			fmt.Fprintf(a.Err, "warning: %s; %s\n", db.ignored.what, db.ignored.remedy)
			// The URL overrides the other variables, but the driver would still read this service, and fail if it is unknown.
			_ = os.Unsetenv("PGSERVICE")
		}
		if !g.prepare || db.ignored != nil { // a demo, or a bench, belongs there
			fmt.Fprintf(a.Err, "using the private PostgreSQL: neither --database-url nor %s is set\n", databaseEnv)
		}
		server, err := pglocal.Start(ctx, a.local())
		if err != nil {
			return nil, noServer(fmt.Errorf("start the private PostgreSQL (no --database-url or %s is given): %w", databaseEnv, err))
		}
		db.server, url = server, server.URL()
	}
	var err error
	if db.pool, err = connectPool(ctx, url, g.prepare); err != nil {
		db.close(ctx)
		return nil, err
	}
	return db, nil
}

// noServer is why the private server does not run. Where its folder is the reason, another will do.
func noServer(err error) error {
	var file *fs.PathError
	if errors.As(err, &file) {
		return &databaseError{err, "set " + cacheEnv + " to a writable directory"}
	}
	return &databaseError{err: err}
}

// connectPool uses prepared statements only if prepare is set and the connection is direct: few commands run a statement
// twice, and a PgBouncer in transaction mode may not be able to keep them. A mode that the URL names always applies.
func connectPool(ctx context.Context, url string, prepare bool) (*pgxpool.Pool, error) {
	const like = "expected a URL such as postgres://user@host:5432/database"
	// pgx takes another database's URL for words, and shows the password in it.
	if scheme, _, is := strings.Cut(url, "://"); is && !strings.ContainsAny(scheme, "= ") && scheme != "postgres" && scheme != "postgresql" {
		return nil, &databaseError{fmt.Errorf("%s://... is not a PostgreSQL URL", scheme), like}
	}
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, &databaseError{err, like}
	}
	conn := config.ConnConfig
	conn.RuntimeParams["application_name"] = cmp.Or(conn.RuntimeParams["application_name"], "coppice")
	conn.ConnectTimeout = cmp.Or(conn.ConnectTimeout, connectTimeout)
	if strings.Contains(url, "default_query_exec_mode") {
		return openPool(ctx, config)
	}
	unprepared := config.Copy()
	unprepared.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec
	pool, err := openPool(ctx, unprepared)
	if err != nil || !prepare || !isDirect(ctx, pool) {
		return pool, err
	}
	pool.Close()
	return openPool(ctx, config)
}

// isDirect reports whether the pool's connections lead straight to PostgreSQL. A pooler announces a process id of its
// own at login, since the client has no single backend.
func isDirect(ctx context.Context, pool *pgxpool.Pool) (direct bool) {
	err := pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
		return conn.QueryRow(ctx, `SELECT pg_backend_pid() = $1::bigint`, conn.Conn().PgConn().PID()).Scan(&direct)
	})
	return err == nil && direct
}

func openPool(ctx context.Context, config *pgxpool.Config) (*pgxpool.Pool, error) {
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, &databaseError{err: err}
	}
	if err := pool.Ping(ctx); err != nil {
		pool.Close()
		return nil, &databaseError{unreachable{err}, "check --database-url or " + databaseEnv}
	}
	return pool, nil
}

// unreachable is an error of pgx in one line. It names every address that was tried, one a line, and
// each twice where it was tried with TLS and without.
type unreachable struct{ err error }

func (u unreachable) Error() string {
	said := ""
	for line := range strings.Lines(u.err.Error()) {
		switch line = strings.TrimSpace(line); {
		case said == "", strings.HasSuffix(said, ":"):
			said = strings.TrimPrefix(said+" "+line, " ")
		case !strings.Contains(said, line):
			said += "; " + line
		}
	}
	return said
}

func (u unreachable) Unwrap() error { return u.err }

// close lets go of the database. A private server that fails to stop is no failure of the command: the next
// one adopts it.
func (d *database) close(ctx context.Context) {
	if d.pool != nil {
		d.pool.Close()
	}
	if d.server != nil {
		_ = d.server.Close(context.WithoutCancel(ctx)) // after Ctrl-C there is still a server to stop
	}
}

// databaseURL leaves out the line break that many a secret has from its file: it would be part of the database's name.
func (a *App) databaseURL(g *globals) string {
	return strings.TrimSpace(cmp.Or(g.databaseURL, a.Env(databaseEnv)))
}

func (a *App) schema(g *globals) string {
	return cmp.Or(g.schema, a.Env(schemaEnv), migrations.DefaultSchema)
}

// local says which private server is meant.
func (a *App) local() pglocal.Options {
	return pglocal.Options{
		Folder:   a.Env(cacheEnv),
		Progress: func(step string) { fmt.Fprintln(a.Err, step+" ...") },
	}
}

// where names the database for a question or a message.
func (d *database) where() string {
	if d.server != nil {
		return "the private PostgreSQL"
	}
	c := d.pool.Config().ConnConfig
	return fmt.Sprintf("database %q on %s:%d", c.Database, c.Host, c.Port)
}
