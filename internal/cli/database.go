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
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// connectTimeout applies unless the URL sets connect_timeout.
const connectTimeout = 10 * time.Second

// database is the connection of a command. [App.Run] closes it.
type database struct {
	pool   *pgxpool.Pool
	schema string
	server *pglocal.Server // the private server; nil if a database is configured
	codec  store.Codec     // nil: no keys are configured
	reveal bool            // do not redact hidden queues

	ignored *ignoredVariables // set if the private server is used although the environment names another
}

// open connects and returns the store.
func (a *App) open(ctx context.Context) (*store.Store, error) {
	db, err := a.connect(ctx, false)
	if err != nil {
		return nil, err
	}
	return db.store(ctx)
}

// openWithID parses an ID argument, and then opens the store.
func (a *App) openWithID(cmd *cobra.Command, arg string) (*store.Store, tree.ID, error) {
	id, err := parseID(cmd, arg)
	if err != nil {
		return nil, 0, err
	}
	st, err := a.open(cmd.Context())
	return st, id, err
}

// store returns the store if the schema is compatible with this program. It first migrates a schema on the private
// server, which has no administrator to do that.
func (d *database) store(ctx context.Context) (*store.Store, error) {
	if d.server != nil {
		if err := d.migrate(ctx); err != nil {
			return nil, err
		}
	}
	if err := migrations.Check(ctx, d.pool, d.schema); err != nil {
		return nil, d.suggestSchema(ctx, err)
	}
	s, err := store.New(d.pool, d.schema)
	if err != nil {
		return nil, err
	}
	if s = s.WithCodec(d.codec); d.reveal {
		return s, nil
	}
	return s.Redacted(), nil
}

// suggestSchema adds to a missing-schema error the name of a schema that has the tables. Otherwise a user who mistyped
// the name would migrate it and get an empty schema.
func (d *database) suggestSchema(ctx context.Context, err error) error {
	var schema string
	if !hasType[*migrations.MissingError](err) || d.pool.QueryRow(ctx, `SELECT min(n.nspname)
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE c.relname = 'dead_jobs' AND c.relkind = 'r'`).Scan(&schema) != nil {
		return err
	}
	return &databaseError{err, fmt.Sprintf("the tables exist in schema %q: select it with --schema or %s", schema, schemaEnv)}
}

// isReadOnly reports whether the server or the role is read-only.
func (d *database) isReadOnly(ctx context.Context) bool {
	var readOnly bool
	return d.pool.QueryRow(ctx, `SELECT current_setting('transaction_read_only')::boolean`).Scan(&readOnly) == nil && readOnly
}

func (d *database) migrate(ctx context.Context) error {
	m, err := migrations.ForPool(d.pool, d.schema)
	if err != nil {
		return err
	}
	_, err = m.Up(ctx)
	return err
}

// connect connects to the database without checking its schema. runsJobs is set by the demo and the
// benchmarks, which prepare statements as applications do.
func (a *App) connect(ctx context.Context, runsJobs bool) (*database, error) {
	db := &database{schema: a.schema(), reveal: a.flags.reveal}
	a.db = db
	if err := migrations.ValidSchema(db.schema); err != nil {
		return nil, &databaseError{err, "check --schema or " + schemaEnv}
	}
	var err error
	if !runsJobs { // the demo's and the benchmarks' workers have no keys
		if db.codec, err = a.codec(); err != nil {
			return nil, err
		}
	}
	url := a.databaseURL()
	if url == "" {
		if a.Env("COPPICE_JOB_ID") != "" && !runsJobs { // nobody reads a program's warnings, and its jobs would be lost
			return nil, &databaseError{
				errors.New(`no database configured: a program of "coppice work" does not inherit the worker's`),
				"export " + databaseEnv + " for the worker, and start it with --env " + databaseEnv,
			}
		}
		if db.ignored = a.ignoredVariables(ctx); db.ignored != nil {
			fmt.Fprintf(a.Err, "warning: %s; %s\n", db.ignored.what, db.ignored.remedy)
			// The URL overrides the other variables, but the driver would still read this service, and fail if it is unknown.
			_ = os.Unsetenv("PGSERVICE")
		}
		if !runsJobs || db.ignored != nil { // the demo and benchmarks are expected to use it
			fmt.Fprintf(a.Err, "no database configured (--database-url or %s); using the private PostgreSQL\n", databaseEnv)
		}
		server, err := pglocal.Start(ctx, a.privateServer())
		if err != nil {
			return nil, startError(fmt.Errorf("start the private PostgreSQL (neither --database-url nor %s is set): %w", databaseEnv, err))
		}
		db.server, url = server, server.URL()
	}
	if db.pool, err = connectPool(ctx, url, runsJobs); err != nil {
		return nil, err
	}
	return db, nil
}

