package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// scoutPages is how many table pages one statement reads, unless that times out.
const scoutPages = 2_048

// scoutSQL lists what claimSQL would pick, by jobs_ready. No locks.
const scoutSQL = `SELECT j.priority, j.run_at, j.id FROM {s}.jobs j WHERE j.state = 'ready' AND ` + mayStart + `
ORDER BY j.priority, j.run_at, j.id LIMIT $4::integer`

// scoutPagesSQL is scoutSQL for the pages of the table from $5 to before $6. It uses no index, since the state is part
// of an expression. No locks.
const scoutPagesSQL = `SELECT j.priority, j.run_at, j.id FROM {s}.jobs j WHERE j.state || '' = 'ready' AND ` + mayStart + `
	AND j.ctid >= (SELECT format('(%s,0)', $5::bigint)::tid) AND j.ctid < (SELECT format('(%s,0)', $6::bigint)::tid)
ORDER BY j.priority, j.run_at, j.id LIMIT $4::integer`

// scoutDueSQL lists what promoteSQL would pick from the front, by jobs_scheduled, whose order has no priority. No locks.
const scoutDueSQL = `SELECT 0::smallint, j.run_at, j.id FROM {s}.jobs j WHERE j.state = 'scheduled' AND ` + isDue + `
ORDER BY j.run_at, j.id LIMIT $2::integer`

// scoutDuePagesSQL is scoutDueSQL for the pages from $3 to before $4, like scoutPagesSQL.
const scoutDuePagesSQL = `SELECT 0::smallint, j.run_at, j.id FROM {s}.jobs j WHERE j.state || '' = 'scheduled' AND ` + isDue + `
	AND j.ctid >= (SELECT format('(%s,0)', $3::bigint)::tid) AND j.ctid < (SELECT format('(%s,0)', $4::bigint)::tid)
ORDER BY j.run_at, j.id LIMIT $2::integer`

// tablePagesSQL reads the number of pages of the table $1. No rows, no row locks.
const tablePagesSQL = `SELECT pg_relation_size($1::text::regclass) / current_setting('block_size')::integer`

// ScoutRequest says which jobs [Store.Scout] looks for.
type ScoutRequest struct {
	Queue                    string        // the one queue to search
	WorkKinds, FinalizeKinds []string      // as in [ClaimRequest]
	Limit                    int           // maximum number of jobs, at least 1
	Patience                 time.Duration // timeout for each response from the server; must be positive
}

// Scouted is the result of [Store.Scout].
type Scouted struct {
	Ready      []Position    // the first ready jobs, in queue order; one that changed during the search may be missing
	PromotedTo Position      // as in [Claimed]; jobs that the server refused also remain before it
	At         time.Time     // when the search began, by the database's clock
	Took       time.Duration // server time of the searches from the front of the queue; 0 with CutOff
	CutOff     bool          // one of them timed out, and the table was read instead
}

// Scout makes a queue's first due jobs ready and then finds its first ready jobs without keys, however many dead index
// entries precede them (docs/internals.md, Claim). It may be slow, so it uses a connection outside the pool if the
// server allows one. Locks: the due jobs, SKIP LOCKED.
func (s *Store) Scout(ctx context.Context, r ScoutRequest) (*Scouted, error) {
	var got Scouted
	var due []Position
	err := s.withOwnConn(ctx, r.Patience, func(run runSteps) error {
		err := run(step{sql: `SELECT now()`, rows: oneValue(&got.At)})
		if err != nil {
			return err
		}
		if err = run(r.gatherDue(&due, s.sql(scoutDueSQL)), got.addTime()); err == nil {
			err = s.promoteThese(run, r.Queue, due)
		}
		if err == nil {
			err = run(r.gatherReady(&got.Ready, s.sql(scoutSQL)), got.addTime())
		}
		got.CutOff = tookTooLong(ctx, err)
		return err
	})
	if got.CutOff {
		got.Took = 0
		due, got.Ready, err = s.scoutTable(ctx, r)
	}
	if err != nil {
		return nil, fmt.Errorf("look for ready jobs of queue %q: %w", r.Queue, err)
	}
	if got.PromotedTo = (Position{RunAt: got.At}); len(due) == r.Limit {
		got.PromotedTo = due[len(due)-1]
	}
	return &got, nil
}

// promoteThese makes due jobs ready, except those that the server refuses or cancels even on their own.
func (s *Store) promoteThese(run runSteps, queue string, due []Position) error {
	return inParts(new(BatchSize), column(due, func(p Position) int64 { return int64(p.ID) }), func(ids []int64) error {
		return run(step{sql: s.sql(promoteTheseSQL), args: []any{queue, ids}})
	}, func(int64, error) error { return nil })
}

