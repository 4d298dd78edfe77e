package store

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/tree"
)

// RefusedBecause says why a dead letter cannot come back. A word keeps its meaning.
type RefusedBecause string

// The reasons.
const (
	// RefusedNotDead: it is not in the dead-letter queue. It lives, has ended, was deleted, or never was.
	RefusedNotDead RefusedBecause = "not_dead"
	// RefusedOrphan: its parent has completed, and would not take it back; it can be reopened, or detached.
	RefusedOrphan RefusedBecause = "orphan"
	// RefusedCancelled: its parent was cancelled; it can be detached.
	RefusedCancelled RefusedBecause = "parent_cancelled"
	// RefusedGone: nothing is known of its parent any more: it was deleted, or its history was not kept; it can be detached.
	RefusedGone RefusedBecause = "parent_gone"
	// RefusedResultsGone: its parent has completed, and cannot be reopened, for the history of children of it is gone.
	RefusedResultsGone RefusedBecause = "results_gone"
	// RefusedHalfDone: its parent has completed, and is not reopened, for it ended in the middle of a step that must not be repeated; it can be
	// detached.
	RefusedHalfDone RefusedBecause = "half_done"
	// RefusedClosing: an ancestor is being cancelled or stopped. When that has ended it may be tried again.
	RefusedClosing RefusedBecause = "closing"
	// RefusedBusy: its parent runs, in the middle of a step that must not be repeated. When that has ended it may be tried again.
	RefusedBusy RefusedBecause = "busy"
	// RefusedInFlight: another dead letter would come back with it that died in the middle of a step that must not be repeated. It comes back if
	// it is named too.
	RefusedInFlight RefusedBecause = "in_flight"
	// RefusedOften: it has come back MaxRestores times, and died again each time, or was stopped with one that did. It comes back with
	// RestoreOptions.Again, after an edit of what died, or with another dead letter of its tree.
	RefusedOften RefusedBecause = "died_often"
)

// Refusal is one entry that does not come back.
type Refusal struct {
	ID      tree.ID        `json:"id"`
	Because RefusedBecause `json:"because"`
	// Ancestor is the one that keeps it, or, for RefusedInFlight and RefusedOften, the other dead letter; zero: none.
	Ancestor tree.ID `json:"ancestor,omitempty"`
	// State of the entry, if it is no dead letter; "": there is no such job, or nothing is known of it any more.
	State tree.State `json:"state,omitempty"`
}

// String says it in a sentence, with what can be done.
func (r Refusal) String() string {
	switch r.Because {
	case RefusedNotDead:
		if r.State == "" {
			return fmt.Sprintf("job %d is not in the dead-letter queue, and neither live nor in the history", r.ID)
		}
		return fmt.Sprintf("job %d is not in the dead-letter queue: it is %s", r.ID, r.State)
	case RefusedOrphan:
		return fmt.Sprintf("dead letter %d is an orphan: its ancestor %d has completed; reopen that one, or detach the dead letter", r.ID, r.Ancestor)
	case RefusedCancelled:
		return fmt.Sprintf("dead letter %d is an orphan: its ancestor %d was cancelled; it can only be detached", r.ID, r.Ancestor)
	case RefusedGone:
		return fmt.Sprintf("dead letter %d is an orphan: nothing is known of its ancestor %d any more; it can only be detached", r.ID, r.Ancestor)
	case RefusedResultsGone:
		return fmt.Sprintf("dead letter %d is an orphan, and its ancestor %d cannot be reopened: the history of children of it is gone; it can only be detached",
			r.ID, r.Ancestor)
	case RefusedHalfDone:
		return fmt.Sprintf("dead letter %d is an orphan, and its ancestor %d is not reopened: it completed in the middle of a step that must not be repeated; it can only be detached",
			r.ID, r.Ancestor)
	case RefusedLiveChildren:
		return fmt.Sprintf("dead letter %d has children that live on; cancel them first, or wait for them", r.ID)
	case RefusedClosing:
		return fmt.Sprintf("dead letter %d has to wait: its ancestor %d is being cancelled or stopped; try again when that has ended", r.ID, r.Ancestor)
	case RefusedInFlight:
		return fmt.Sprintf("dead letter %d would bring back %d, which died in the middle of a step that must not be repeated; look at that one first, and name both",
			r.ID, r.Ancestor)
	case RefusedOften:
		if r.Ancestor != 0 {
			return fmt.Sprintf("dead letter %d was stopped with its tree, of which %d was retried %d times or more, and died again each time; see what that dies of, or insist",
				r.ID, r.Ancestor, MaxRestores)
		}
		return fmt.Sprintf("dead letter %d was retried %d times or more, and died again each time; see what it dies of, or insist", r.ID, MaxRestores)
	case RefusedBusy:
		return fmt.Sprintf("dead letter %d has to wait: its parent %d runs, in the middle of a step that must not be repeated; try again when that has ended",
			r.ID, r.Ancestor)
	}
	return fmt.Sprintf("dead letter %d: %s", r.ID, r.Because)
}

// refuseMissing says where jobs are that are no dead letters: by jobs_pkey and history_id.
func (s *Store) refuseMissing(ctx context.Context, tx Tx, ids []int64) ([]Refusal, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	var out []Refusal
	err := tx.query(ctx, s.sql(`
		SELECT u.id, coalesce(j.state, h.state, '') FROM unnest($1::bigint[]) WITH ORDINALITY AS u(id, n)
		LEFT JOIN LATERAL (SELECT state FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j ON true
		LEFT JOIN LATERAL (SELECT state FROM {s}.history h WHERE h.id = u.id LIMIT 1) h ON true
		ORDER BY u.n`), []any{ids}, func(rows scanner) error {
		out = nil
		return scanAll(rows, func() error {
			r := Refusal{Because: RefusedNotDead}
			if err := rows.Scan(&r.ID, &r.State); err != nil {
				return err
			}
			out = append(out, r)
			return nil
		})
	})
	return out, err
}

// Lasting leaves out the refusals of what is dead no more: of an act on all that matches, those came back or went with another
// entry of it.
func Lasting(refused []Refusal) []Refusal {
	return slices.DeleteFunc(refused, func(r Refusal) bool { return r.Because == RefusedNotDead })
}
