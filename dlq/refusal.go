package dlq

import (
	"errors"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/tree"
)

// Refusal describes an entry that an operation left unchanged.
type Refusal struct {
	ID      tree.ID        `json:"id"`      // the entry
	Because RefusedBecause `json:"because"` // the reason
	// Ancestor is the ancestor that caused the refusal or, for [RefusedUndecided], [RefusedOften] and [RefusedSuperseded], the other dead
	// letter. Zero means none.
	Ancestor tree.ID `json:"ancestor,omitempty"`
	// State is the entry's state if it is not a dead letter, or "dismissed". It is empty if there is no record of the job.
	State tree.State `json:"state,omitempty"`
	// Detail is the whole description, for a tree that a bulk rerun refused, a superseded failure job, a period that was given up or
	// a dead letter that cannot be compared. Its wording may change.
	Detail string `json:"detail,omitempty"`
}

// String explains the reason and the possible remedies in one sentence.
func (r Refusal) String() string { return twin.Of[deadletter.Refusal](r).String() }

// RefusedError is what the Err method of a [Retried], [Plan] or [Deleted] returns for refused entries. The other
// entries are not affected. The error of a [Bulk] wraps one.
type RefusedError struct {
	Refused []Refusal // those of the result's refusals that make it fail. It is not empty.
}

func (e *RefusedError) Error() string { return twin.Of[*deadletter.RefusedError](e).Error() }

// publicError returns the protocols' RefusedError as a [*RefusedError], and any other error as it is.
func publicError(err error) error {
	if refused, ok := errors.AsType[*deadletter.RefusedError](err); ok {
		return twin.Of[*RefusedError](refused)
	}
	return err
}

// RefusedBecause is the reason for a [Refusal], such as [RefusedOrphan]. Values never change their meaning.
type RefusedBecause string

