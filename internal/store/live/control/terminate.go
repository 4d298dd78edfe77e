package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// CountEnded returns the number of jobs that have left the live table. As a method, it would become public API.
func CountEnded(s storetype.Swept) int { return s.Cancelled + s.DeadLettered + s.SkippedSteps }

// termination is a request to end some jobs, the seeds, along with their descendants.
type termination struct {
	outcome       string       // "cancelled" or a tree.Reason
	action        string       // the audit action
	by            storetype.By // without an actor: the engine itself
	onlyChildless bool         // skip a seed that has live children once it is locked
	skipsSteps    bool         // the seeds are signal steps that complete as skipped, so nothing is marked
}

// startStep returns the step that marks the seeds, which must be locked.
func (req *termination) startStep(db *pgdb.DB, seeds []int64, read func(pgx.Rows) error) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(startTerminationSQL), Rows: read, Args: []any{
		seeds, req.outcome, pgdb.OrNull(req.by.Actor), pgdb.OrNull(req.by.Reason), req.action, req.onlyChildless,
	}}
}

// batchSizes holds the sizes that a store has learned.
type batchSizes struct{ terminate, update pgdb.BatchSize }

func terminateSize(db *pgdb.DB) *pgdb.BatchSize { return &pgdb.StateOf[batchSizes](db).terminate }

// terminator runs the transactions of one operation, and adds up their results.
type terminator struct {
	db       *pgdb.DB
	total    storetype.Swept
	progress func(storetype.Swept) // called with total after each commit; may be nil

	// skipped holds the jobs left for a later cascade: true if the job is locked, false if its parent is locked or the
	// server rejected it. If skipped is nil, the terminator waits for locks and fails on a rejection.
	skipped  map[int64]bool
	rejected []error // one for each job that the server rejected
}

// newBackgroundTerminator returns a terminator that skips locked and rejected jobs. A caller's transaction may stay open
// for hours, and would otherwise block all other terminations.
func newBackgroundTerminator(db *pgdb.DB) *terminator {
	return &terminator{db: db, skipped: map[int64]bool{}}
}

func (t *terminator) ended() int { return CountEnded(t.total) }

// finish notifies the workers whose jobs must stop, and adds the rejections to err.
func (t *terminator) finish(ctx context.Context, err error) error {
	notify.Directives(ctx, t.db, t.total.Workers)
	return errors.Join(append(t.rejected, err)...)
}

// list returns the ids from a query that have not been skipped.
func (t *terminator) list(ctx context.Context, query string, args ...any) ([]int64, error) {
	ids, err := t.db.QueryIDs(ctx, query, args...)
	return t.withoutSkipped(ids, nil), err
}

// withoutSkipped returns the jobs that have not been skipped. Given parentOf, it also skips jobs whose parent is locked.
func (t *terminator) withoutSkipped(ids []int64, parentOf map[int64]int64) (out []int64) {
	for _, id := range ids {
		switch _, skipped := t.skipped[id]; {
		case skipped:
		case t.skipped[parentOf[id]]:
			t.skipped[id] = false
		default:
			out = append(out, id)
		}
	}
	return out
}

// terminateAll calls terminate in batches as large as the server allows. If req is not nil, all jobs are its seeds.
func (t *terminator) terminateAll(ctx context.Context, ids []int64, req *termination) (marked []int64, err error) {
	err = pgdb.InBatches(terminateSize(t.db), ids, func(batch []int64) error {
		more, err := t.terminate(ctx, batch, req, batch)
		marked = append(marked, more...)
		return err
	}, func(id int64, err error) error {
		err = fmt.Errorf("job %d: %w", id, err)
		if t.skipped == nil {
			return err
		}
		t.skipped[id], t.rejected = false, append(t.rejected, err)
		return nil
	})
	return marked, err
}

// terminate ends the given jobs that can end, on any number of levels, and marks the others as terminating if an ancestor
// among the jobs or their parents is. If req is not nil, it first marks the seeds; the other jobs are their descendants.
// It commits once, and returns the finalizers that it marked, some of which may have ended too.
//
// Locks: the jobs and their live parents by ascending id, then dead parents.
func (t *terminator) terminate(ctx context.Context, ids []int64, req *termination, seeds []int64) (marked []int64, err error) {
	ids = pgdb.Union(nil, ids)
	for tries := 0; ; {
		parentOf, failing, err := readParents(ctx, t.db, ids)
		if err != nil {
			return nil, err
		}
		if ids = t.withoutSkipped(ids, parentOf); len(ids) == 0 {
			return nil, nil
		}
		children, parents := byParent(ids, parentOf)
		toLock := pgdb.Union(ids, parents)

		var r terminateResult
		steps := settle.LockSteps(t.db, toLock, pgdb.Union(nil, parents))
		end := append([]pgdb.Step{{SQL: t.db.SQL(propagateDownSQL), Args: []any{children, parents}, Rows: r.readMarked}}, r.endSteps(t.db, ids)...)
		switch {
		case req != nil && req.skipsSteps:
			end = []pgdb.Step{settle.SkipSignals(t.db, ids, r.addSkipped)}
		case req != nil:
			steps = append(steps, req.startStep(t.db, t.withoutSkipped(seeds, nil), r.readMarked))
		case failing:
			steps = append(steps, pgdb.Step{SQL: t.db.SQL(propagateUpSQL), Args: []any{ids}, Rows: r.readMarked})
		}

		err = t.commit(ctx, append(steps, end...), &r)
		switch {
		case err == nil:
			return r.marked, nil
		case t.skipped == nil || !pgdb.IsLockTimeout(err):
			return nil, err
		}
		locks, err := settle.LocksAfterTimeout(ctx, t.db, err, toLock, &tries)
		if err != nil {
			return nil, err
		}
		for id := range locks {
			t.skipped[int64(id)] = true
		}
	}
}

