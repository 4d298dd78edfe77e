package claim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// scoutPages is how many table pages one statement reads, unless that times out.
const scoutPages = 2_048

// A scout's statements list jobs as rows of whether the job is due rather than ready, and its position. None takes locks.
var (
	// scoutSQL lists what claimSQL would pick, by jobs_ready.
	scoutSQL = scoutReady(false)

	// scoutKeyedSQL lists the jobs with keys that admitSQL would examine, by jobs_keyed.
	scoutKeyedSQL = scoutReady(true)

	// scoutDueSQL lists what promoteSQL would pick from the front, by jobs_scheduled.
	scoutDueSQL = `SELECT true, j.priority, j.run_at, j.id FROM {s}.jobs j WHERE j.state = 'scheduled' AND ` + mayPromote + `
ORDER BY j.run_at, j.id LIMIT $2::integer`

	// scoutPagesSQL is all three, for the pages of the table from $5 to before $6. It uses no index, since the state is part
	// of an expression.
	scoutPagesSQL = `WITH live AS MATERIALIZED (
	SELECT j.state = 'scheduled' AS due, j.priority, j.run_at, j.id FROM {s}.jobs j
	WHERE j.ctid >= (SELECT format('(%s,0)', $5::bigint)::tid) AND j.ctid < (SELECT format('(%s,0)', $6::bigint)::tid)
		AND (j.state || '' = 'ready' AND ` + jobsql.Eligible + ` OR j.state || '' = 'scheduled' AND ` + mayPromote + `)
)
(SELECT * FROM live WHERE NOT due ORDER BY priority, run_at, id LIMIT $4::integer)
UNION ALL (SELECT * FROM live WHERE due ORDER BY run_at, id LIMIT $4::integer)`
)

func scoutReady(keyed bool) string {
	return `SELECT false, j.priority, j.run_at, j.id FROM (` + search{keyed: keyed, limit: `$4::integer`}.text(0) + `) j`
}

// tablePagesSQL reads the number of pages of the table $1. No rows, no row locks.
const tablePagesSQL = `SELECT pg_relation_size($1::text::regclass) / current_setting('block_size')::integer`

// ScoutRequest says which jobs [Scout] looks for.
type ScoutRequest struct {
	Queue                    string        // the one queue to search
	WorkKinds, FinalizeKinds []string      // as in [ClaimRequest]
	Limit                    int           // maximum number of jobs, at least 1
	Patience                 time.Duration // timeout for each response from the server; must be positive
	IndexPatience            time.Duration // server time allowed for each search of an index; 0: only Patience applies
}

// Scouted is the result of [Scout].
type Scouted struct {
	Ready      []jobsql.Position // the first ready jobs, in queue order; one that changed during the search may be missing
	PromotedTo jobsql.Position   // as in [Claimed]; the jobs in Refused also remain before it
	Refused    []tree.ID         // due jobs that the server refused to make ready, or cancelled even on their own
	Refusal    error             // the error for the first of them
	At         time.Time         // when the search began, by the database's clock
	CutOff     bool              // the search of an index timed out, and the table was read instead
	Took       time.Duration     // server time of the searches of indexes or, with CutOff, of reading the table
}

// scout is the state of a [Scout] in progress.
type scout struct {
	ScoutRequest
	Scouted
	db  *pgdb.DB
	due []jobsql.Position // the first due jobs, without priorities, which do not affect the order of promotion
}

