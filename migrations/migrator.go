package migrations

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/pressly/goose/v3"
)

// ErrUnknownVersion is wrapped by the error that [Migrator.UpTo] returns for a version that this program has no migration for.
var ErrUnknownVersion = errors.New("unknown version")

// Migrator applies the migrations of one schema in one database. It
// holds no connection between calls, needs no closing, and is safe for concurrent
// use. The zero value is not usable: see [New] and [ForPool].
type Migrator struct {
	files   fs.FS // the embedded migrations, except in tests
	schema  string
	config  *pgx.ConnConfig
	options []stdlib.OptionOpenDB
	report  func(line string) // nil: no progress is reported
}

// Applied is one migration that a call has applied, or whose objects it has dropped.
type Applied struct {
	// Version is the migration's number, from 1.
	Version int64
	// Name is its file's name.
	Name string
	// Took is how long it ran. An empty schema gets all migrations at once: the first has the whole time, and the others zero.
	Took time.Duration
}

// New returns the migrator of schema in the database that url names: a PostgreSQL
// URL or key=value string, in pgx's format. An empty url means the PG* environment
// variables. It does not connect yet.
//
// Errors: url cannot be parsed; a wrapped [ErrSchemaName] if the name is invalid.
func New(url, schema string) (*Migrator, error) {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, fmt.Errorf("parse the database URL: %w", err)
	}
	return forConfig(config, schema)
}

// ForPool returns the migrator of schema in the database of pool. It connects with
// the pool's settings and its BeforeConnect and AfterConnect hooks, so rotating
// credentials work, but takes no connection from it.
//
// Errors: a wrapped [ErrSchemaName] if the name is invalid.
func ForPool(pool *pgxpool.Pool, schema string) (*Migrator, error) {
	config := pool.Config()
	var options []stdlib.OptionOpenDB
	if config.BeforeConnect != nil {
		options = append(options, stdlib.OptionBeforeConnect(config.BeforeConnect))
	}
	if config.AfterConnect != nil {
		options = append(options, stdlib.OptionAfterConnect(config.AfterConnect))
	}
	return forConfig(config.ConnConfig, schema, options...)
}

// forConfig returns the migrator that connects with config, which it changes.
func forConfig(config *pgx.ConnConfig, schema string, options ...stdlib.OptionOpenDB) (*Migrator, error) {
	if err := ValidSchema(schema); err != nil {
		return nil, err
	}
	// No prepared statements: PgBouncer in transaction mode could not keep them.
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	// goose records when it applied a migration without a time zone. PgBouncer
	// supports this parameter.
	config.RuntimeParams["timezone"] = "UTC"
	// This mode reads times as text, which pgx parses only in this style. PgBouncer supports it too.
	config.RuntimeParams["datestyle"] = "ISO, MDY"
	return &Migrator{files: embedded, schema: schema, config: config, options: options}, nil
}

// Schema returns the name of the schema, unquoted.
func (m *Migrator) Schema() string { return m.schema }

// Up applies all pending migrations in order and returns them. It is not an error
// if there are none. Each is applied in a transaction of its own, unless
// its file says otherwise, and stays applied if a later one fails: the ones
// before it are returned along with the error. The schema is created if it does not
// exist. A newer schema that the program can use is left unchanged.
//
// An empty schema instead gets the result of all migrations in one transaction, which does not wait for other transactions.
// The package comment describes an upgrade under an advisory lock of the caller.
//
// Errors: a wrapped [ErrWorkersRunning] if a pending migration needs a stop. Up does not wait for the workers.
// *[NewerError], *[TakenError] or *[LostError], and nothing is changed, if the schema is
// too new for the program, or its version table belongs to another application or is lost.
// *[CoordinatorError] on a Citus coordinator whose nodes have the schema. Any other error comes from the server.
func (m *Migrator) Up(ctx context.Context) ([]Applied, error) {
	return m.up(ctx, math.MaxInt64)
}

// UpTo is like [Migrator.Up] but stops after the given version. If the program has
// no such migration, the error wraps [ErrUnknownVersion].
func (m *Migrator) UpTo(ctx context.Context, version int64) ([]Applied, error) {
	if err := checkKnown(m.files, version); err != nil {
		return nil, err
	}
	return m.up(ctx, version)
}

