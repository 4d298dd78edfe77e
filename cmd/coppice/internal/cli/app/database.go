package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/engine/encryption"
	"github.com/coppicehq/coppice/internal/pglocal"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// connectTimeout applies unless the URL sets connect_timeout.
const connectTimeout = 10 * time.Second

// Database is the connection of a command. [App.Execute] closes it.
type Database struct {
	Pool   *pgxpool.Pool
	Schema string
	Server *pglocal.Server // the private server; nil if a database is configured
	Codec  store.Codec     // nil: no keys are configured
	reveal bool            // do not redact hidden queues

	Node         cluster.Node // of Pool, if the command has selected one of a cluster
	coordinators []*pgdb.DB   // whose pools of nodes must be closed
}

// OpenWithID parses an ID argument, and then opens the store that has it.
func (a *App) OpenWithID(cmd *cobra.Command, arg string) (*store.Store, tree.ID, error) {
	id, err := ParseID(cmd, arg)
	if err != nil {
		return nil, 0, err
	}
	st, err := a.OpenNode(cmd.Context(), func(ctx context.Context, db *pgdb.DB) (cluster.Node, error) { return cluster.ByID(ctx, db, id) })
	return st, id, err
}

// WithID returns the RunE of a command whose argument is an ID. It starts by opening the store that has this job.
func (a *App) WithID(run func(cmd *cobra.Command, st *store.Store, id tree.ID) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		st, id, err := a.OpenWithID(cmd, args[0])
		if err != nil {
			return err
		}
		return run(cmd, st, id)
	}
}

// Store is [Database.StoreOfAll], but refuses the coordinator of a cluster.
func (d *Database) Store(ctx context.Context) (*store.Store, error) {
	st, err := d.StoreOfAll(ctx)
	if err != nil {
		return nil, err
	}
	if is, err := cluster.Is(ctx, pgdb.Of(st)); is || err != nil {
		return nil, cmp.Or(err, errOneNode)
	}
	return st, nil
}

// StoreOfAll returns the store if the schema is compatible with this program. It first migrates a schema on the private
// server, which has no administrator to do that.
func (d *Database) StoreOfAll(ctx context.Context) (*store.Store, error) {
	if d.Server != nil {
		if err := d.Migrate(ctx); err != nil {
			return nil, err
		}
	}
	s, err := store.New(d.Pool, d.Schema)
	if err != nil {
		return nil, err
	}
	d.coordinators = append(d.coordinators, pgdb.Of(s))
	if err := cluster.Check(ctx, pgdb.Of(s)); err != nil {
		return nil, d.suggestSchema(ctx, err)
	}
	if s = s.WithCodec(d.Codec); d.reveal {
		return s, nil
	}
	return s.Redacted(), nil
}

// suggestSchema adds to a missing-schema error the name of a schema that has the tables. Otherwise a user who mistyped
// the name would migrate it and get an empty schema.
func (d *Database) suggestSchema(ctx context.Context, err error) error {
	var schema string
	if !HasType[*migrations.MissingError](err) || d.Pool.QueryRow(ctx, `SELECT min(n.nspname)
		FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE c.relname = 'dead_jobs' AND c.relkind = 'r'`).Scan(&schema) != nil {
		return err
	}
	return &DatabaseError{err, fmt.Sprintf("the tables exist in schema %q: select it with --schema or %s", schema, SchemaEnv)}
}

// IsReadOnly reports whether the server or the role is read-only.
func IsReadOnly(ctx context.Context, pool *pgxpool.Pool) bool {
	var readOnly bool
	return pool.QueryRow(ctx, `SELECT current_setting('transaction_read_only')::boolean`).Scan(&readOnly) == nil && readOnly
}

// Migrate applies the pending migrations.
func (d *Database) Migrate(ctx context.Context) error {
	m, err := migrations.ForPool(d.Pool, d.Schema)
	if err != nil {
		return err
	}
	_, err = m.Up(ctx)
	return err
}

