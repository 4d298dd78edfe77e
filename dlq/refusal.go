package dlq

import (
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
)

// Refusal describes an entry that a retry or delete left unchanged. Its String method explains the reason and the
// possible remedies in one sentence. Fields:
//
//   - ID (tree.ID): the entry.
//   - Because ([RefusedBecause]): the reason.
//   - Ancestor (tree.ID): the ancestor that caused the refusal or, for [RefusedUndecided], [RefusedOften] and
//     [RefusedSuperseded], the other dead letter. Zero means none.
//   - State (tree.State): the entry's state if it is not a dead letter, or "dismissed". It is empty if there is no record of the job.
//   - Detail (string): the whole description, for a tree that a bulk rerun refused.
type Refusal = deadletter.Refusal

// RefusedError is what the Err method of a [Retried], [Plan] or [Deleted] returns for refused entries. The other
// entries are not affected. The error of a [Bulk] wraps one. Fields:
//
//   - Refused ([]Refusal): those of the result's refusals that make it fail. It is not empty.
type RefusedError = deadletter.RefusedError

// RefusedBecause is the reason for a [Refusal], a string such as [RefusedOrphan]. Values never change their meaning.
type RefusedBecause = deadletter.RefusedBecause

// Reasons for a refusal. Reopen, Detach and Again are fields of [Options].
const (
	// RefusedNotDead means that the job is not a dead letter: it is live, has ended, was deleted or never existed.
	RefusedNotDead RefusedBecause = deadletter.RefusedNotDead
	// RefusedOrphan means that the parent has completed. Retry with Reopen or Detach.
	RefusedOrphan RefusedBecause = deadletter.RefusedOrphan
	// RefusedCancelled means that the parent was cancelled. Retry with Detach.
	RefusedCancelled RefusedBecause = deadletter.RefusedCancelled
	// RefusedGone means that the parent was deleted or its history was not kept. Retry with Detach.
	RefusedGone RefusedBecause = deadletter.RefusedGone
	// RefusedResultsGone means that the parent cannot be reopened because some of its children's history is gone.
	RefusedResultsGone RefusedBecause = deadletter.RefusedResultsGone
	// RefusedHalfDone means that the parent cannot be reopened because it completed with a once-only effect in flight.
	RefusedHalfDone RefusedBecause = deadletter.RefusedHalfDone
	// RefusedOperatorResult means that an ancestor cannot be reopened because an operator completed it. The entry can be detached.
	RefusedOperatorResult RefusedBecause = deadletter.RefusedOperatorResult
	// RefusedResultUsed means that reopening would change a result that an ancestor has passed on to a later round, or after
	// which it has received a signal, such as an approval. The entry can be detached.
	RefusedResultUsed RefusedBecause = deadletter.RefusedResultUsed
	// RefusedInputsGone means that the orphan cannot be detached, because it would run without its dependencies' results.
	RefusedInputsGone RefusedBecause = deadletter.RefusedInputsGone
	// RefusedUndone means that the failure job in Ancestor undoes the tree's work. The option AllowUndone accepts that.
	RefusedUndone RefusedBecause = deadletter.RefusedUndone
	// RefusedUndoing means that, despite AllowUndone, this job is still live or dead. Try again after it has ended.
	RefusedUndoing RefusedBecause = deadletter.RefusedUndoing
	// RefusedUndoFailed means that the undo job in Ancestor did not complete, so any part of the tree's work may be left. The option
	// AllowUndone accepts that.
	RefusedUndoFailed RefusedBecause = deadletter.RefusedUndoFailed
	// RefusedRerun means that a later run, the tree in Ancestor, supersedes the entry. Only a retry by id restores it.
	// A failure job is also superseded when its own tree has been retried or completed.
	// It cannot be completed while that run is live or has dead letters. Once-only work can, until another job has completed it.
	RefusedRerun RefusedBecause = deadletter.RefusedRerun
	// RefusedGivenUp means that an operator has given up the period of the entry's run. Only a retry by id restores it.
	RefusedGivenUp RefusedBecause = deadletter.RefusedGivenUp
	// RefusedRelatedRun means that the entry's tree is a failure job or has an undo job, and that the tree in Ancestor is doing the
	// same work or is restored by this retry. Try again after that tree has ended.
	RefusedRelatedRun RefusedBecause = deadletter.RefusedRelatedRun
	// RefusedFailureJob means that the failure job in Ancestor was retried and is in progress. Try again after it has ended.
	RefusedFailureJob RefusedBecause = deadletter.RefusedFailureJob
	// RefusedClosing means that an ancestor is terminating: it is being cancelled or stopped. Try again afterwards.
	RefusedClosing RefusedBecause = deadletter.RefusedClosing
	// RefusedBusy means that the parent is running a once-only effect. Try again afterwards.
	RefusedBusy RefusedBecause = deadletter.RefusedBusy
	// RefusedInFlight occurs only in stored bulk operations, where it means the same as [RefusedUndecided].
	RefusedInFlight RefusedBecause = deadletter.RefusedInFlight
	// RefusedOften means that the entry reached the restore limit: it died again after each of [MaxRestores] restores,
	// or was stopped along with a job that did. Retry with Again, after an edit of the job that died, or together with
	// another dead letter of its tree.
	RefusedOften RefusedBecause = deadletter.RefusedOften
	// RefusedSuperseded means that SkipSuperseded cannot cancel a superseded dead letter of the tree, because it has
	// live descendants, or Reopen would give it some. Cancel them or wait for them first, or use Detach.
	RefusedSuperseded RefusedBecause = deadletter.RefusedSuperseded
	// RefusedRequired means that a superseded dead letter stays dead, because its cancellation would cancel the job in Ancestor, and
	// with it jobs that are retried. Once those have run, repeat the retry to cancel it, or complete it to let the tree go on.
	RefusedRequired RefusedBecause = deadletter.RefusedRequired
	// RefusedKept means that the option SkipSuperseded would cancel the dead letter in Ancestor, which is kept as evidence.
	RefusedKept RefusedBecause = deadletter.RefusedKept
	// RefusedUnreadable means that the field of the option SupersededBy is hidden or encrypted, in the dead letter itself or in the one
	// in Ancestor, which would be restored with it.
	RefusedUnreadable RefusedBecause = deadletter.RefusedUnreadable
	// RefusedLiveChildren means that the entry cannot be deleted, dismissed or completed because it has live children.
	RefusedLiveChildren RefusedBecause = deadletter.RefusedLiveChildren
	// RefusedRejected means that the entry is a rejected signal step, which a retry of everything leaves dead.
	RefusedRejected RefusedBecause = deadletter.RefusedRejected
	// RefusedUndecided means that the once-only work of the job in Ancestor may have happened. That job is the entry, or one that it would
	// wait for. Complete it if the work happened. Otherwise retry it by its id, or by a filter with [tree.FindingUndecided] in Allow.
	RefusedUndecided RefusedBecause = deadletter.RefusedUndecided
	// RefusedWithRejected means that such a retry would restore the rejected step in Ancestor with the entry.
	RefusedWithRejected RefusedBecause = deadletter.RefusedWithRejected
	// RefusedNotDismissed means that the job is not dismissed.
	RefusedNotDismissed RefusedBecause = deadletter.RefusedNotDismissed
	// RefusedActedOn means that a dismissal is final, because the parent or a dependent has acted on it.
	RefusedActedOn RefusedBecause = deadletter.RefusedActedOn
	// RefusedRelatives means that a dismissed entry cannot return without its parent or one of its dead children.
	RefusedRelatives RefusedBecause = deadletter.RefusedRelatives
	// RefusedDeadChildren means that the entry cannot be completed, because it has dead children.
	RefusedDeadChildren RefusedBecause = deadletter.RefusedDeadChildren
	// RefusedMustRun means that a signal step, a producer or a job with unmet dependencies cannot be completed.
	RefusedMustRun RefusedBecause = deadletter.RefusedMustRun
	// RefusedUnread means that the entry cannot be completed, because its parent is running or has ended.
	RefusedUnread RefusedBecause = deadletter.RefusedUnread
	// RefusedEncrypted means that the entry is encrypted, and the store has no key for its result.
	RefusedEncrypted RefusedBecause = deadletter.RefusedEncrypted
)

