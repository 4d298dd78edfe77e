package deadletter

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// RefusedBecause is the reason why a dead letter cannot be restored. Existing values never change their meaning.
type RefusedBecause string

// Reasons for a refusal.
const (
	// RefusedNotDead means that the job is not a dead letter: it is live, has ended, was deleted or never existed.
	RefusedNotDead RefusedBecause = "not_dead"
	// RefusedOrphan means that the parent has completed. The parent can be reopened, or the entry detached.
	RefusedOrphan RefusedBecause = "orphan"
	// RefusedCancelled means that the parent was cancelled. The entry can be detached.
	RefusedCancelled RefusedBecause = "parent_cancelled"
	// RefusedGone means that the parent was deleted or its history was not kept. The entry can be detached.
	RefusedGone RefusedBecause = "parent_gone"
	// RefusedResultsGone means that the completed parent cannot be reopened because the history of some of its children
	// is gone.
	RefusedResultsGone RefusedBecause = "results_gone"
	// RefusedHalfDone means that the parent cannot be reopened because it completed with a once-only step in flight.
	// The entry can be detached.
	RefusedHalfDone RefusedBecause = "half_done"
	// RefusedClosing means that an ancestor is being cancelled or stopped. Try again after it has ended.
	RefusedClosing RefusedBecause = "closing"
	// RefusedBusy means that the parent is running a once-only step. Try again after the step.
	RefusedBusy RefusedBecause = "busy"
	// RefusedInFlight means that the restore would include another dead letter that died during a once-only step. Name
	// both to restore them.
	RefusedInFlight RefusedBecause = "in_flight"
	// RefusedOften means that the entry died again after each of MaxRestores restores, or was stopped along with a job
	// that did. It can be restored with RestoreOptions.Again, after an edit of the job that died, or along with another
	// dead letter of its tree.
	RefusedOften RefusedBecause = "died_often"
)

// Refusal describes an entry that was refused.
type Refusal struct {
	ID      tree.ID        `json:"id"`
	Because RefusedBecause `json:"because"`
	// Ancestor is the ancestor that caused the refusal or, for RefusedInFlight and RefusedOften, the other dead letter.
	// Zero means none.
	Ancestor tree.ID `json:"ancestor,omitempty"`
	// State is the entry's state if it is not a dead letter. It is empty if there is no record of the job.
	State tree.State `json:"state,omitempty"`
}

// String describes the refusal and possible remedies in one sentence.
func (r Refusal) String() string {
	switch r.Because {
	case RefusedNotDead:
		if r.State == "" {
			return fmt.Sprintf("job %d is not in the dead-letter queue, and neither live nor in the history", r.ID)
		}
		return fmt.Sprintf("job %d is not in the dead-letter queue: it is %s", r.ID, r.State)
	case RefusedOrphan:
		return fmt.Sprintf("dead letter %d is an orphan: its ancestor %d has completed; reopen the ancestor, or detach the dead letter", r.ID, r.Ancestor)
	case RefusedCancelled:
		return fmt.Sprintf("dead letter %d is an orphan: its ancestor %d was cancelled; it can only be detached", r.ID, r.Ancestor)
	case RefusedGone:
		return fmt.Sprintf("dead letter %d is an orphan: there is no record of its ancestor %d; it can only be detached", r.ID, r.Ancestor)
	case RefusedResultsGone:
		return fmt.Sprintf("dead letter %d is an orphan, and its ancestor %d cannot be reopened: the history of its children is gone; it can only be detached",
			r.ID, r.Ancestor)
	case RefusedHalfDone:
		return fmt.Sprintf("dead letter %d is an orphan, and its ancestor %d cannot be reopened: it completed in the middle of a step that must not be repeated; it can only be detached",
			r.ID, r.Ancestor)
	case RefusedLiveChildren:
		return fmt.Sprintf("dead letter %d has live children; cancel them first, or wait for them", r.ID)
	case RefusedClosing:
		return fmt.Sprintf("dead letter %d has to wait: its ancestor %d is being cancelled or stopped; try again when that has ended", r.ID, r.Ancestor)
	case RefusedInFlight:
		return fmt.Sprintf("dead letter %d would also restore %d, which died in the middle of a step that must not be repeated; check that job first, then retry both by id",
			r.ID, r.Ancestor)
	case RefusedOften:
		if r.Ancestor != 0 {
			return fmt.Sprintf("dead letter %d was stopped with its tree, in which job %d was retried %d times or more, and died again each time; check its error, or force the retry",
				r.ID, r.Ancestor, MaxRestores)
		}
		return fmt.Sprintf("dead letter %d was retried %d times or more, and died again each time; check the error, or force the retry", r.ID, MaxRestores)
	case RefusedBusy:
		return fmt.Sprintf("dead letter %d has to wait: its parent %d is running a step that must not be repeated; try again when that has ended",
			r.ID, r.Ancestor)
	}
	return fmt.Sprintf("dead letter %d: %s", r.ID, r.Because)
}

// refuseMissing returns refusals for jobs that are not dead letters, with their states (jobs_pkey, history_id).
func refuseMissing(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) ([]Refusal, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	var out []Refusal
	err := pgdb.QueryTx(ctx, tx, db.SQL(`
		SELECT u.id, coalesce(j.state, h.state, '') FROM unnest($1::bigint[]) WITH ORDINALITY AS u(id, n)
		LEFT JOIN LATERAL (SELECT state FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j ON true
		LEFT JOIN LATERAL (SELECT state FROM {s}.history h WHERE h.id = u.id LIMIT 1) h ON true
		ORDER BY u.n`), []any{ids}, func(rows pgdb.RowScanner) error {
		out = nil
		return pgdb.ForEachRow(rows, func() error {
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

// PermanentRefusals removes the refusals of jobs that are no longer dead. In an operation on all matches of a filter, these were
// restored or deleted along with another entry.
func PermanentRefusals(refused []Refusal) []Refusal {
	return slices.DeleteFunc(refused, func(r Refusal) bool { return r.Because == RefusedNotDead })
}