// Connect connects to the database without checking its schema. runsJobs is set by the demo and the
// benchmarks, which prepare statements as applications do.
func (a *App) Connect(ctx context.Context, runsJobs bool) (*Database, error) {
	db := &Database{Schema: a.Schema(), reveal: a.Flags.Reveal}
	a.DB = db
	if err := a.checkSchema(); err != nil {
		return nil, err
	}
	var err error
	if !runsJobs { // the demo's and the benchmarks' workers have no keys
		if db.Codec, err = a.Codec(); err != nil {
			return nil, err
		}
	}
	url := a.DatabaseURL()
	if url == "" {
		if a.settings.err != nil {
			return nil, a.settings.err
		}
		if a.Env("COPPICE_JOB_ID") != "" && !runsJobs { // nobody reads a program's warnings, and its jobs would be lost
			return nil, &DatabaseError{
				errors.New(`no database configured: a program of "coppice work" does not inherit the worker's`),
				"export " + DatabaseEnv + " for the worker, and start it with --env " + DatabaseEnv,
			}
		}
		if err := a.checkOtherDatabase(ctx); err != nil {
			return nil, err
		}
		if !runsJobs { // the demo and benchmarks are expected to use it
			fmt.Fprintf(a.Err, "no database configured (--database-url or %s); using the private PostgreSQL\n", DatabaseEnv)
		}
		server, err := pglocal.Start(ctx, a.PrivateServer())
		if err != nil {
			return nil, StartError(fmt.Errorf("start the private PostgreSQL (neither --database-url nor %s is set): %w", DatabaseEnv, err))
		}
		db.Server, url = server, server.URL()
	}
	if db.Pool, err = ConnectPool(ctx, url, runsJobs || a.inBatches); err != nil {
		return nil, err
	}
	if a.Flags.Node != 0 {
		return db, db.selectNode(ctx, a.Flags.Node)
	}
	return db, nil
}

// CheckConnectionSettings returns the errors in the keys, the schema's name and the URL, without connecting.
func (a *App) CheckConnectionSettings() (errs []error) {
	if _, err := a.Codec(); err != nil {
		errs = append(errs, err)
	}
	if err := a.checkSchema(); err != nil {
		errs = append(errs, err)
	}
	if url := a.DatabaseURL(); url != "" {
		if _, err := parseURL(url); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

func (a *App) checkSchema() error {
	if err := migrations.ValidSchema(a.Schema()); err != nil {
		return &DatabaseError{err, "check --schema or " + SchemaEnv}
	}
	return nil
}

func parseURL(url string) (*pgxpool.Config, error) {
	const expected = "expected a URL such as postgres://user@host:5432/database"
	// pgx would parse another scheme as key=value pairs, and quote the password in its error.
	if scheme, _, found := strings.Cut(url, "://"); found && !strings.ContainsAny(scheme, "= ") &&
		scheme != "postgres" && scheme != "postgresql" {
		return nil, &DatabaseError{fmt.Errorf("%s://... is not a PostgreSQL URL", scheme), expected}
	}
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, &DatabaseError{err, expected}
	}
	return config, nil
}

// StartError wraps an error from starting the private server, with a hint if its directory is the cause.
func StartError(err error) error {
	if HasType[*fs.PathError](err) {
		return &DatabaseError{err, "set " + CacheEnv + " to a writable directory"}
	}
	return &DatabaseError{Err: err}
}

// ConnectPool uses prepared statements only if prepare is set and the connection is direct: most commands run no statement
// twice, and a PgBouncer in transaction mode may not be able to keep them. A mode that the URL names always applies.
func ConnectPool(ctx context.Context, url string, prepare bool) (*pgxpool.Pool, error) {
	config, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	conn := config.ConnConfig
	conn.RuntimeParams["application_name"] = cmp.Or(conn.RuntimeParams["application_name"], "coppice")
	conn.ConnectTimeout = cmp.Or(conn.ConnectTimeout, connectTimeout)
	if !setsPoolSize(url) {
		config.MaxConns = max(min(config.MaxConns, maxPoolSize), config.MinConns, config.MinIdleConns)
	}
	pgdb.ConfigurePool(config)
	pgdb.RereadCredentials(config, url)
	if strings.Contains(url, "default_query_exec_mode") {
		return OpenPool(ctx, config)
	}
	if prepare {
		pool, err := OpenPool(ctx, config.Copy())
		if err != nil || IsDirect(ctx, pool) {
			return pool, err
		}
		pool.Close()
	}
	conn.DefaultQueryExecMode = pgx.QueryExecModeExec
	return OpenPool(ctx, config)
}

// IsDirect reports whether the pool's connections lead straight to PostgreSQL. A pooler announces a process ID of its
// own at login, since the client has no single backend. It prepares no statement.
func IsDirect(ctx context.Context, pool *pgxpool.Pool) (direct bool) {
	err := pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
		return conn.QueryRow(ctx, `SELECT pg_backend_pid() = $1::bigint`, pgx.QueryExecModeExec, conn.Conn().PgConn().PID()).Scan(&direct)
	})
	return err == nil && direct
}

