package deadletter

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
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
	// RefusedHalfDone means that the parent cannot be reopened because it completed with a once-only effect in flight.
	// The entry can be detached.
	RefusedHalfDone RefusedBecause = "half_done"
	// RefusedResultUsed means that reopening would change a result that an ancestor has passed on to a later round, or after
	// which it has received a signal, such as an approval. The entry can be detached.
	RefusedResultUsed RefusedBecause = "result_used"
	// RefusedInputsGone means that the orphan cannot be detached, because it would run without its dependencies' results.
	RefusedInputsGone RefusedBecause = "inputs_gone"
	// RefusedUndone means that the failure job in Ancestor undoes the tree's work. The option AllowUndone accepts that.
	RefusedUndone RefusedBecause = "undone"
	// RefusedUndoing means that, despite AllowUndone, this job is still live or dead. Try again after it has ended.
	RefusedUndoing RefusedBecause = "undoing"
	// RefusedClosing means that an ancestor is being cancelled or stopped. Try again after it has ended.
	RefusedClosing RefusedBecause = "closing"
	// RefusedBusy means that the parent is running a once-only effect. Try again after the step.
	RefusedBusy RefusedBecause = "busy"
	// RefusedInFlight occurs only in stored bulk operations, where it means the same as RefusedUndecided.
	RefusedInFlight RefusedBecause = "in_flight"
	// RefusedUndecided means that the once-only work of the entry may have happened, or that the entry would only wait for such a job.
	// A retry runs that job only if it names it, or selects it and allows tree.FindingUndecided.
	RefusedUndecided RefusedBecause = "undecided"
	// RefusedOften means that the entry died again after each of MaxRestores restores, or was stopped along with a job
	// that did. It can be restored with RestoreOptions.Again, after an edit of the job that died, or along with another
	// dead letter of its tree.
	RefusedOften RefusedBecause = "died_often"
	// RefusedSuperseded means that RestoreOptions.SkipSuperseded cannot cancel a superseded dead letter of the tree,
	// because it has live descendants, or Reopen would give it some. Cancel them or wait for them first, or use Detach.
	RefusedSuperseded RefusedBecause = "superseded"
	// RefusedLiveChildren means that a dead letter cannot be deleted because it has live children. Cancel them or wait
	// for them first.
	RefusedLiveChildren RefusedBecause = "live_children"
	// RefusedNotLive means that a bulk operation on live jobs names a job or tree that has ended or never existed.
	RefusedNotLive RefusedBecause = "not_live"
	// RefusedHasChildren means that a job got children after a bulk cancellation of single jobs had started.
	RefusedHasChildren RefusedBecause = "has_children"

	// Package dlq documents these.

	RefusedOperatorResult RefusedBecause = "operator_result"
	RefusedRequired       RefusedBecause = "required"
	RefusedKept           RefusedBecause = "kept"
	RefusedUnreadable     RefusedBecause = "unreadable"
	RefusedUndoFailed     RefusedBecause = "undo_failed"
	RefusedRerun          RefusedBecause = "rerun"
	RefusedGivenUp        RefusedBecause = "given_up"
	RefusedRelatedRun     RefusedBecause = "related_run"
	RefusedFailureJob     RefusedBecause = "failure_job"
	RefusedRejected       RefusedBecause = "rejected"
	RefusedWithRejected   RefusedBecause = "with_rejected"
	RefusedNotDismissed   RefusedBecause = "not_dismissed"
	RefusedActedOn        RefusedBecause = "acted_on"
	RefusedRelatives      RefusedBecause = "relatives"
	RefusedDeadChildren   RefusedBecause = "dead_children"
	RefusedMustRun        RefusedBecause = "must_run"
	RefusedUnread         RefusedBecause = "result_unread"
	RefusedEncrypted      RefusedBecause = "encrypted"

	// Package store documents these, which only a bulk rerun gives.

	RefusedRerunBefore   RefusedBecause = "rerun_before"
	RefusedOnceOnly      RefusedBecause = "once_only"
	RefusedNotEnded      RefusedBecause = "not_ended"
	RefusedNoSuchJob     RefusedBecause = "no_such_job"
	RefusedDismissed     RefusedBecause = "dismissed"
	RefusedNotRepeatable RefusedBecause = "not_repeatable"
)

// orphaned reports whether the reason is that an ancestor has ended.
func (b RefusedBecause) orphaned() bool {
	return slices.Contains([]RefusedBecause{
		RefusedOrphan, RefusedCancelled, RefusedGone, RefusedResultsGone, RefusedHalfDone, RefusedResultUsed, RefusedOperatorResult,
	}, b)
}

