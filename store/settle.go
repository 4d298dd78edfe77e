package store

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

// End is how an attempt ended.
type End uint8

// The ends of attempts.
const (
	EndCompleted End = iota // to the history, with Result; with an Error it was skipped, for that reason
	EndCancelled            // to the history, with Error as the reason
	EndRetry                // due again after Delay; the attempt failed with Outcome and Error
	EndSnoozed              // due again after Delay at no cost
	EndReleased             // ready again at its old place, at no cost
	EndDead                 // to the dead-letter queue, for Reason, with Outcome and Error
	EndStopped              // as the row's closing says: it was asked to stop. With an Outcome, the attempt failed on the way
)

// Ending is one ended attempt. Texts must have been through tree.CleanText.
type Ending struct {
	Fence
	ParentID tree.ID // 0: a root
	Round    int     // of the job itself
	Queue    string  // read if there are Keys, and else for the caller alone
	Keys     Keys    // of the job
	End      End
	Result   []byte        // JSON; nil: none
	Keep     bool          // write history
	Delay    time.Duration // EndRetry, EndSnoozed; of EndReleased 0 keeps its place
	Reason   tree.Reason   // EndDead
	Outcome  tree.Outcome  // EndRetry, EndDead, EndStopped
	Circuit  string        // EndSnoozed: the open circuit that put it off; "": it put itself off
	Error    string
	Stack    string // "": none
}

func (e *Ending) inTree() bool { return e.ParentID != 0 || e.Round > 0 }

// goesBack tells whether the job stays live, which changes nothing of its parent.
func (e *Ending) goesBack() bool {
	return e.End == EndRetry || e.End == EndSnoozed || e.End == EndReleased
}

// settleWithin is how long Settle waits for a connection of the pool.
const settleWithin = time.Second

// Settle records the outcomes of attempts of one worker, in one transaction and one round trip
// (docs/internals.md, Settle). Meant for up to a few thousand. An outcome whose claim is over is returned as
// lost and changes nothing, so a settle that may or may not have been committed can be sent again. If the
// pool has no free connection for a second it opens one of its own, since handlers may keep the pool busy
// for as long as they run.
// Where others keep one of the rows locked it gives up after two seconds, or half of a shorter statement_timeout ([IsLockedOut]). If there
// is an answer beside the error, all is written but what that calls lost, which is to be sent again. Among endings these are then [EndStopped].
//
// Locks: members of trees, and the parents of those that end, first, by ascending id. A batch without any needs no such lock:
// its one statement takes the jobs by ascending id itself. So does that of a batch of completions, for the leaves behind the last parent.
func (s *Store) Settle(ctx context.Context, worker tree.WorkerID, endings []Ending) (*Settled, error) {
	batch := pointers(endings)
	sortByID(batch)
	var alone, members, dead, back, stopped []*Ending
	for _, e := range batch {
		switch e.End {
		case EndDead:
			dead = append(dead, e)
		case EndCompleted, EndCancelled:
			if e.inTree() {
				members = append(members, e)
			} else {
				alone = append(alone, e)
			}
		case EndStopped:
			stopped = append(stopped, e)
		default:
			back = append(back, e)
		}
	}
	if len(members) > 0 && len(alone) > 0 {
		members, alone = append(members, alone...), nil
		sortByID(members)
	}
	done := newSettleReader(len(endings))
	steps := append(make([]step, 0, 9), step{sql: settlePlan, rows: done.begin})
	if len(members)+len(dead)+len(stopped) > 0 || (len(alone) > 0 && len(back) > 0) {
		rows, parents := lockOrder(batch)
		if n := aboveLeaves(rows, members); len(members) == len(batch) && n < len(rows) {
			steps = append(steps, step{sql: s.lockAboveSQL, args: []any{rows[:n], rows[n:]}})
		} else {
			steps = append(steps, step{sql: s.lockSQL, args: []any{rows}})
		}
		if len(parents) > 0 {
			steps = append(steps, step{sql: s.lockDeadSQL, args: []any{parents}})
		}
	}
	if len(alone) > 0 {
		sql := s.completeSQL
		if slices.ContainsFunc(alone, func(e *Ending) bool { return e.Keys.any() }) {
			sql = s.completeKeyedSQL
		}
		steps = append(steps, step{sql: sql, args: completeArgs(worker, alone), rows: done.read})
	}
	if len(members) > 0 {
		steps = append(steps, step{sql: s.completeTreeSQL, args: completeArgs(worker, members), rows: done.read})
	}
	if len(dead) > 0 {
		steps = append(steps, step{sql: s.deadLetterSQL, args: deadLetterArgs(worker, dead), rows: done.read})
	}
	if len(back) > 0 {
		steps = append(steps, step{sql: s.rescheduleSQL, args: rescheduleArgs(worker, back), rows: done.read})
	}
	if len(stopped) > 0 {
		steps = append(steps, step{sql: s.stopSQL, args: stopArgs(worker, stopped), rows: done.read})
	}
	steps = append(steps, s.markSteps(slices.Concat(dead, back, stopped))...)
	if err := s.pipePromptly(ctx, steps); err != nil {
		return nil, fmt.Errorf("settle %d jobs: %w", len(endings), err)
	}
	settled := done.settled(batch)
	settled.Woken = union(settled.Woken, markedQueues(batch))
	if err := s.stopInstead(ctx, worker, batch, settled); err != nil {
		return settled, fmt.Errorf("settle %d jobs: %w", len(endings), err)
	}
	return settled, nil
}

