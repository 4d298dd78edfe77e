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

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// headConnectTimeout is how long a head scan waits for its connection.
const headConnectTimeout = 10 * time.Second

// The searches of a head scan return rows of whether the job is due rather than ready, and its position. They take no
// row locks.
var (
	// headPlainSQL lists what plainSQL would pick, by jobs_ready.
	headPlainSQL = headReadySQL(false)
	// headKeyedSQL lists the keyed jobs that admitSQL would examine, by jobs_keyed.
	headKeyedSQL = headReadySQL(true)
	// headDueSQL lists what promoteSQL would pick from the front, by jobs_scheduled.
	headDueSQL = `SELECT true, j.priority, j.run_at, j.id FROM {s}.jobs j WHERE j.state = 'scheduled' AND ` + mayPromote + `
ORDER BY j.run_at, j.id LIMIT $2::integer`
)

func headReadySQL(keyed bool) string {
	return `SELECT false, j.priority, j.run_at, j.id FROM (` + search{keyed: keyed, limit: `$4::integer`}.text(0) + `) j`
}

// HeadRequest says which jobs [ScanHead] looks for.
type HeadRequest struct {
	Queue                    string        // the one queue to search
	WorkKinds, FinalizeKinds []string      // as in [Request]
	KindsOf                  tree.WorkerID // as in [Request]
	Limit                    int           // maximum number of ready jobs, and of due jobs; at least 1
	Timeout                  time.Duration // for each search, in place of the session's timeouts; must be positive
}

// Head is the result of [ScanHead].
type Head struct {
	Ready []jobsql.Position // the first ready jobs, in queue order; one that changed during the scan may be missing
	// Until is the due time up to which jobs were made ready, apart from locked and rejected ones. It is the start of the
	// scan by the database's clock, or earlier if there were too many.
	Until       time.Time
	untilID     tree.ID       // the last job made ready, if there were too many
	Rejected    []tree.ID     // due jobs that the server refused to make ready, or cancelled even on their own
	RejectedErr error         // the error for the first of them
	Took        time.Duration // server time of the searches
}

func (h *Head) promotedTo() jobsql.Position { return jobsql.Position{RunAt: h.Until, ID: h.untilID} }

// headScan is a head scan in progress.
type headScan struct {
	HeadRequest
	Head
	db    *pgdb.DB
	began time.Time         // by the database's clock
	due   []jobsql.Position // the first due jobs, without priorities, which do not affect the order of promotion
}

// ScanHead makes a queue's first due jobs ready and finds its first ready jobs that are not parked, however many dead
// index entries precede them (docs/internals/claim.md, Background head scan). It may be slow, so it uses a connection
// outside the pool if the server allows one. Locks: the due jobs, SKIP LOCKED, under the session's timeouts.
func ScanHead(ctx context.Context, db *pgdb.DB, r HeadRequest) (*Head, error) {
	s := headScan{HeadRequest: r, db: db}
	err := withOwnConn(ctx, db, r.Timeout, func(run runSteps) error {
		// A new connection loads the catalog with its first search, which must not count as time spent on dead entries.
		if err := run(s.listForWorker(headPlainSQL, int32(0))); err != nil {
			return err
		}
		return s.searchIndexes(run)
	})
	if err != nil {
		return nil, fmt.Errorf("scan the head of queue %q: %w", r.Queue, err)
	}
	return s.result(), nil
}

func (s *headScan) result() *Head {
	s.Until = s.began
	if len(s.due) == s.Limit {
		last := s.due[len(s.due)-1]
		s.Until, s.untilID = last.RunAt, last.ID
	}
	return &s.Head
}

// searchIndexes does the work of a scan.
func (s *headScan) searchIndexes(run runSteps) error {
	search := func(list pgdb.Step) error {
		return run(pgdb.Step{SQL: pgdb.NoTimeoutsSQL}, pgdb.CancelAfter(s.Timeout), list, pgdb.AddTime(&s.Took))
	}
	if err := run(pgdb.Step{SQL: `SELECT now()`, Rows: pgdb.ScanValue(&s.began)}); err != nil {
		return err
	}
	if err := search(s.list(headDueSQL, s.Queue, int32(s.Limit))); err != nil {
		return err
	}
	if err := s.promote(run); err != nil {
		return err
	}
	if err := search(s.listForWorker(headPlainSQL, int32(s.Limit))); err != nil {
		return err
	}
	return search(s.listForWorker(headKeyedSQL, int32(s.Limit)))
}

// promote makes the due jobs ready and lists them as such.
func (s *headScan) promote(run runSteps) error {
	ids := pgdb.Column(s.due, func(p jobsql.Position) int64 { return int64(p.ID) })
	return pgdb.InBatches(new(pgdb.BatchSize), ids, func(batch []int64) error {
		return run(s.listForWorker(promoteByIDSQL, batch))
	}, func(id int64, err error) error {
		s.Rejected, s.RejectedErr = append(s.Rejected, tree.ID(id)), cmp.Or(s.RejectedErr, err)
		return nil
	})
}

// listForWorker is list for a statement whose first parameters are the queue and the two lists of kinds.
func (s *headScan) listForWorker(text string, more ...any) pgdb.Step {
	text, args := jobsql.BindHandled(text, s.Queue, s.WorkKinds, s.FinalizeKinds, s.KindsOf)
	return s.list(text, append(args, more...)...)
}

// list returns a step that merges the jobs that a statement lists into those found so far.
func (s *headScan) list(text string, args ...any) pgdb.Step {
	return pgdb.Step{SQL: s.db.SQL(text), Args: args, Rows: func(rows pgx.Rows) error {
		var due bool
		var p jobsql.Position
		_, err := pgx.ForEachRow(rows, []any{&due, &p.Priority, (*jobsql.DueTime)(&p.RunAt), &p.ID}, func() error {
			if due {
				s.due = append(s.due, jobsql.Position{RunAt: p.RunAt, ID: p.ID})
			} else {
				s.Ready = append(s.Ready, p)
			}
			return nil
		})
		s.due, s.Ready = FirstPositions(s.due, s.Limit), FirstPositions(s.Ready, s.Limit)
		return err
	}}
}

// FirstPositions sorts positions in place and returns the first n distinct ones.
func FirstPositions(positions []jobsql.Position, n int) []jobsql.Position {
	slices.SortFunc(positions, jobsql.Position.Compare)
	positions = slices.CompactFunc(positions, func(p, q jobsql.Position) bool { return p.Compare(q) == 0 })
	return positions[:min(len(positions), n)]
}

// runSteps runs steps in one transaction.
type runSteps func(...pgdb.Step) error

// withOwnConn lets f run transactions on a connection outside the pool. If the server refuses that connection, they use
// the pool.
func withOwnConn(ctx context.Context, db *pgdb.DB, txTimeout time.Duration, f func(run runSteps) error) error {
	connectCtx, cancel := context.WithTimeout(ctx, headConnectTimeout)
	defer cancel()
	options := pgdb.TxOptions{Timeout: txTimeout}
	conn, err := db.Connect(connectCtx)
	if err == nil {
		defer func() { _ = conn.Close(ctx) }()
		options.Conn, options.Retry = conn, pgdb.NoRetry
	} else if !errors.As(err, new(*pgconn.PgError)) {
		return err
	}
	return f(func(steps ...pgdb.Step) error { return db.Batch(ctx, options, steps...) })
}