// addTime is a step that adds the duration of its transaction to Took.
func (s *Scouted) addTime() step {
	return step{sql: `SELECT ` + nanos("clock_timestamp() - now()"), rows: func(rows pgx.Rows) error {
		took, err := pgx.CollectOneRow(rows, pgx.RowTo[int64])
		s.Took += time.Duration(took)
		return err
	}}
}

// scoutTable does a scout's work without searching an index. It reads the table twice, because a job that is made ready
// moves to any page.
func (s *Store) scoutTable(ctx context.Context, r ScoutRequest) (due, ready []Position, err error) {
	err = s.inSlices(ctx, r.Patience, func(from, to int64) step { return r.gatherDue(&due, s.sql(scoutDuePagesSQL), from, to) })
	if err == nil && len(due) > 0 {
		err = s.withOwnConn(ctx, r.Patience, func(run runSteps) error { return s.promoteThese(run, r.Queue, due) })
		if tookTooLong(ctx, err) { // a job that hangs must not hide the ready ones
			err = nil
		}
	}
	if err == nil {
		err = s.inSlices(ctx, r.Patience, func(from, to int64) step { return r.gatherReady(&ready, s.sql(scoutPagesSQL), from, to) })
	}
	return due, ready, err
}

// inSlices runs a step for ranges of the pages of jobs, and halves a range that takes too long. A range of pages bounds the
// work of a statement; a range of index keys does not, because no query can tell where the dead entries are.
func (s *Store) inSlices(ctx context.Context, patience time.Duration, read func(from, to int64) step) error {
	var size BatchSize
	for from, n := 0, 0; ; size.CutOff(n) { // reconnects, since transaction_timeout closes the connection
		n = 0 // a failure to connect is not the fault of a slice
		err := s.withOwnConn(ctx, patience, func(run runSteps) error {
			var pages int
			if err := run(step{sql: tablePagesSQL, args: []any{s.quoted + ".jobs"}, rows: oneValue(&pages)}); err != nil {
				return err
			}
			for ; from < pages; from += n {
				n = size.Of(min(scoutPages, pages-from))
				if err := run(read(int64(from), int64(from+n))); err != nil {
					return err
				}
				size.Through(n)
			}
			return nil
		})
		if !tookTooLong(ctx, err) || n <= 1 {
			return err
		}
	}
}

// tookTooLong reports whether a statement hit a server timeout or ScoutRequest.Patience while ctx is still live.
func tookTooLong(ctx context.Context, err error) bool {
	return ctx.Err() == nil && (IsStatementCancelled(err) || errors.Is(err, context.DeadlineExceeded))
}

// gatherReady and gatherDue supply the parameters of scoutSQL and scoutDueSQL, followed by more.
func (r ScoutRequest) gatherReady(into *[]Position, text string, more ...any) step {
	return r.gather(into, text, append([]any{r.Queue, r.WorkKinds, r.FinalizeKinds, int32(r.Limit)}, more...))
}

func (r ScoutRequest) gatherDue(into *[]Position, text string, more ...any) step {
	return r.gather(into, text, append([]any{r.Queue, int32(r.Limit)}, more...))
}

// gather is a step that merges the positions that a statement lists into those found so far.
func (r ScoutRequest) gather(into *[]Position, text string, args []any) step {
	return step{sql: text, args: args, rows: func(rows pgx.Rows) error {
		found, err := pgx.CollectRows(rows, pgx.RowToStructByPos[Position])
		*into = FirstPositions(append(*into, found...), r.Limit)
		return err
	}}
}

// FirstPositions sorts places in place and returns the first n distinct ones.
func FirstPositions(places []Position, n int) []Position {
	slices.SortFunc(places, Position.Compare)
	places = slices.CompactFunc(places, func(p, q Position) bool { return p.Compare(q) == 0 })
	return places[:min(len(places), n)]
}

// runSteps runs steps in one transaction.
type runSteps func(...step) error

// withOwnConn lets f run transactions under the fixed plan, on a connection outside the pool. If the server refuses
// that connection, they use the pool. patience bounds connecting, and each transaction.
func (s *Store) withOwnConn(ctx context.Context, patience time.Duration, f func(run runSteps) error) error {
	soon, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	own, err := s.connect(soon)
	if err == nil {
		defer func() { _ = own.Close(ctx) }()
	} else if refusal := (*pgconn.PgError)(nil); !errors.As(err, &refusal) {
		return err
	}
	return f(func(steps ...step) error {
		steps = append([]step{{sql: fixedPlan}}, steps...)
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		if own == nil {
			return s.pipe(ctx, steps...)
		}
		return pipeOn(ctx, own, begin, steps)
	})
}