// up applies the pending migrations up to and including the version last.
func (m *Migrator) up(ctx context.Context, last int64) ([]Applied, error) {
	// Usually there is nothing to do, and checking that needs no lock.
	if err := m.Check(ctx); err == nil || isBadVersionTable(err) {
		return nil, err
	}
	done := []Applied{}
	err := m.withLock(ctx, func(db *sql.DB) (err error) {
		if err := ensureSchema(ctx, db, m.schema); err != nil {
			return err
		}
		// A newer program may have held the lock meanwhile.
		checkErr := m.check(ctx, db)
		if checkErr == nil || errors.As(checkErr, new(*NewerError)) {
			return checkErr
		}
		if outdated, ok := errors.AsType[*OutdatedError](checkErr); ok {
			if err := m.checkStopped(ctx, db, outdated.Have, last); err != nil {
				return err
			}
		}
		if !isEmpty(checkErr) {
			if err := m.recordDeclared(ctx, db); err != nil {
				return err
			}
		}
		if err := m.advanceVersionIDs(ctx, db); err != nil {
			return err
		}
		if isEmpty(checkErr) {
			done, err = retryOnLockFailure(ctx, func() ([]Applied, error) { return m.install(ctx, db, last) })
			if err != nil {
				return err
			}
		}
		later, err := m.upgrade(ctx, db, last)
		done = append(done, later...)
		return explainRefusal(err)
	})
	return done, m.wrap("migrate up", err)
}

// isBadVersionTable reports whether err means that the version table does not describe Coppice's tables.
func isBadVersionTable(err error) bool {
	return errors.As(err, new(*TakenError)) || errors.As(err, new(*LostError))
}

// withLock calls do with connections to the database, while no other migration of the schema is running.
func (m *Migrator) withLock(ctx context.Context, do func(*sql.DB) error) error {
	local, err := m.forCitus(ctx)
	if err != nil {
		return err
	}
	db, closeAll := local.open()
	defer closeAll()
	release, err := lock(ctx, db, m.schema, m.report)
	if err != nil {
		return err
	}
	defer release()
	stop := m.watch(ctx)
	defer stop()
	return do(db)
}

// withProvider calls do with connections to the database and a goose provider on
// them, and closes them.
func (m *Migrator) withProvider(do func(*sql.DB, *goose.Provider) error) error {
	db, closeAll := m.open()
	defer closeAll()
	provider, err := newProvider(db, rendered{files: m.files, schema: m.schema})
	if err != nil {
		return err
	}
	return do(db, provider)
}

// newProvider returns a goose provider that applies files.
func newProvider(db *sql.DB, files rendered) (*goose.Provider, error) {
	store, err := newVersions(files.schema)
	if err != nil {
		return nil, err
	}
	return goose.NewProvider("", db, files,
		goose.WithStore(store),
		// Migrations that the program registered with goose for its own tables are not ours.
		goose.WithDisableGlobalRegistry(true))
}

// hasVersionTable reports whether the schema has a version table.
func (m *Migrator) hasVersionTable(ctx context.Context, db *sql.DB) (bool, error) {
	store, err := newVersions(m.schema)
	if err != nil {
		return false, err
	}
	return store.TableExists(ctx, db)
}

// advanceVersionIDs moves the version table's sequence past its rows. Logical replication copies the rows but not the
// sequence, and the next migration could not be recorded.
func (m *Migrator) advanceVersionIDs(ctx context.Context, db *sql.DB) error {
	exists, err := m.hasVersionTable(ctx, db)
	if err != nil || !exists {
		return err
	}
	// Reads the whole version table; no locks.
	//nolint:gosec // the table's name is quoted
	_, err = db.ExecContext(ctx, `SELECT setval(s.name, v.id)
		FROM (SELECT max(id) AS id FROM `+versionTable(m.schema)+`) v, pg_get_serial_sequence($1, 'id') AS s(name)
		WHERE v.id > coalesce(pg_sequence_last_value(s.name::regclass), 0)`, versionTable(m.schema))
	if err != nil {
		return fmt.Errorf("advance the version table's sequence: %w", err)
	}
	return nil
}

// wrap adds the operation and the schema to err, except to errors that name them.
func (m *Migrator) wrap(operation string, err error) error {
	if err == nil || errors.As(err, new(*NewerError)) || errors.As(err, new(*CoordinatorError)) {
		return err
	}
	return fmt.Errorf("%s schema %q: %w", operation, m.schema, err)
}

// applied converts goose's results, including those before a migration that failed.
func applied(results []*goose.MigrationResult, err error) ([]Applied, error) {
	var partial *goose.PartialError
	if errors.As(err, &partial) {
		results = partial.Applied
	}
	done := make([]Applied, 0, len(results))
	for _, r := range results {
		done = append(done, Applied{Version: r.Source.Version, Name: path.Base(r.Source.Path), Took: r.Duration})
	}
	return done, err
}

// checkKnown returns [ErrUnknownVersion] if the program has no migration of that version.
func checkKnown(files fs.FS, version int64) error {
	if !slices.ContainsFunc(sources(files), func(s source) bool { return s.version == version }) {
		return fmt.Errorf("%w %d: the newest is %d", ErrUnknownVersion, version, latest(files))
	}
	return nil
}