// OpenPool opens a pool and checks that the database is reachable.
func OpenPool(ctx context.Context, config *pgxpool.Config) (*pgxpool.Pool, error) {
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, &DatabaseError{Err: err}
	}
	// The server may still count the connection of a pool that this one replaces.
	began := time.Now()
	mayPass := func(err error) bool { return pgdb.IsTooManyConnections(err) && time.Since(began) < time.Second }
	if err := backoff.Retry(ctx, 10*time.Millisecond, 200*time.Millisecond, mayPass, func() error { return pool.Ping(ctx) }); err != nil {
		pool.Close()
		return nil, &DatabaseError{connectError{err}, "check --database-url or " + DatabaseEnv}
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
func (d *Database) close(ctx context.Context) {
	if d == nil {
		return
	}
	for _, db := range d.coordinators {
		cluster.Close(db)
		db.Pool().Close()
	}
	if d.Pool != nil {
		d.Pool.Close()
	}
	if d.Server != nil {
		_ = d.Server.Close(context.WithoutCancel(ctx)) // the server must stop after Ctrl-C too
	}
}

// DatabaseURL returns the configured URL without surrounding white space. Secrets read from files often end in a
// newline, which would become part of the database name.
func (a *App) DatabaseURL() string {
	return strings.TrimSpace(cmp.Or(a.Flags.databaseURL, a.Env(DatabaseEnv)))
}

// Schema returns the schema from the flag or the environment, or the default one.
func (a *App) Schema() string {
	return cmp.Or(a.Flags.Schema, a.Env(SchemaEnv), migrations.DefaultSchema)
}

// PrivateServer returns the options of the private server.
func (a *App) PrivateServer() pglocal.Options {
	return pglocal.Options{
		Folder:   a.Env(CacheEnv),
		Progress: func(step string) { fmt.Fprintln(a.Err, step+" ...") },
	}
}

// Describe names the database in a prompt or message.
func (d *Database) Describe() string {
	if d.Server != nil {
		return "the private PostgreSQL"
	}
	c := d.Pool.Config().ConnConfig
	return fmt.Sprintf("database %q on %s:%d", c.Database, c.Host, c.Port)
}

// KeysEnv has the encryption keys. They have no flag, since other users can see a command's arguments.
const KeysEnv = "COPPICE_ENCRYPTION_KEYS"

// Codec returns the keyring of the environment, or nil if there is none.
func (a *App) Codec() (store.Codec, error) {
	text := strings.TrimSpace(a.Env(KeysEnv))
	if text == "" {
		return nil, nil
	}
	keyring, err := encryption.ParseKeyring(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %s", KeysEnv, strings.TrimPrefix(err.Error(), "coppice: "))
	}
	return keyring, nil
}
