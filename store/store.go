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

// Store runs Coppice's statements on one schema of one database. It is safe for concurrent use and does not need to be
// closed; the caller owns the pool.
type Store struct {
	pool   pinnedPool
	schema string            // as given
	quoted string            // as SQL
	names  *strings.Replacer // fills in placeholders
	anew   *anew
	most   *sizes

	searches *searches

	sessions  *sessions
	sendsText bool // the pool sends parameters as text

	minLocated int // the constant, except in tests

	// Statements of the hot paths, with their names filled in once.

	claimSQL        searchSQL
	carefulSQL      searchSQL // checks whether a careful claim is needed
	admitSQL        searchSQL
	flowSQL         searchSQL
	leftSQL         searchSQL
	unblockedSQL    searchSQL
	unparkSQL       string
	unparkedSQL     string
	markSQL         string
	promoteSQL      string
	nextDueSQL      string
	lockSQL         string
	lockDeadSQL     string
	completeByID    completeSQL
	completeLocated completeSQL
	deadLetterSQL   string
	rescheduleSQL   string
	stopSQL         string
	endSQL          string
	insertPlainSQL  string
	insertOnceSQL   string
	insertAloneSQL  string
	insertKnownSQL  string
	insertKeyedSQL  string
	drawSQL         string
	holdersSQL      string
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
	s := &Store{pool: pinnedPool{pool}, schema: schema, quoted: pgx.Identifier{schema}.Sanitize(), anew: new(anew), most: new(sizes)}
	s.searches, s.minLocated = new(searches), minLocated
	s.sessions, s.sendsText = new(sessions), sendsText(pool.Config().ConnConfig)
	s.names = strings.NewReplacer(s.placeholders(false)...)
	s.claimSQL = s.searching(claimSQL)
	s.carefulSQL = s.searching(carefulSQL)
	s.admitSQL = s.searching(admitSQL)
	s.flowSQL = s.searching(flowSQL)
	s.leftSQL = s.searching(leftSQL)
	s.unblockedSQL = s.searching(unblockedSQL)
	s.promoteSQL = s.sql(promoteSQL)
	s.unparkSQL = s.sql(unparkSQL)
	s.unparkedSQL = s.sql(unparkedSQL)
	s.markSQL = s.sql(markSQL)
	s.nextDueSQL = s.sql(nextDueSQL)
	s.lockSQL = s.sql(lockSQL)
	s.lockDeadSQL = s.sql(lockDeadSQL)
	s.completeByID = s.completing(completeByIDSQL)
	s.completeLocated = s.completing(completeLocatedSQL)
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
func (s *Store) Pool() *pgxpool.Pool { return s.pool.Pool }

// PoolExhausted reports whether every connection that the pool may open is in use, so that the next caller
// has to wait for one.
func (s *Store) PoolExhausted() bool {
	stat := s.pool.Stat()
	return stat.AcquiredConns() >= stat.MaxConns()
}

// PoolPrepares reports whether the pool has a hook that receives the acquiring caller's context. Such a hook may
// prepare a connection for one caller, so two callers' statements may need different connections.
func (s *Store) PoolPrepares() bool { return prepareHook(s.pool.Config()) != nil }

// prepareHook returns the hook that the pool calls before handing out a connection, in the form of
// [pgxpool.Config.PrepareConn], or nil if there is none.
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

// acquire gets a connection from the pool. The pool pings idle connections before handing them out, which can take 15
// minutes for each one that a router has dropped, so acquire resets the pool after pongWithin. The error distinguishes
// an exhausted pool from an unreachable server.
func (s *Store) acquire(ctx context.Context) (*pgxpool.Conn, error) {
	renewPatience(ctx)
	limited, cancel := ctx, context.CancelFunc(func() {})
	if !s.PoolExhausted() { // a timeout would lose our place among the pool's waiters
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

// placeholders returns pairs of a placeholder and its SQL. {s} is the schema. {seq} and {workers} are the job and
// worker id sequences and {history} is the history table, each as a regclass. {discreet} is whether the store redacts
// the data that queues hide.
func (s *Store) placeholders(discreet bool) []string {
	return []string{
		"{s}", s.quoted,
		"{seq}", literal(s.quoted+".job_ids") + "::regclass", "{workers}", literal(s.quoted+".worker_ids") + "::regclass",
		"{history}", literal(s.quoted+".history") + "::regclass", "{discreet}", strconv.FormatBool(discreet),
	}
}

// sql fills in a statement's placeholders.
func (s *Store) sql(text string) string { return s.names.Replace(text) }

// millis converts a duration to milliseconds for use as an SQL parameter.
func millis(d time.Duration) int64 { return d.Milliseconds() }

// CheckSchema reports whether the schema's tables are those that this program was built for. Errors:
// *migrations.MissingError, *migrations.OutdatedError, *migrations.NewerError, each saying what to run.
func (s *Store) CheckSchema(ctx context.Context) error {
	return migrations.Check(ctx, s.Pool(), s.schema)
}

// explainMissing adds what to run to an error caused by missing tables. Workers check the schema at startup, but a
// program that only inserts finds out here. An error from a user's trigger is returned unchanged.
func (s *Store) explainMissing(err error) error {
	var pg *pgconn.PgError
	if errors.As(err, &pg) && (pg.Code == "3F000" || pg.Code == "42P01") && !byTrigger(pg) {
		return fmt.Errorf("%w: %w", &migrations.MissingError{Schema: s.schema, Want: migrations.Latest()}, err)
	}
	return err
}