// Reasons for a refusal. Reopen, Detach and Again are fields of [Options].
const (
	// RefusedNotDead means that the job is not a dead letter: it is live, has ended, was deleted or never existed.
	RefusedNotDead RefusedBecause = "not_dead"
	// RefusedOrphan means that the parent has completed. Retry with Reopen or Detach.
	RefusedOrphan RefusedBecause = "orphan"
	// RefusedCancelled means that the parent was cancelled. Retry with Detach.
	RefusedCancelled RefusedBecause = "parent_cancelled"
	// RefusedGone means that the parent was deleted or its history was not kept. Retry with Detach.
	RefusedGone RefusedBecause = "parent_gone"
	// RefusedResultsGone means that the parent cannot be reopened because some of its children's history is gone.
	RefusedResultsGone RefusedBecause = "results_gone"
	// RefusedHalfDone means that the parent cannot be reopened because it completed with a once-only effect in flight.
	RefusedHalfDone RefusedBecause = "half_done"
	// RefusedOperatorResult means that an ancestor cannot be reopened because an operator completed it. The entry can be detached.
	RefusedOperatorResult RefusedBecause = "operator_result"
	// RefusedResultUsed means that reopening would change a result that an ancestor has passed on to a later round, or after
	// which it has received a signal, such as an approval. The entry can be detached.
	RefusedResultUsed RefusedBecause = "result_used"
	// RefusedInputsGone means that the orphan cannot be detached, because it would run without its dependencies' results,
	// or outside the run of its pipeline file.
	RefusedInputsGone RefusedBecause = "inputs_gone"
	// RefusedUndone means that the failure job in Ancestor undoes the tree's work. The option AllowUndone accepts that.
	RefusedUndone RefusedBecause = "undone"
	// RefusedUndoing means that, despite AllowUndone, this job is still live or dead. Try again after it has ended.
	RefusedUndoing RefusedBecause = "undoing"
	// RefusedUndoFailed means that the undo job in Ancestor did not complete, so any part of the tree's work may be left. The option
	// AllowUndone accepts that.
	RefusedUndoFailed RefusedBecause = "undo_failed"
	// RefusedRerun means that a later run, the tree in Ancestor, supersedes the entry. Only a retry by id restores it.
	// A failure job is also superseded when its own tree has been retried or completed.
	// It cannot be completed while that run is live or has dead letters. Once-only work can, until another job has completed it.
	RefusedRerun RefusedBecause = "rerun"
	// RefusedGivenUp means that an operator has given up the period of the entry's run. Only a retry by id restores it.
	RefusedGivenUp RefusedBecause = "given_up"
	// RefusedRelatedRun means that the entry's tree is a failure job or has an undo job, and that the tree in Ancestor is doing the
	// same work or is restored by this retry. Try again after that tree has ended.
	RefusedRelatedRun RefusedBecause = "related_run"
	// RefusedFailureJob means that the failure job in Ancestor was retried and is in progress. Try again after it has ended.
	RefusedFailureJob RefusedBecause = "failure_job"
	// RefusedClosing means that an ancestor is terminating: it is being cancelled or stopped. Try again afterwards.
	RefusedClosing RefusedBecause = "closing"
	// RefusedBusy means that the parent is running a once-only effect. Try again afterwards.
	RefusedBusy RefusedBecause = "busy"
	// RefusedInFlight occurs only in stored bulk operations, where it means the same as [RefusedUndecided].
	RefusedInFlight RefusedBecause = "in_flight"
	// RefusedOften means that the entry reached the restore limit: it died again after each of [MaxRestores] restores,
	// or was stopped along with a job that did. Retry with Again, after an edit of the job that died, or together with
	// another dead letter of its tree.
	RefusedOften RefusedBecause = "died_often"
	// RefusedSuperseded means that SkipSuperseded cannot cancel a superseded dead letter of the tree, because it has
	// live descendants, or Reopen would give it some. Cancel them or wait for them first, or use Detach.
	RefusedSuperseded RefusedBecause = "superseded"
	// RefusedRequired means that a superseded dead letter stays dead, because its cancellation would cancel the job in Ancestor, and
	// with it jobs that are retried. Once those have run, repeat the retry to cancel it, or complete it to let the tree go on.
	RefusedRequired RefusedBecause = "required"
	// RefusedKept means that the option SkipSuperseded would cancel the dead letter in Ancestor, which is kept as evidence.
	RefusedKept RefusedBecause = "kept"
	// RefusedUnreadable means that the option SupersededBy cannot tell whether the dead letter is out of date, or the one in Ancestor, which
	// would be restored with it. A value is hidden or encrypted, the history since its insert has expired, or an operator completed a newer job.
	RefusedUnreadable RefusedBecause = "unreadable"
	// RefusedLiveChildren means that the entry cannot be deleted, dismissed or completed because it has live children.
	RefusedLiveChildren RefusedBecause = "live_children"
	// RefusedRejected means that the entry is a rejected signal step, which a retry of everything leaves dead.
	RefusedRejected RefusedBecause = "rejected"
	// RefusedUndecided means that the once-only work of the job in Ancestor may have happened. That job is the entry, or one that it would
	// wait for. Complete it if the work happened. Otherwise retry it by its id, or by a filter with [tree.FindingUndecided] in Allow.
	RefusedUndecided RefusedBecause = "undecided"
	// RefusedWithRejected means that such a retry would restore the rejected step in Ancestor with the entry.
	RefusedWithRejected RefusedBecause = "with_rejected"
	// RefusedNotDismissed means that the job is not dismissed.
	RefusedNotDismissed RefusedBecause = "not_dismissed"
	// RefusedActedOn means that a dismissal is final, because the parent or a dependent has acted on it.
	RefusedActedOn RefusedBecause = "acted_on"
	// RefusedRelatives means that a dismissed entry cannot return without its parent or one of its dead children.
	RefusedRelatives RefusedBecause = "relatives"
	// RefusedDeadChildren means that the entry cannot be completed, because it has dead children.
	RefusedDeadChildren RefusedBecause = "dead_children"
	// RefusedMustRun means that a signal step, a producer or a job with unmet dependencies cannot be completed.
	RefusedMustRun RefusedBecause = "must_run"
	// RefusedUnread means that the entry cannot be completed, because its parent is running or has ended.
	RefusedUnread RefusedBecause = "result_unread"
	// RefusedEncrypted means that the entry is encrypted, and the store has no key for its result.
	RefusedEncrypted RefusedBecause = "encrypted"
)

// Reasons for which a bulk operation on live jobs refuses one.
const (
	RefusedNotLive     RefusedBecause = "not_live"     // it was named, but has ended or does not exist
	RefusedHasChildren RefusedBecause = "has_children" // it got children after a cancellation with store.ScopeJob had started
)

// Reasons for which a bulk rerun refuses a tree, besides those for superseded trees and failure jobs. They name fields of store.RerunOptions.
const (
	RefusedRerunBefore   RefusedBecause = "rerun_before"   // a bulk rerun has repeated one of its runs; Again accepts that
	RefusedCutShort      RefusedBecause = "cut_short"      // its latest rerun was cancelled halfway; Again accepts that
	RefusedOnceOnly      RefusedBecause = "once_only"      // once-only work would run again; RepeatOnceOnly accepts that
	RefusedNotEnded      RefusedBecause = "not_ended"      // the tree, or another of its runs, has live jobs
	RefusedNoSuchJob     RefusedBecause = "no_such_job"    // none of its jobs has the key FromKey, or a key of Skip
	RefusedDismissed     RefusedBecause = "dismissed"      // it needs a job that an operator has dismissed, or completed in a later run
	RefusedAbsentInput   RefusedBecause = "absent_input"   // a step would run without a result; like any finding that stops, Allow accepts that
	RefusedNotRepeatable RefusedBecause = "not_repeatable" // any other refusal of store.Store.RerunTree, which Detail explains
)

// MaxRestores is the restore limit: a job that died again after 5 restores is refused with [RefusedOften].
const MaxRestores = deadletter.MaxRestores