// startError wraps an error from starting the private server, with a hint if its directory is the cause.
func startError(err error) error {
	if hasType[*fs.PathError](err) {
		return &databaseError{err, "set " + cacheEnv + " to a writable directory"}
	}
	return &databaseError{err: err}
}

// connectPool uses prepared statements only if prepare is set and the connection is direct: few commands run a statement
// twice, and a PgBouncer in transaction mode may not be able to keep them. A mode that the URL names always applies.
func connectPool(ctx context.Context, url string, prepare bool) (*pgxpool.Pool, error) {
	const expected = "expected a URL such as postgres://user@host:5432/database"
	// pgx would parse another scheme as key=value pairs, and quote the password in its error.
	if scheme, _, found := strings.Cut(url, "://"); found && !strings.ContainsAny(scheme, "= ") &&
		scheme != "postgres" && scheme != "postgresql" {
		return nil, &databaseError{fmt.Errorf("%s://... is not a PostgreSQL URL", scheme), expected}
	}
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, &databaseError{err, expected}
	}
	conn := config.ConnConfig
	conn.RuntimeParams["application_name"] = cmp.Or(conn.RuntimeParams["application_name"], "coppice")
	conn.ConnectTimeout = cmp.Or(conn.ConnectTimeout, connectTimeout)
	pgdb.ConfigurePool(config)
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

// isDirect reports whether the pool's connections lead straight to PostgreSQL. A pooler announces a process ID of its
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
		return nil, &databaseError{connectError{err}, "check --database-url or " + databaseEnv}
	}
	return pool, nil
}

// connectError formats a pgx connection error on one line. pgx prints a line for each address that it tried, and
// repeats it if it tried both with and without TLS.
type connectError struct{ err error }

func (e connectError) Error() string {
	text := ""
	for line := range strings.Lines(e.err.Error()) {
		switch line = strings.TrimSpace(line); {
		case text == "", strings.HasSuffix(text, ":"):
			text = strings.TrimPrefix(text+" "+line, " ")
		case !strings.Contains(text, line):
			text += "; " + line
		}
	}
	return text
}

func (e connectError) Unwrap() error { return e.err }

// close closes the connections and releases the private server. A failure to stop the server does not fail the command,
// because the next command adopts the server.
func (d *database) close(ctx context.Context) {
	if d == nil {
		return
	}
	if d.pool != nil {
		d.pool.Close()
	}
	if d.server != nil {
		_ = d.server.Close(context.WithoutCancel(ctx)) // the server must stop after Ctrl-C too
	}
}

// databaseURL returns the configured URL without surrounding white space. Secrets read from files often end in a
// newline, which would become part of the database name.
func (a *App) databaseURL() string {
	return strings.TrimSpace(cmp.Or(a.flags.databaseURL, a.Env(databaseEnv)))
}

func (a *App) schema() string {
	return cmp.Or(a.flags.schema, a.Env(schemaEnv), migrations.DefaultSchema)
}

// privateServer returns the options of the private server.
func (a *App) privateServer() pglocal.Options {
	return pglocal.Options{
		Folder:   a.Env(cacheEnv),
		Progress: func(step string) { fmt.Fprintln(a.Err, step+" ...") },
	}
}

// describe names the database in a prompt or message.
func (d *database) describe() string {
	if d.server != nil {
		return "the private PostgreSQL"
	}
	c := d.pool.Config().ConnConfig
	return fmt.Sprintf("database %q on %s:%d", c.Database, c.Host, c.Port)
}
