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

// End is how an attempt ended.
type End uint8

// The ways an attempt can end.
const (
	EndCompleted End = iota // to the history, with Result; if Error is set, the job was skipped for that reason
	EndCancelled            // to the history, with Error as the reason
	EndRetry                // due again after Delay; the attempt failed with Outcome and Error
	EndSnoozed              // due again after Delay, without consuming an attempt
	EndReleased             // ready again at its previous position, without consuming an attempt
	EndDead                 // to the dead-letter queue, for Reason, with Outcome and Error
	EndStopped              // asked to stop, and ends as jobs.closing specifies; Outcome is set if it also failed
)

// Ending is the outcome of one attempt. Its texts must have been cleaned with tree.CleanText.
type Ending struct {
	jobsql.Fence
	Location jobsql.Location // from the claim; it only makes large batches faster
	ParentID tree.ID         // 0: a root
	Round    int             // the job's own round
	Queue    string          // used only if Keys are set; otherwise for the caller's use
	Keys     jobsql.Keys     // the job's group and limit
	End      End
	Result   []byte        // JSON; nil: none
	Keep     bool          // write history
	Delay    time.Duration // EndRetry, EndSnoozed, EndReleased (where 0 keeps the job's position)
	Reason   tree.Reason   // EndDead
	Outcome  tree.Outcome  // EndRetry, EndDead, EndStopped
	Circuit  string        // EndSnoozed: the open circuit that postponed the job; "": the handler snoozed
	Error    string
	Stack    string // "": none
}

func (e *Ending) inTree() bool { return e.ParentID != 0 || e.Round > 0 }

// goesBack reports whether the job stays live, which leaves its parent unchanged.
func (e *Ending) goesBack() bool {
	return e.End == EndRetry || e.End == EndSnoozed || e.End == EndReleased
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
// lost, which must be sent again. Settle may change these to [EndStopped] in endings, unless they are completions.
func Settle(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, endings []Ending) (*Settled, error) {
	batch := pgdb.Pointers(endings)
	sortByID(batch)
	settled, err := settle(ctx, db, worker, batch)
	if err != nil {
		err = fmt.Errorf("settle %d jobs: %w", len(endings), err)
	}
	return settled, err
}

// settle tries three ways to write a sorted batch, each for the outcomes that the ways before it have left.
func settle(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, batch []*Ending) (*Settled, error) {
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
func settleByID(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, batch []*Ending) (*Settled, error) {
	var ended, dead, back, stopped []*Ending
	for _, e := range batch {
		switch e.End {
		case EndDead:
			dead = append(dead, e)
		case EndCompleted, EndCancelled:
			ended = append(ended, e)
		case EndStopped:
			stopped = append(stopped, e)
		default:
			back = append(back, e)
		}
	}
	done := NewSettleReader(len(batch))
	steps := make([]pgdb.Step, 0, 8)
	if len(dead)+len(stopped) > 0 || len(ended) > 0 && len(back) > 0 || slices.ContainsFunc(ended, (*Ending).inTree) {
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
	steps = append(steps, MarkSteps(db, slices.Concat(dead, back, stopped))...)
	if err := db.Batch(ctx, done.options(), steps...); err != nil {
		return nil, err
	}
	settled := done.Settled(batch)
	settled.Woken = pgdb.Union(settled.Woken, markedQueues(batch))
	return settled, nil
}

// stopInstead ends the jobs that could not be rescheduled, dead-lettered or cancelled because of a stop request that
// their worker had not yet seen, and those that could not be rescheduled because a once-only step was in flight.
func stopInstead(ctx context.Context, db *pgdb.DB, worker tree.WorkerID, batch []*Ending, settled *Settled) error {
	batch = slices.DeleteFunc(settled.lostOf(batch), func(e *Ending) bool { return e.End == EndCompleted })
	if len(batch) == 0 {
		return nil
	}
	asked := make([]*Ending, len(batch))
	for i, e := range batch {
		asked[i] = &Ending{Fence: e.Fence, ParentID: e.ParentID, End: EndStopped}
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
			e.End = EndStopped
		}
		return err
	}
	settled.Lost = slices.DeleteFunc(settled.Lost, func(f jobsql.Fence) bool { _, found := done.Found[f]; return found })
	Merge(settled, done.Settled(nil))
	return nil
}

func sortByID(endings []*Ending) {
	slices.SortFunc(endings, func(a, b *Ending) int { return cmp.Compare(a.ID, b.ID) })
}

// LockOrder returns the rows that a mixed batch locks first, by ascending id: all its jobs, and the parents of those
// that end.
func LockOrder(endings []*Ending) (rows, parents []int64) {
	parents = parentsOf(endings)
	rows = append(pgdb.Column(endings, func(e *Ending) int64 { return int64(e.ID) }), parents...)
	slices.Sort(rows)
	return slices.Compact(rows), parents
}

// parentsOf returns the parents of the jobs that end, by ascending id.
func parentsOf(endings []*Ending) (parents []int64) {
	for _, e := range endings {
		if e.ParentID != 0 && !e.goesBack() {
			parents = append(parents, int64(e.ParentID))
		}
	}
	slices.Sort(parents)
	return slices.Compact(parents)
}