// pipePromptly is pipe for those who do not stand in the pool's line for long.
func (s *Store) pipePromptly(ctx context.Context, steps []step) error {
	return s.again(ctx, func() error {
		return s.withPromptConn(ctx, settleWithin, func(conn *pgx.Conn) error { return pipeOn(ctx, conn, begin, steps) })
	})
}

// promptly is atomically for the same.
func (s *Store) promptly(ctx context.Context, f func(pgx.Tx) error) error {
	return s.again(ctx, func() error {
		return s.withPromptConn(ctx, settleWithin, func(conn *pgx.Conn) error {
			return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{BeginQuery: begin + "; SELECT " + keepalives}, f)
		})
	})
}

// stopInstead ends those of the batch that could not go back, die or cancel themselves because they had been asked to stop, which their
// worker had not heard of yet, and those that could not go back because a once-only step was in flight.
func (s *Store) stopInstead(ctx context.Context, worker tree.WorkerID, batch []*Ending, settled *Settled) error {
	if len(settled.Lost) == 0 {
		return nil
	}
	lost := make(map[Fence]struct{}, len(settled.Lost))
	for _, f := range settled.Lost {
		lost[f] = struct{}{}
	}
	batch = slices.DeleteFunc(batch, func(e *Ending) bool { _, is := lost[e.Fence]; return !is || e.End == EndCompleted })
	if len(batch) == 0 {
		return nil
	}
	sortByID(batch)
	asked := make([]*Ending, len(batch))
	for i, e := range batch {
		asked[i] = &Ending{Fence: e.Fence, ParentID: e.ParentID, End: EndStopped}
	}
	done := newSettleReader(len(batch))
	rows, parents := lockOrder(asked)
	err := s.pipePromptly(ctx, []step{
		{sql: settlePlan, rows: done.begin},
		{sql: s.lockSQL, args: []any{rows}},
		{sql: s.lockDeadSQL, args: []any{parents}},
		{sql: s.stopSQL, args: stopArgs(worker, batch), rows: done.read},
	})
	if err != nil {
		for _, e := range batch {
			e.End = EndStopped
		}
		return err
	}
	settled.Lost = slices.DeleteFunc(settled.Lost, func(f Fence) bool { _, found := done.found[f]; return found })
	more := done.settled(nil)
	settled.Woken = union(settled.Woken, more.Woken)
	for queue, ready := range more.Ready {
		settled.Ready[queue] = append(settled.Ready[queue], ready...)
	}
	settled.Closing = union(settled.Closing, more.Closing)
	settled.Ended = union(settled.Ended, more.Ended)
	return nil
}

// union merges what is sorted and has nothing twice.
func union[T cmp.Ordered](a, b []T) []T {
	if len(b) == 0 {
		return a
	}
	out := append(slices.Clip(a), b...)
	slices.Sort(out)
	return slices.Compact(out)
}

func sortByID(endings []*Ending) {
	slices.SortFunc(endings, func(a, b *Ending) int { return cmp.Compare(a.ID, b.ID) })
}

// lockOrder lists the rows that a mixed batch locks first, ascending: everything in it, and the parents of what ends.
func lockOrder(endings []*Ending) (rows, parents []int64) {
	rows = make([]int64, 0, 2*len(endings))
	for _, e := range endings {
		rows = append(rows, int64(e.ID))
		if e.ParentID != 0 && !e.goesBack() {
			parents = append(parents, int64(e.ParentID))
		}
	}
	slices.Sort(parents)
	parents = slices.Compact(parents)
	rows = append(rows, parents...)
	slices.Sort(rows)
	return slices.Compact(rows), parents
}

// aboveLeaves is how many of the ascending rows there are up to the last parent or finalizer of a batch.
func aboveLeaves(rows []int64, batch []*Ending) int {
	var last tree.ID
	for _, e := range batch {
		if last = max(last, e.ParentID); e.Round > 0 {
			last = max(last, e.ID)
		}
	}
	n, _ := slices.BinarySearch(rows, int64(last)+1)
	return n
}
