package store

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/migrations"
)

// DefaultSchema is the schema that Coppice's tables live in unless told otherwise.
const DefaultSchema = "coppice"

// Store runs Coppice's statements on one schema of one database. It is safe for concurrent use and holds
// nothing that needs closing; the pool is its maker's.
type Store struct {
	pool   *pgxpool.Pool
	schema string            // as given
	quoted string            // as SQL
	names  *strings.Replacer // fills in placeholders
	anew   *anew
	most   *sizes

	// Statements of the hot paths, with their names filled in once.

	claimSQL         string
	claimWithinSQL   string
	carefulSQL       string // whether the next one must be careful
	unparkSQL        string
	admitSQL         string
	flowSQL          string
	leftSQL          string
	markSQL          string
	promoteSQL       string
	nextDueSQL       string
	lockSQL          string
	lockAboveSQL     string
	lockDeadSQL      string
	completeSQL      string // of jobs outside trees
	completeKeyedSQL string // of those with groups or limits
	completeTreeSQL  string // of members of trees
	deadLetterSQL    string
	rescheduleSQL    string
	stopSQL          string
	endSQL           string
	insertPlainSQL   string
	insertOnceSQL    string
	insertAloneSQL   string
	insertKnownSQL   string
	insertKeyedSQL   string
	drawSQL          string
	holdersSQL       string
}

// New makes a store on a pool. An empty schema is [DefaultSchema]; a name that cannot be one is refused.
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
	s := &Store{pool: pool, schema: schema, quoted: pgx.Identifier{schema}.Sanitize(), anew: new(anew), most: new(sizes)}
	s.names = strings.NewReplacer(s.placeholders(false)...)
	s.claimSQL = s.sql(claimSQL)
	s.claimWithinSQL = s.sql(claimWithinSQL)
	s.promoteSQL = s.sql(promoteSQL)
	s.carefulSQL = s.sql(carefulSQL)
	s.unparkSQL = s.sql(unparkSQL)
	s.admitSQL = s.sql(admitSQL)
	s.flowSQL = s.sql(flowSQL)
	s.leftSQL = s.sql(leftSQL)
	s.markSQL = s.sql(markSQL)
	s.nextDueSQL = s.sql(nextDueSQL)
	s.lockSQL = s.sql(lockSQL)
	s.lockAboveSQL = s.sql(lockAboveSQL)
	s.lockDeadSQL = s.sql(lockDeadSQL)
	s.completeSQL = s.sql(completeSQL)
	s.completeKeyedSQL = s.sql(completeKeyedSQL)
	s.completeTreeSQL = s.sql(completeTreeSQL)
	s.deadLetterSQL = s.sql(deadLetterSQL)
	s.rescheduleSQL = s.sql(rescheduleSQL)
	s.stopSQL = s.sql(stopSQL)
	s.endSQL = s.sql(endSQL)
	s.insertPlainSQL = s.sql(insertPlainSQL)
	s.insertOnceSQL = s.sql(insertOnceSQL)
	s.insertAloneSQL = s.sql(insertAloneSQL)
	s.insertKnownSQL = s.sql(insertKnownSQL)
	s.insertKeyedSQL = s.sql(insertKeyedSQL)
	s.drawSQL = s.sql(drawSQL)
	s.holdersSQL = s.sql(holdersSQL)
	return s, nil
}

// Schema returns the schema's name as it was given.
func (s *Store) Schema() string { return s.schema }

// Pool returns the pool that the store runs on.
func (s *Store) Pool() *pgxpool.Pool { return s.pool }

// PoolExhausted reports whether every connection that the pool may open is in use, so that the next caller
// has to wait for one.
func (s *Store) PoolExhausted() bool {
	stat := s.pool.Stat()
	return stat.AcquiredConns() >= stat.MaxConns()
}

// PoolPrepares reports whether the pool has a hook that gets the context for which a connection is acquired, and
// may prepare it for that: the statements of two callers may need different connections then.
func (s *Store) PoolPrepares() bool { return prepareHook(s.pool.Config()) != nil }

// prepareHook is what a pool calls before it gives a connection out, as [pgxpool.Config.PrepareConn]; nil: nothing.
func prepareHook(c *pgxpool.Config) func(context.Context, *pgx.Conn) (bool, error) {
	older := c.BeforeAcquire //nolint:staticcheck // programs have it still
	if c.PrepareConn != nil || older == nil {
		return c.PrepareConn
	}
	return func(ctx context.Context, conn *pgx.Conn) (bool, error) { return older(ctx, conn), nil }
}

// pongWithin is how long an idle connection has to answer a ping, or a new one to be made, before the pool
// is reset.
const pongWithin = 5 * time.Second

// acquire gets a connection of the pool. The pool pings a connection that was idle before it gives it out,
// and if a router has forgotten the connection, that may take a quarter of an hour for each. So after
// pongWithin the pool is reset, and makes new ones. The error tells a pool that is too small from a server
// that cannot be reached.
func (s *Store) acquire(ctx context.Context) (*pgxpool.Conn, error) {
	renewPatience(ctx)
	limited, cancel := ctx, context.CancelFunc(func() {})
	if !s.PoolExhausted() { // else it would lose its place in the line
		limited, cancel = context.WithTimeout(ctx, pongWithin)
	}
	conn, err := s.pool.Acquire(limited)
	over := limited.Err() != nil
	cancel()
	if err != nil && over && ctx.Err() == nil {
		if !s.PoolExhausted() {
			s.pool.Reset()
		}
		conn, err = s.pool.Acquire(ctx)
	}
	switch {
	case err == nil:
		return conn, nil
	case errors.Is(err, context.DeadlineExceeded) && s.PoolExhausted():
		return nil, fmt.Errorf("get a connection: all %d of the pool are taken: %w", s.pool.Stat().MaxConns(), err)
	}
	return nil, fmt.Errorf("get a connection: %w", err)
}

// placeholders are the words that statements contain in braces, each with its SQL: {s} is the schema; {seq}
// and {workers} are the sequences of jobs' and workers' ids, and {history} is that table, each as a
// regclass; {discreet} is whether the store withholds what queues hide.
func (s *Store) placeholders(discreet bool) []string {
	return []string{
		"{s}", s.quoted,
		"{seq}", literal(s.quoted+".job_ids") + "::regclass", "{workers}", literal(s.quoted+".worker_ids") + "::regclass",
		"{history}", literal(s.quoted+".history") + "::regclass", "{discreet}", strconv.FormatBool(discreet),
	}
}

// sql fills in a statement's placeholders.
func (s *Store) sql(text string) string { return s.names.Replace(text) }

// millis is how durations travel to SQL.
func millis(d time.Duration) int64 { return d.Milliseconds() }

// CheckSchema reports whether the schema's tables are those that this program was built for. Errors:
// *migrations.MissingError, *migrations.OutdatedError, *migrations.NewerError, each saying what to run.
func (s *Store) CheckSchema(ctx context.Context) error {
	return migrations.Check(ctx, s.pool, s.schema)
}

// explainMissing makes the error of a statement whose tables are missing say what to run. Workers check the
// schema when they start; a program that only inserts learns of it here. Tables that a user's trigger misses
// are left to its own error.
func (s *Store) explainMissing(err error) error {
	var pg *pgconn.PgError
	if errors.As(err, &pg) && (pg.Code == "3F000" || pg.Code == "42P01") && !byTrigger(pg) {
		return fmt.Errorf("%w: %w", &migrations.MissingError{Schema: s.schema, Want: migrations.Latest()}, err)
	}
	return err
}
