package store

import (
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
)

// DefaultSchema is the default schema of Coppice's tables, "coppice".
const DefaultSchema = pgdb.DefaultSchema

// Page sizes of every list.
const (
	DefaultPage = jobsql.DefaultPage // 100 rows, if the limit is zero or negative
	MaxPage     = jobsql.MaxPage     // 1,000 rows; larger limits are reduced to this
)

// Store is the operator's API for one schema of one database. It is safe for concurrent use and does not need to be
// closed; the caller owns the pool.
type Store struct {
	handle
	db *pgdb.DB
}

// handle is embedded under an unexported name, for [pgdb.Of].
type handle = pgdb.Handle

func wrap(db *pgdb.DB) *Store { return &Store{handle: pgdb.NewHandle(db, wrap), db: db} }

// New returns a store that uses pool. It performs no I/O. An empty schema means [DefaultSchema]; an invalid schema name
// is an error.
func New(pool *pgxpool.Pool, schema string) (*Store, error) {
	db, err := pgdb.New(pool, schema)
	if err != nil {
		return nil, err
	}
	return wrap(db), nil
}

// Hidden replaces every value that a [Store.Redacted] store withholds. In JSON values it appears as a JSON string.
const Hidden = jobsql.Hidden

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

// Pool returns the store's connection pool.
func (s *Store) Pool() *pgxpool.Pool {
	return s.db.Pool()
}

// By identifies the actor of a change and the reason for it, for the audit log.
type By = storetype.By

// Limits of a [By], in bytes.
const (
	MaxActorBytes  = storetype.MaxActorBytes  // 256
	MaxReasonBytes = storetype.MaxReasonBytes // 2,048
)
