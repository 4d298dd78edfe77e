package store

import (
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// Types of the operations on dead letters. Each is identical to a type of package dlq, which has the operations and
// documents the fields and methods.
type (
	// DeadFilter is [github.com/coppicehq/coppice/dlq.Filter]: it selects dead letters.
	DeadFilter = deadletter.DeadFilter
	// DeadRow is [github.com/coppicehq/coppice/dlq.Entry]: one dead letter in a list.
	DeadRow = deadletter.DeadRow
	// DeadGroup is [github.com/coppicehq/coppice/dlq.Group]: the dead letters with the same cause.
	DeadGroup = deadletter.DeadGroup
	// DeadEdit is [github.com/coppicehq/coppice/dlq.Edit]: changes to a dead letter.
	DeadEdit = deadletter.Edit
	// RestoreOptions is [github.com/coppicehq/coppice/dlq.Options]: the options of a retry.
	RestoreOptions = deadletter.RestoreOptions
	// Restored is [github.com/coppicehq/coppice/dlq.Retried]: the result of a retry.
	Restored = deadletter.Restored
	// RestorePlan is [github.com/coppicehq/coppice/dlq.Plan]: what a retry would do.
	RestorePlan = deadletter.RestorePlan
	// HalfDone is [github.com/coppicehq/coppice/dlq.HalfDone]: a job that died during a once-only effect.
	HalfDone = deadletter.InterruptedStep
	// HeldKey is [github.com/coppicehq/coppice/dlq.HeldKey]: a dead letter's dedup key that a live job holds.
	HeldKey = deadletter.HeldKey
	// Deleted is [github.com/coppicehq/coppice/dlq.Deleted]: the result of a delete.
	Deleted = deadletter.Deleted
	// DeletePlan is [github.com/coppicehq/coppice/dlq.DeletePlan]: what a delete would do.
	DeletePlan = deadletter.DeletePlan
	// Refusal is [github.com/coppicehq/coppice/dlq.Refusal]: an entry that a retry or delete left unchanged.
	Refusal = deadletter.Refusal
	// RefusedBecause is the reason for a [Refusal], as a string. Values never change their meaning.
	RefusedBecause = deadletter.RefusedBecause
)

// Reasons for a refusal. Package dlq has the same constants, and gives the remedy for each.
const (
	RefusedNotDead      = deadletter.RefusedNotDead      // the job is not a dead letter
	RefusedOrphan       = deadletter.RefusedOrphan       // the parent has completed
	RefusedCancelled    = deadletter.RefusedCancelled    // the parent was cancelled
	RefusedGone         = deadletter.RefusedGone         // the parent was deleted, or its history was not kept
	RefusedResultsGone  = deadletter.RefusedResultsGone  // the history needed to reopen the parent is gone
	RefusedInputsGone   = deadletter.RefusedInputsGone   // a job with dependencies cannot be detached
	RefusedResultUsed   = deadletter.RefusedResultUsed   // a later round or a signal relies on the result
	RefusedHalfDone     = deadletter.RefusedHalfDone     // the parent completed with a once-only effect in flight
	RefusedClosing      = deadletter.RefusedClosing      // an ancestor is terminating
	RefusedUndone       = deadletter.RefusedUndone       // a failure job undoes the tree's work
	RefusedUndoing      = deadletter.RefusedUndoing      // that job has not ended
	RefusedBusy         = deadletter.RefusedBusy         // the parent is running a once-only effect
	RefusedInFlight     = deadletter.RefusedInFlight     // only in stored bulk operations; see dlq.RefusedUndecided
	RefusedOften        = deadletter.RefusedOften        // the entry has reached the restore limit, MaxRestores
	RefusedLiveChildren = deadletter.RefusedLiveChildren // the entry to be deleted has live children
)

// Limits of the operations on dead letters.
const (
	MaxFilterIDs      = deadletter.MaxFilterIDs      // 10,000 values in each list of a filter
	MaxFilterText     = deadletter.MaxFilterText     // 512 characters of error text in a filter
	MaxFilterArgs     = deadletter.MaxFilterArgs     // 8 KiB of args in a filter
	MaxDeadGroups     = deadletter.MaxDeadGroups     // 1,000 groups in a summary
	MaxRestoreEntries = deadletter.MaxRestoreEntries // 10,000 ids per retry
	MaxDeleteEntries  = deadletter.MaxDeleteEntries  // 10,000 ids per delete
	DeletePlanEntries = deadletter.DeletePlanEntries // 100,000 matches examined for a DeletePlan
	MaxRestores       = deadletter.MaxRestores       // 5 restores of a job that dies again each time
)

// Errors of the operations on dead letters.
var (
	ErrAll       = deadletter.ErrAll       // the filter is empty, and its All field is not set
	ErrNotInStep = deadletter.ErrNotInStep // an edit names a step that was not in flight when the job died
)
