package pgdb

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/store/storetype"
)

// DefaultSchema is the schema that Coppice's tables live in by default.
const DefaultSchema = "coppice"

// DB runs Coppice's statements on one schema of one database. It is safe for concurrent use and does not need to be
// closed; the caller owns the pool.
type DB struct {
	pool       *pgxpool.Pool
	schema     string // as given
	quoted     string // as SQL
	textParams bool   // the pool sends parameters as text
	statements *statementCache
	cipher     payload.Cipher
	lend       Lender // see UseTestTx; otherwise nil

	// Redacted copies share the following fields.

	resets   *resetLimiter
	spares   *spares
	shortage *shortage
	calls    *callWatch // nil unless the pool looks for the primary among several hosts
	states   *sync.Map  // see StateOf
	shared   *sync.Map  // see SharedStateOf
}

// New returns a DB that uses pool. An empty schema means [DefaultSchema]; an invalid schema name is an error.
func New(pool *pgxpool.Pool, schema string) (*DB, error) {
	if pool == nil {
		return nil, errors.New("coppice: a store needs a pool")
	}
	config := pool.Config()
	if schema == "" {
		schema = defaultSchema(config.ConnConfig)
	}
	if err := migrations.ValidSchema(schema); err != nil {
		return nil, err
	}
	quoted := pgx.Identifier{schema}.Sanitize()
	db := &DB{
		pool: pool, schema: schema, quoted: quoted, textParams: SendsText(config.ConnConfig),
		statements: newStatementCache(quoted, false), resets: new(resetLimiter), spares: newSpares(config), states: new(sync.Map),
		shared: new(sync.Map), shortage: newShortage(),
	}
	if candidateHosts(&config.ConnConfig.Config) != nil {
		db.calls = &callWatch{slow: map[*net.Conn]bool{}}
	}
	return db, nil
}

// Redacted returns a copy of db for displaying jobs. In its statements {redact} is true, so that they withhold the data
// of hidden queues (see jobsql.RedactText). Writes and filters are unaffected.
func (db *DB) Redacted() *DB {
	redacted := *db
	redacted.statements = newStatementCache(db.quoted, true)
	return &redacted
}

// WithCodec returns a copy of db whose [DB.Cipher] uses codec, which may be nil.
func (db *DB) WithCodec(codec storetype.Codec) *DB {
	encrypting := *db
	encrypting.cipher = payload.NewCipher(codec)
	return &encrypting
}

// Like returns a copy of db that redacts and encrypts as other does. Their schemas must have the same name.
func Like(db, other *DB) *DB {
	like := *db
	like.statements, like.cipher = other.statements, other.cipher
	return &like
}

// Cipher returns what encrypts and decrypts payloads. Without a codec, it stores them as they are.
func (db *DB) Cipher() payload.Cipher { return db.cipher }

// Schema returns the schema's name as it was given.
func (db *DB) Schema() string { return db.schema }

// QuotedSchema returns the schema's name as an SQL identifier.
func (db *DB) QuotedSchema() string { return db.quoted }

// Pool returns the pool that the DB runs on.
func (db *DB) Pool() *pgxpool.Pool { return db.pool }

// StateOf returns the DB's one value of type T, which starts as the zero value. A protocol keeps what it learns between
// calls, such as batch sizes, in a type of its own, which must be safe for concurrent use.
func StateOf[T any](db *DB) *T { return stateIn[T](db.states) }

// SharedStateOf is [StateOf] for a value that a coordinator's DB has in common with those of its nodes, such as an observer.
func SharedStateOf[T any](db *DB) *T { return stateIn[T](db.shared) }

// ShareState gives a node's DB, before its first use, the coordinator's values of [SharedStateOf].
func ShareState(node, coordinator *DB) { node.shared = coordinator.shared }

func stateIn[T any](states *sync.Map) *T {
	key := (*T)(nil)
	state, ok := states.Load(key)
	if !ok {
		state, _ = states.LoadOrStore(key, new(T))
	}
	return state.(*T)
}

// CheckSchema reports whether the schema's tables are those that this program was built for. Errors:
// *migrations.MissingError, *migrations.OutdatedError, *migrations.NewerError, each saying what to run.
func (db *DB) CheckSchema(ctx context.Context) error {
	return db.WithConn(ctx, AdHoc(), func(conn *pgx.Conn) error { return migrations.Check(ctx, conn, db.schema) })
}

// RecheckSchema is [DB.CheckSchema] for a program that is running. It returns only errors for which [IsWrongVersion] holds, since such a
// program outlasts an outage, and a schema that is being restored.
func (db *DB) RecheckSchema(ctx context.Context) error {
	o := TxOptions{Retry: NoRetry, PoolWait: ShortPoolWait}
	if err := db.WithConn(ctx, o, func(conn *pgx.Conn) error { return migrations.Check(ctx, conn, db.schema) }); IsWrongVersion(err) {
		return err
	}
	return nil
}

// IsWrongVersion reports whether err means that the schema is too old or too new for this program.
func IsWrongVersion(err error) bool {
	return errors.As(err, new(*migrations.OutdatedError)) || errors.As(err, new(*migrations.NewerError))
}

// ExplainMissing adds what to run to an error caused by missing tables. Workers check the schema at startup, but a
// program that only inserts finds out here. An error from a user's trigger is returned unchanged. It also applies
// [ExplainEncoding].
func (db *DB) ExplainMissing(err error) error {
	var pg *pgconn.PgError
	if errors.As(err, &pg) && (pg.Code == "3F000" || pg.Code == "42P01") && !RaisedInFunction(pg) {
		return fmt.Errorf("%w: %w", &migrations.MissingError{Schema: db.schema, Want: migrations.Latest()}, err)
	}
	return ExplainEncoding(err)
}

// Handle lets the public store.Store, which embeds it, give its DB to other packages without exporting a name.
type Handle struct {
	db   *DB
	wrap *func(*DB) any // a pointer, so that stores stay comparable
}

// NewHandle returns the handle of the store that wrap creates for db.
func NewHandle[S any](db *DB, wrap func(*DB) S) Handle {
	return Handle{db, new(func(db *DB) any { return wrap(db) })}
}

func (h Handle) unwrap() *DB { return h.db }

func (h Handle) rewrap(db *DB) any { return (*h.wrap)(db) }

// With returns a *store.Store for db, given any other.
func With[S interface{ rewrap(db *DB) any }](store S, db *DB) S { return store.rewrap(db).(S) }

// Store is a *store.Store, or a type that embeds one.
type Store interface{ unwrap() *DB }

// Of returns the DB of a store.
func Of(store Store) *DB { return store.unwrap() }
