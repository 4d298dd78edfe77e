package store

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/migrations"
)

// DefaultSchema is the schema that Coppice's tables live in by default.
const DefaultSchema = "coppice"

// Store runs Coppice's statements on one schema of one database. It is safe for concurrent use and does not need to be
// closed; the caller owns the pool.
type Store struct {
	pool       *pgxpool.Pool
	schema     string // as given
	quoted     string // as SQL
	textParams bool   // the pool sends parameters as text
	statements *statementCache

	// Copies of the store share the following fields.

	resets *resetLimiter
	states *sync.Map // see stateOf
}

// New returns a store that uses pool. An empty schema means [DefaultSchema]; an invalid schema name is an error.
func New(pool *pgxpool.Pool, schema string) (*Store, error) {
	if pool == nil {
		return nil, fmt.Errorf("coppice: a store needs a pool")
	}
	if schema == "" {
		schema = DefaultSchema
	}
	if err := migrations.ValidSchema(schema); err != nil {
		return nil, err
	}
	quoted := pgx.Identifier{schema}.Sanitize()
	return &Store{
		pool: pool, schema: schema, quoted: quoted, textParams: sendsText(pool.Config().ConnConfig),
		statements: newStatementCache(quoted, false), resets: new(resetLimiter), states: new(sync.Map),
	}, nil
}

// Redacted returns a store for displaying jobs. For hidden queues ([Store.SetHidden]), it returns [Hidden] in place of
// args, results, checkpoints, step results, error texts and stacks. Kinds, keys, tags and metadata are shown. Writes
// are unaffected, and filters still match the real data. This is not access control: anyone who can read the tables
// sees everything.
func (s *Store) Redacted() *Store {
	redacted := *s
	redacted.statements = newStatementCache(s.quoted, true)
	return &redacted
}

// Schema returns the schema's name as it was given.
func (s *Store) Schema() string { return s.schema }

// quotedSchema returns the schema's name as an SQL identifier.
func (s *Store) quotedSchema() string { return s.quoted }

// Pool returns the pool that the store runs on.
func (s *Store) Pool() *pgxpool.Pool { return s.pool }

// stateOf returns the store's one value of type T, which starts as the zero value. A protocol keeps what it learns between
// calls, such as batch sizes, in a type of its own, which must be safe for concurrent use.
func stateOf[T any](s *Store) *T {
	key := (*T)(nil)
	state, ok := s.states.Load(key)
	if !ok {
		state, _ = s.states.LoadOrStore(key, new(T))
	}
	return state.(*T)
}

// CheckSchema reports whether the schema's tables are those that this program was built for. Errors:
// *migrations.MissingError, *migrations.OutdatedError, *migrations.NewerError, each saying what to run.
func (s *Store) CheckSchema(ctx context.Context) error {
	return migrations.Check(ctx, s.Pool(), s.schema)
}

// explainMissing adds what to run to an error caused by missing tables. Workers check the schema at startup, but a
// program that only inserts finds out here. An error from a user's trigger is returned unchanged.
func (s *Store) explainMissing(err error) error {
	var pg *pgconn.PgError
	if errors.As(err, &pg) && (pg.Code == "3F000" || pg.Code == "42P01") && !raisedInFunction(pg) {
		return fmt.Errorf("%w: %w", &migrations.MissingError{Schema: s.schema, Want: migrations.Latest()}, err)
	}
	return err
}