// Refusal describes an entry that was refused.
type Refusal struct {
	ID      tree.ID        `json:"id"`
	Because RefusedBecause `json:"because"`
	// Ancestor is the ancestor that caused the refusal or, for RefusedUndecided, RefusedOften and RefusedSuperseded,
	// the other dead letter. Zero means none.
	Ancestor tree.ID `json:"ancestor,omitempty"`
	// State is the entry's state if it is not a dead letter, or "dismissed". It is empty if there is no record of the job.
	State tree.State `json:"state,omitempty"`
	// Detail is the whole description, for a tree that a bulk rerun refused, a superseded failure job or a period that was
	// given up. Its wording may change.
	Detail string `json:"detail,omitempty"`
}

// String describes the refusal and possible remedies in one sentence.
func (r Refusal) String() string {
	if r.Detail != "" {
		return r.Detail
	}
	const detachOnly = "; it can only be detached"
	var why string
	switch r.Because {
	case RefusedNotDead:
		if r.State == "" {
			return fmt.Sprintf("job %d is not in the dead-letter queue, and neither live nor in the history", r.ID)
		}
		return fmt.Sprintf("job %d is not in the dead-letter queue: it is %s", r.ID, r.State)
	case RefusedNotLive:
		if r.State == "" {
			return fmt.Sprintf("job %d does not exist, or its history was not kept", r.ID)
		}
		return fmt.Sprintf("job %d is not live: it is %s", r.ID, r.State)
	case RefusedHasChildren:
		return fmt.Sprintf("job %d has live children; cancel it with its descendants", r.ID)
	case RefusedOrphan:
		why = fmt.Sprintf("is an orphan: its ancestor %d has completed; reopen the ancestor, or detach the dead letter", r.Ancestor)
	case RefusedCancelled:
		why = fmt.Sprintf("is an orphan: its ancestor %d was cancelled"+detachOnly, r.Ancestor)
	case RefusedGone:
		why = fmt.Sprintf("is an orphan: there is no record of its ancestor %d"+detachOnly, r.Ancestor)
	case RefusedResultsGone:
		why = fmt.Sprintf("is an orphan, and its ancestor %d cannot be reopened: "+
			"a required child or the history of its children is gone"+detachOnly, r.Ancestor)
	case RefusedHalfDone:
		why = fmt.Sprintf("is an orphan, and its ancestor %d cannot be reopened: "+
			"it completed in the middle of a step that must not be repeated"+detachOnly, r.Ancestor)
	case RefusedOperatorResult:
		why = fmt.Sprintf("is an orphan, and its ancestor %d cannot be reopened: an operator has completed it"+detachOnly, r.Ancestor)
	case RefusedInputsGone:
		why = "is an orphan, and cannot be detached: it would run without the results of its dependencies"
	case RefusedResultUsed:
		why = fmt.Sprintf("is an orphan, and cannot be reopened: a later step or a signal of its ancestor %d "+
			"relies on the result without it"+detachOnly, r.Ancestor)
	case RefusedUndone:
		why = fmt.Sprintf("is in a tree whose work failure job %d undoes, and a retry would not repeat the completed jobs; "+
			"once that job has completed, rerun the tree, or retry with the option allow_undone", r.Ancestor)
	case RefusedUndoing:
		why = fmt.Sprintf("has to wait: failure job %d has not finished undoing its tree's work; "+
			"try again when that job has completed, or was cancelled or deleted", r.Ancestor)
	case RefusedUndoFailed:
		why = "is in a tree whose undo did not complete; check what is left of the work, and then retry or rerun with the option allow_undone"
	case RefusedRerun:
		why = fmt.Sprintf("is superseded by a rerun: tree %d has taken its place; "+
			"dismiss or delete it, or, unless it is an orphan, retry it by id to run it anyway", r.Ancestor)
	case RefusedRelatedRun:
		why = fmt.Sprintf("has to wait: tree %d is running again, and a failure job of the same work must not run beside it; "+
			"try again when that tree has ended", r.Ancestor)
	case RefusedFailureJob:
		why = fmt.Sprintf("has to wait: failure job %d was retried, and its tree must not run beside it; try again when it has ended", r.Ancestor)
	case RefusedNotDismissed:
		return fmt.Sprintf("job %d is not dismissed", r.ID)
	case RefusedRejected:
		why = "was rejected; to ask again, retry it by id or by its reason"
	case RefusedUndecided, RefusedInFlight:
		why = fmt.Sprintf("stays: the once-only work of job %d may have happened; complete that job if it did, or else retry it by id", r.Ancestor)
	case RefusedWithRejected:
		why = fmt.Sprintf("would also restore %d, which was rejected; dismiss that step, or retry by id", r.Ancestor)
	case RefusedActedOn:
		why = fmt.Sprintf("stays dismissed: its parent %d or a dependent has gone on without it or was cancelled", r.Ancestor)
	case RefusedRelatives:
		why = "can return only with its parent and the dead children that it had; if these are dismissed, select them too"
	case RefusedDeadChildren:
		why = "has dead children; complete, dismiss or delete them first"
	case RefusedMustRun:
		why = "waits for a signal or a dependency, or adds its parent's children, which no result replaces; retry or dismiss it"
	case RefusedUnread:
		why = fmt.Sprintf("has the parent %d, which is running or has ended and would not read a result; retry or dismiss it", r.Ancestor)
	case RefusedEncrypted:
		why = "is encrypted, so only a program that has the encryption keys can give it a result"
	case RefusedLiveChildren:
		why = "has live children; cancel them first, or wait for them"
	case RefusedSuperseded:
		why = fmt.Sprintf("has to wait: job %d of its tree is superseded but has live or reopened descendants; "+
			"cancel them, wait for them, or detach instead of reopening", r.Ancestor)
	case RefusedUnreadable:
		why = "stays: its value is hidden or encrypted, so it cannot be compared with newer jobs; " +
			"compare by a field that identifies the item and is not encrypted, such as one of its metadata"
		if r.Ancestor != 0 {
			why = fmt.Sprintf("would also restore %d, whose value is hidden or encrypted and cannot be compared with newer jobs", r.Ancestor)
		}
	case RefusedRequired:
		why = fmt.Sprintf("stays: it is superseded, but job %d requires it, and has retried jobs below it; once those have run, "+
			"repeat this retry to cancel job %[1]d, or complete the dead letter to let that job go on", r.Ancestor)
	case RefusedKept:
		why = fmt.Sprintf("stays: job %d of its tree is superseded, but is kept as evidence; unkeep or dismiss that job first", r.Ancestor)
	case RefusedClosing:
		why = fmt.Sprintf("has to wait: its ancestor %d is being cancelled or stopped; try again when that has ended", r.Ancestor)
	case RefusedBusy:
		why = fmt.Sprintf("has to wait: its parent %d is running a step that must not be repeated; try again when that has ended", r.Ancestor)
	case RefusedOften:
		why = fmt.Sprintf("was retried %d times or more, and died again each time; check the error, or force the retry", MaxRestores)
		if r.Ancestor != 0 {
			why = fmt.Sprintf("was stopped with its tree, in which job %d was retried %d times or more, and died again each time; "+
				"check its error, or force the retry", r.Ancestor, MaxRestores)
		}
	default:
		return fmt.Sprintf("dead letter %d: %s", r.ID, r.Because)
	}
	return fmt.Sprintf("dead letter %d %s", r.ID, why)
}

