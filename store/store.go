package store

import (
	"context"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// DefaultSchema is the schema that Coppice's tables live in by default.
const DefaultSchema = pgdb.DefaultSchema

// Store is the operator's API for one schema of one database. It is safe for concurrent use and does not need to be
// closed; the caller owns the pool.
type Store struct {
	handle
	db *pgdb.DB
}

// handle is embedded under an unexported name, for [pgdb.Of].
type handle = pgdb.Handle

func wrap(db *pgdb.DB) *Store { return &Store{handle: pgdb.NewHandle(db), db: db} }

// New returns a store that uses pool. An empty schema means [DefaultSchema]; an invalid schema name is an error.
func New(pool *pgxpool.Pool, schema string) (*Store, error) {
	db, err := pgdb.New(pool, schema)
	if err != nil {
		return nil, err
	}
	return wrap(db), nil
}

// Redacted returns a store for displaying jobs. For hidden queues ([Store.SetHidden]), it returns [Hidden] in place of
// args, results, checkpoints, step results, error texts and stacks. Kinds, keys, tags and metadata are shown. Writes
// are unaffected, and filters still match the real data. This is not access control: anyone who can read the tables
// sees everything.
func (s *Store) Redacted() *Store {
	return wrap(s.db.Redacted())
}

// Schema returns the schema's name as it was given.
func (s *Store) Schema() string {
	return s.db.Schema()
}

// Pool returns the pool that the store runs on.
func (s *Store) Pool() *pgxpool.Pool {
	return s.db.Pool()
}

// CheckSchema reports whether the schema's tables are those that this program was built for. Errors:
// *migrations.MissingError, *migrations.OutdatedError, *migrations.NewerError, each saying what to run.
func (s *Store) CheckSchema(ctx context.Context) error {
	return s.db.CheckSchema(ctx)
}