// Scout makes a queue's first due jobs ready and finds its first ready jobs that are not parked, however many dead index
// entries precede them (docs/internals/claim.md, Background head scan). It may be slow, so it uses a connection outside
// the pool if the server allows one. Locks: the due jobs, SKIP LOCKED.
func Scout(ctx context.Context, db *pgdb.DB, r ScoutRequest) (*Scouted, error) {
	c := scout{ScoutRequest: r, db: db}
	err := withOwnConn(ctx, db, r.Patience, func(run runSteps) error { return c.searchIndexes(ctx, run) })
	if c.CutOff {
		err = c.readTable(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("look for ready jobs of queue %q: %w", r.Queue, err)
	}
	if c.PromotedTo = (jobsql.Position{RunAt: c.At}); len(c.due) == r.Limit {
		c.PromotedTo = c.due[len(c.due)-1]
	}
	return &c.Scouted, nil
}

func (c *scout) searchIndexes(ctx context.Context, run runSteps) error {
	if err := run(pgdb.Step{SQL: `SELECT now()`, Rows: pgdb.ScanValue(&c.At)}); err != nil {
		return err
	}
	search := func(list pgdb.Step) error {
		if c.IndexPatience == 0 {
			return run(list, pgdb.AddTime(&c.Took))
		}
		return run(pgdb.CancelAfter(c.IndexPatience), list, pgdb.AddTime(&c.Took))
	}
	err := search(c.list(scoutDueSQL, c.Queue, int32(c.Limit)))
	if err == nil {
		err = c.promote(run)
	}
	for _, text := range []string{scoutSQL, scoutKeyedSQL} {
		if err == nil {
			err = search(c.listForWorker(text, int32(c.Limit)))
		}
	}
	c.CutOff = tookTooLong(ctx, err)
	return err
}

// readTable does a scout's work without searching an index.
func (c *scout) readTable(ctx context.Context) error {
	c.due, c.Scouted = nil, Scouted{At: c.At, CutOff: true}
	err := inSlices(ctx, c.db, c.Patience, func(run runSteps, from, to int64) error {
		return run(c.listForWorker(scoutPagesSQL, int32(c.Limit), from, to), pgdb.AddTime(&c.Took))
	})
	if err != nil || len(c.due) == 0 {
		return err
	}
	err = withOwnConn(ctx, c.db, c.Patience, c.promote)
	if tookTooLong(ctx, err) { // a job that hangs must not hide the ready ones
		return nil
	}
	return err
}

// promote makes the due jobs ready and lists them as such.
func (c *scout) promote(run runSteps) error {
	return pgdb.InBatches(new(pgdb.BatchSize), pgdb.Column(c.due, func(p jobsql.Position) int64 { return int64(p.ID) }), func(ids []int64) error {
		return run(c.listForWorker(promoteTheseSQL, ids))
	}, func(id int64, err error) error {
		c.Refused, c.Refusal = append(c.Refused, tree.ID(id)), cmp.Or(c.Refusal, err)
		return nil
	})
}

// listForWorker is list for a statement whose first parameters are those of jobsql.MayStart.
func (c *scout) listForWorker(text string, more ...any) pgdb.Step {
	return c.list(text, append([]any{c.Queue, c.WorkKinds, c.FinalizeKinds}, more...)...)
}

// list is a step that merges the jobs that a statement lists into those found so far.
func (c *scout) list(text string, args ...any) pgdb.Step {
	return pgdb.Step{SQL: c.db.SQL(text), Args: args, Rows: func(rows pgx.Rows) error {
		var due bool
		var p jobsql.Position
		_, err := pgx.ForEachRow(rows, []any{&due, &p.Priority, (*jobsql.DueTime)(&p.RunAt), &p.ID}, func() error {
			if due {
				c.due = append(c.due, jobsql.Position{RunAt: p.RunAt, ID: p.ID})
			} else {
				c.Ready = append(c.Ready, p)
			}
			return nil
		})
		c.due, c.Ready = FirstPositions(c.due, c.Limit), FirstPositions(c.Ready, c.Limit)
		return err
	}}
}

// inSlices calls read for ranges of the pages of jobs, and halves a range that takes too long. A range of pages bounds the
// work of a statement; a range of index keys does not, because no query can tell where the dead entries are.
func inSlices(ctx context.Context, db *pgdb.DB, patience time.Duration, read func(run runSteps, from, to int64) error) error {
	var size pgdb.BatchSize
	for from, n := 0, 0; ; size.Shrink(n) { // reconnects, since transaction_timeout closes the connection
		n = 0 // a failure to connect is not the fault of a slice
		err := withOwnConn(ctx, db, patience, func(run runSteps) error {
			var pages int
			if err := run(pgdb.Step{SQL: tablePagesSQL, Args: []any{db.QuotedSchema() + ".jobs"}, Rows: pgdb.ScanValue(&pages)}); err != nil {
				return err
			}
			for ; from < pages; from += n {
				n = size.Limit(min(scoutPages, pages-from))
				if err := read(run, int64(from), int64(from+n)); err != nil {
					return err
				}
				size.Grow(n)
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
	return ctx.Err() == nil && (pgdb.IsStatementCancelled(err) || errors.Is(err, context.DeadlineExceeded))
}

// FirstPositions sorts places in place and returns the first n distinct ones.
func FirstPositions(places []jobsql.Position, n int) []jobsql.Position {
	slices.SortFunc(places, jobsql.Position.Compare)
	places = slices.CompactFunc(places, func(p, q jobsql.Position) bool { return p.Compare(q) == 0 })
	return places[:min(len(places), n)]
}

// runSteps runs steps in one transaction.
type runSteps func(...pgdb.Step) error

// withOwnConn lets f run transactions under the fixed plan, on a connection outside the pool. If the server refuses
// that connection, they use the pool. patience bounds connecting, and each transaction.
func withOwnConn(ctx context.Context, db *pgdb.DB, patience time.Duration, f func(run runSteps) error) error {
	soon, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	own, err := db.Connect(soon)
	if err == nil {
		defer func() { _ = own.Close(ctx) }()
	} else if refusal := (*pgconn.PgError)(nil); !errors.As(err, &refusal) {
		return err
	}
	return f(func(steps ...pgdb.Step) error {
		if own == nil {
			return db.Batch(ctx, pgdb.TxOptions{Timeout: patience}, steps...)
		}
		return db.Batch(ctx, pgdb.TxOptions{Timeout: patience, Conn: own, Retry: pgdb.NoRetry}, steps...)
	})
}