// byParent returns the jobs that have a parent, and the parent of each, in the order that propagateDownSQL needs.
func byParent(ids []int64, parentOf map[int64]int64) (children, parents []int64) {
	children = slices.DeleteFunc(slices.Clone(ids), func(id int64) bool { return parentOf[id] == 0 })
	slices.SortFunc(children, func(a, b int64) int { return cmp.Or(cmp.Compare(parentOf[a], parentOf[b]), cmp.Compare(a, b)) })
	return children, pgdb.Column(children, func(id int64) int64 { return parentOf[id] })
}

// commit runs the steps, whose readers fill r, in one transaction, and adds r to the total.
func (t *terminator) commit(ctx context.Context, steps []pgdb.Step, r *terminateResult) error {
	o := pgdb.TxOptions{Plan: pgdb.CachedPlan, LockWait: pgdb.BriefWait, Reset: func() { *r = terminateResult{} }}
	if t.skipped == nil {
		o.LockWait, o.Retry = pgdb.LongWait, pgdb.RetryLockTimeouts
	}
	if err := t.db.Batch(ctx, o, steps...); err != nil {
		return err
	}
	t.total.Add(r.Swept)
	r.deaths.Report(t.db)
	if t.progress != nil {
		t.progress(t.total)
	}
	return nil
}

// terminateResult is the result of one transaction. Its lists may have duplicates.
type terminateResult struct {
	storetype.Swept
	marked []int64 // the jobs that became terminating and are not running
	deaths settle.Deaths
}

// endSteps returns the steps that run endJobsSQL on locked jobs and read its result.
func (r *terminateResult) endSteps(db *pgdb.DB, ids []int64) []pgdb.Step {
	return r.deaths.Watch(db, ids, pgdb.Step{SQL: db.SQL(endJobsSQL()), Args: []any{ids}, Rows: r.readEnded})
}

func (r *terminateResult) addSkipped(steps int, settled *settle.Result) {
	r.Add(storetype.Swept{SkippedSteps: steps, Woken: settled.Woken, Ended: settled.Ended})
}

// readMarked reads the jobs that a statement marked as terminating, with their workers.
func (r *terminateResult) readMarked(rows pgx.Rows) error {
	var id int64
	var worker *int64
	return pgdb.ScanEach([]any{&id, &worker}, func() {
		if worker == nil {
			r.marked = append(r.marked, id)
		} else {
			r.Stopping++
			r.Workers = append(r.Workers, tree.WorkerID(*worker))
		}
	})(rows)
}

// readEnded reads the result of endJobsSQL: the numbers of ended jobs, the awaited ones, and the queues to wake.
func (r *terminateResult) readEnded(rows pgx.Rows) error {
	var state, queue *string
	var n int
	var awaited *int64
	return pgdb.ScanEach([]any{&state, &queue, &n, &awaited}, func() {
		switch {
		case awaited != nil:
			r.Ended = append(r.Ended, tree.ID(*awaited))
		case queue != nil:
			r.Woken = append(r.Woken, *queue)
		case *state == string(tree.Cancelled):
			r.Cancelled += n
		default:
			r.DeadLettered += n
		}
	})(rows)
}

// parentsOfSQL uses jobs_pkey and takes no locks.
const parentsOfSQL = `
SELECT u.id, j.parent_id, j.closing IS NOT DISTINCT FROM 'fail_fast' FROM unnest($1::bigint[]) AS u(id)
CROSS JOIN LATERAL (SELECT parent_id, closing FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j WHERE j.parent_id IS NOT NULL`

// readParents maps each job that has a parent to that parent, and reports whether any of these jobs is failing fast.
func readParents(ctx context.Context, db *pgdb.DB, ids []int64) (parentOf map[int64]int64, failing bool, err error) {
	o := pgdb.TxOptions{Plan: pgdb.CachedPlan}
	err = db.Batch(ctx, o, pgdb.Step{SQL: db.SQL(parentsOfSQL), Args: []any{ids}, Rows: func(rows pgx.Rows) error {
		parentOf, failing = make(map[int64]int64, len(ids)), false
		var id, parent int64
		var fails bool
		return pgdb.ScanEach([]any{&id, &parent, &fails}, func() {
			parentOf[id], failing = parent, failing || fails
		})(rows)
	}})
	return parentOf, failing, err
}