// Reasons for which a bulk operation on live jobs refuses one.
const (
	RefusedNotLive     RefusedBecause = deadletter.RefusedNotLive     // it was named, but has ended or does not exist
	RefusedHasChildren RefusedBecause = deadletter.RefusedHasChildren // it got children after a cancellation with store.ScopeJob had started
)

// Reasons for which a bulk rerun refuses a tree, besides those for superseded trees and failure jobs. They name fields of store.RerunOptions.
const (
	RefusedRerunBefore   RefusedBecause = deadletter.RefusedRerunBefore   // a bulk rerun has repeated one of its runs; Again accepts that
	RefusedCutShort      RefusedBecause = rerun.RefusedCutShort           // its latest rerun was cancelled halfway; Again accepts that
	RefusedOnceOnly      RefusedBecause = deadletter.RefusedOnceOnly      // once-only work would run again; RepeatOnceOnly accepts that
	RefusedNotEnded      RefusedBecause = deadletter.RefusedNotEnded      // the tree, or another of its runs, has live jobs
	RefusedNoSuchJob     RefusedBecause = deadletter.RefusedNoSuchJob     // none of its jobs has the key FromKey, or a key of Skip
	RefusedDismissed     RefusedBecause = deadletter.RefusedDismissed     // it needs a job that an operator has dismissed, or completed in a later run
	RefusedAbsentInput   RefusedBecause = rerun.RefusedAbsentInput        // a step would run without a result; Allow accepts that
	RefusedNotRepeatable RefusedBecause = deadletter.RefusedNotRepeatable // any other refusal of store.Store.RerunTree, which Detail explains
)

// MaxRestores is the restore limit: a job that died again after 5 restores is refused with [RefusedOften].
const MaxRestores = deadletter.MaxRestores
