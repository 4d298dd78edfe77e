package settle

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Kind is how an attempt ended.
type Kind uint8

// The ways an attempt can end.
const (
	Completed Kind = iota // to the history, with Result; if Error is set, the job was skipped for that reason
	Cancelled             // to the history, with Error as the reason
	Retry                 // due again after Delay; the attempt failed with Outcome and Error
	Snoozed               // due again after Delay, without consuming an attempt
	Released              // ready again at its previous position, without consuming an attempt
	Dead                  // to the dead-letter queue, for Reason, with Outcome and Error
	Stopped               // asked to stop, and ends as jobs.closing specifies; Outcome is set if it also failed
)

// Outcome is the outcome of one attempt. Its texts must have been cleaned with tree.CleanText.
type Outcome struct {
	jobsql.Fence
	Location jobsql.Location // from the claim; it only makes large batches faster
	ParentID tree.ID         // 0: a root
	Round    int             // the job's own round
	Queue    string          // used only if Keys are set; otherwise for the caller's use
	Keys     jobsql.Keys     // the job's group and limit
	End      Kind
	Result   []byte        // JSON; nil: none
	Keep     bool          // write history
	Delay    time.Duration // Retry, Snoozed, Released (where 0 keeps the job's position)
	Reason   tree.Reason   // Dead
	Outcome  tree.Outcome  // Retry, Dead, Stopped
	Circuit  string        // Snoozed: the open circuit that postponed the job; "": the handler snoozed
	Error    string
	Stack    string // "": none
}

func (e *Outcome) inTree() bool { return e.ParentID != 0 || e.Round > 0 }

// goesBack reports whether the job stays live, which leaves its parent unchanged.
func (e *Outcome) goesBack() bool {
	return e.End == Retry || e.End == Snoozed || e.End == Released
}

// Settle records the outcomes of one worker's attempts (docs/internals/settle.md, Settle). It is meant for up to a few
// thousand outcomes and tens of megabytes of results and errors, which it sends in one message. An outcome with a stale
// claim changes nothing and is reported as lost, so it is safe to repeat a settle that may have committed. It usually
// takes one transaction and one round trip. If a batch has hundreds of completions with a Location, these are written
// first, and whatever is left in a second transaction.
//
// If the pool has no free connection for a second, Settle opens its own, since handlers may occupy the pool for as long
// as they run. It waits for a locked row for two seconds or half the statement_timeout, whichever is shorter
// ([pgdb.IsLockedOut]). If it returns both a result and an error, everything was written except the outcomes reported as
// lost, which must be sent again. Settle may change these to [Stopped] in endings, unless they are completions.
func Settle(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, endings []Outcome) (*Result, error) {
	batch := pgdb.Pointers(endings)
	sortByID(batch)
	settled, err := settle(ctx, db, worker, batch)
	if err != nil {
		err = fmt.Errorf("settle %d jobs: %w", len(endings), err)
	}
	return settled, err
}

// settle tries three ways to write a sorted batch, each for the outcomes that the ways before it have left.
func settle(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, batch []*Outcome) (*Result, error) {
	settled, err := settleLocated(ctx, db, worker, batch)
	switch {
	case err != nil:
		return nil, err
	case settled == nil:
		if settled, err = settleByID(ctx, db, worker, batch); err != nil {
			return nil, err
		}
	case len(settled.Lost) > 0:
		batch = settled.lostOf(batch)
		more, err := settleByID(ctx, db, worker, batch)
		if err != nil {
			return settled, err
		}
		settled.Lost = more.Lost
		Merge(settled, more)
	}
	return settled, stopInstead(ctx, db, worker, batch, settled)
}