// refuseMissing returns refusals for jobs that are not dead letters, with their states (primary keys, history_id).
func refuseMissing(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) ([]Refusal, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	const statesSQL = `SELECT u.id, coalesce(j.state, (SELECT 'dismissed' FROM {s}.dismissed_jobs WHERE id = u.id), h.state, '')
		FROM unnest($1::bigint[]) WITH ORDINALITY AS u(id, n)
		LEFT JOIN LATERAL (SELECT state FROM {s}.jobs j WHERE j.id = u.id OFFSET 0) j ON true
		LEFT JOIN LATERAL (SELECT state FROM {s}.history h WHERE h.id = u.id LIMIT 1) h ON true
		ORDER BY u.n`
	var out []Refusal
	r := Refusal{Because: RefusedNotDead}
	err := pgdb.QueryTx(ctx, tx, db.SQL(statesSQL), []any{ids}, pgdb.ScanEach([]any{&r.ID, &r.State}, func() { out = append(out, r) }))
	return out, err
}

// PermanentRefusals removes the refusals of jobs that are no longer dead. In an operation on all matches of a filter,
// these were restored or deleted along with another entry.
func PermanentRefusals(refused []Refusal) []Refusal {
	return slices.DeleteFunc(refused, func(r Refusal) bool { return r.Because == RefusedNotDead })
}

// sortRefusals sorts refusals into request order, given the position of each id in the request.
func sortRefusals(refused []Refusal, order map[int64]int) {
	slices.SortStableFunc(refused, func(a, b Refusal) int { return order[int64(a.ID)] - order[int64(b.ID)] })
}

// RecheckRefusals filters the refusals of an operation on all matches of f. It drops those with RefusedOften whose entries have
// since been restored along with another dead letter of their tree. It uses dead_jobs_pkey and takes no locks.
func RecheckRefusals(ctx context.Context, db *pgdb.DB, f DeadFilter, refused []Refusal) ([]Refusal, error) {
	var overLimit []int64
	for _, r := range refused {
		if r.Because == RefusedOften {
			overLimit = append(overLimit, int64(r.ID))
		}
	}
	if len(overLimit) == 0 {
		return refused, nil
	}
	match, err := matchingIDs(ctx, db, db.Autocommit(), &f, overLimit)
	if err != nil {
		return refused, fmt.Errorf("check refused dead letters: %w", err)
	}
	return slices.DeleteFunc(refused, func(r Refusal) bool { return r.Because == RefusedOften && !match[int64(r.ID)] }), nil
}