// settleByID writes a sorted batch in one transaction.
//
// Locks: jobs in trees and the parents of those that end are locked first, by ascending id. A batch without such jobs
// needs no lock step, because its single statement locks by ascending id.
func settleByID(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, batch []*Outcome) (*Result, error) {
	var ended, dead, back, stopped []*Outcome
	for _, e := range batch {
		switch e.End {
		case Dead:
			dead = append(dead, e)
		case Completed, Cancelled:
			ended = append(ended, e)
		case Stopped:
			stopped = append(stopped, e)
		default:
			back = append(back, e)
		}
	}
	done := NewSettleReader(len(batch))
	steps := make([]pgdb.Step, 0, 8)
	if len(dead)+len(stopped) > 0 || len(ended) > 0 && len(back) > 0 || slices.ContainsFunc(ended, (*Outcome).inTree) {
		rows, parents := LockOrder(batch)
		steps = append(steps, pgdb.Step{SQL: db.SQL(LockSQL), Args: []any{rows}})
		if len(parents) > 0 {
			steps = append(steps, pgdb.Step{SQL: db.SQL(LockDeadSQL), Args: []any{parents}})
		}
	}
	if len(ended) > 0 {
		steps = append(steps, pgdb.Step{SQL: db.SQL(CompletionsByIDSQL.Of(ended)), Args: CompleteArgs(worker, ended), Rows: done.Read})
	}
	if len(dead) > 0 {
		steps = append(steps, pgdb.Step{SQL: db.SQL(DeadLetterSQL), Args: DeadLetterArgs(worker, dead), Rows: done.Read})
	}
	if len(back) > 0 {
		steps = append(steps, pgdb.Step{SQL: db.SQL(RescheduleSQL), Args: RescheduleArgs(worker, back), Rows: done.Read})
	}
	if len(stopped) > 0 {
		steps = append(steps, pgdb.Step{SQL: db.SQL(StopSQL), Args: StopArgs(worker, stopped), Rows: done.Read})
	}
	steps = append(steps, UnparkSteps(db, slices.Concat(dead, back, stopped))...)
	if err := db.Batch(ctx, done.options(), steps...); err != nil {
		return nil, err
	}
	settled := done.Settled(batch)
	settled.Woken = pgdb.Union(settled.Woken, markedQueues(batch))
	return settled, nil
}

// stopInstead ends the jobs that could not be rescheduled, dead-lettered or cancelled because of a stop request that
// their worker had not yet seen, and those that could not be rescheduled because a once-only step was in flight.
func stopInstead(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, batch []*Outcome, settled *Result) error {
	batch = slices.DeleteFunc(settled.lostOf(batch), func(e *Outcome) bool { return e.End == Completed })
	if len(batch) == 0 {
		return nil
	}
	asked := make([]*Outcome, len(batch))
	for i, e := range batch {
		asked[i] = &Outcome{Fence: e.Fence, ParentID: e.ParentID, End: Stopped}
	}
	done := NewSettleReader(len(batch))
	rows, parents := LockOrder(asked)
	err := db.Batch(ctx, done.options(),
		pgdb.Step{SQL: db.SQL(LockSQL), Args: []any{rows}},
		pgdb.Step{SQL: db.SQL(LockDeadSQL), Args: []any{parents}},
		pgdb.Step{SQL: db.SQL(StopSQL), Args: StopArgs(worker, batch), Rows: done.Read},
	)
	if err != nil {
		for _, e := range batch {
			e.End = Stopped
		}
		return err
	}
	settled.Lost = slices.DeleteFunc(settled.Lost, func(f jobsql.Fence) bool { _, found := done.Found[f]; return found })
	Merge(settled, done.Settled(nil))
	return nil
}

func sortByID(endings []*Outcome) {
	slices.SortFunc(endings, func(a, b *Outcome) int { return cmp.Compare(a.ID, b.ID) })
}

// LockOrder returns the rows that a mixed batch locks first, by ascending id: all its jobs, and the parents of those
// that end.
func LockOrder(endings []*Outcome) (rows, parents []int64) {
	parents = parentsOf(endings)
	rows = append(pgdb.Column(endings, func(e *Outcome) int64 { return int64(e.ID) }), parents...)
	slices.Sort(rows)
	return slices.Compact(rows), parents
}

// parentsOf returns the parents of the jobs that end, by ascending id.
func parentsOf(endings []*Outcome) (parents []int64) {
	for _, e := range endings {
		if e.ParentID != 0 && !e.goesBack() {
			parents = append(parents, int64(e.ParentID))
		}
	}
	slices.Sort(parents)
	return slices.Compact(parents)
}
