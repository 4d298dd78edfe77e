package store

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/deadletter"
)

// ErrAll is returned by operations on everything that matches a filter when the filter is empty. Set
// [DeadFilter.All] if every dead letter is meant.
var ErrAll = deadletter.ErrAll

// ErrNoBulk is wrapped by the error returned for a bulk operation that does not exist.
var ErrNoBulk = deadletter.ErrNoBulk

// BulkID names a bulk operation; ids start at 1 and ascend.
type BulkID = deadletter.BulkID

// BulkKind is what a bulk operation does with dead letters. The values are stable.
type BulkKind = deadletter.BulkKind

// The kinds.
const (
	BulkRetry  = deadletter.BulkRetry  // as Store.Restore
	BulkDelete = deadletter.BulkDelete // as Store.DeleteDead
)

// BulkState is the state of a bulk operation. The values are stable.
type BulkState = deadletter.BulkState

// The states.
const (
	BulkRunning   = deadletter.BulkRunning
	BulkCanary    = deadletter.BulkCanary    // restoring the canary's trees or waiting for their outcome
	BulkPaused    = deadletter.BulkPaused    // paused on request, until resumed
	BulkStopped   = deadletter.BulkStopped   // stopped by its canary or stop condition
	BulkCancelled = deadletter.BulkCancelled // cancelled on request
	BulkDone      = deadletter.BulkDone
)

// Bounds of a bulk operation.
const (
	MaxBulkIDs          = deadletter.MaxBulkIDs  // entries that an operation may name
	MaxBulkPace         = deadletter.MaxBulkPace // entries per second; the minimum is one per day
	MaxCanaryTrees      = deadletter.MaxCanaryTrees
	MinCanaryWithin     = deadletter.MinCanaryWithin
	MaxCanaryWithin     = deadletter.MaxCanaryWithin
	DefaultCanaryWithin = deadletter.DefaultCanaryWithin
	DefaultStopAfter    = deadletter.DefaultStopAfter
)

// BulkSpec describes a bulk operation on dead letters.
type BulkSpec = deadletter.BulkSpec

// Canary lets a retry restore its oldest trees first. The others follow only if enough of these complete.
type Canary = deadletter.Canary

// BulkStop stops a retry when, of the restored jobs that have ended, more than Share died again. New descendants of
// restored jobs are counted too.
type BulkStop = deadletter.BulkStop

// Bulk is the stored state of a bulk operation.
type Bulk = deadletter.Bulk

// BulkSums are additional totals of a retry. Except for Along, the fields have the same meaning as in [Restored].
type BulkSums = deadletter.BulkSums

// BulkFailure is an entry whose tree the database refused.
type BulkFailure = deadletter.BulkFailure

// Bulk reads a bulk operation. Errors: [ErrNoBulk]. No locks.
func (s *Store) Bulk(ctx context.Context, id BulkID) (*Bulk, error) {
	return deadletter.GetBulk(ctx, s.db, id)
}

// Bulks lists bulk operations with ids below before, newest first; zero starts at the newest. limit is 1 to MaxPage, or
// zero for DefaultPage. It takes no locks.
func (s *Store) Bulks(ctx context.Context, before BulkID, limit int) ([]Bulk, error) {
	return deadletter.Bulks(ctx, s.db, before, limit)
}

// MaxDeleteEntries is how many dead letters one call may name.
const MaxDeleteEntries = deadletter.MaxDeleteEntries

// RefusedLiveChildren means that a dead letter cannot be deleted because it has live children. Cancel them or wait for
// them first.
const RefusedLiveChildren = deadletter.RefusedLiveChildren

// Deleted is the result of a delete, or of a purge of one queue.
type Deleted = deadletter.Deleted

// DeletePlan describes what deleting all matches of a filter would do now.
type DeletePlan = deadletter.DeletePlan

// DeletePlanEntries is the maximum number of dead letters whose relatives a [DeletePlan] examines.
const DeletePlanEntries = deadletter.DeletePlanEntries

// PassedBy records the dead letters or trees that an operation skipped because the database rejected them, for example
// in a trigger, or another transaction kept them locked. More than 100 rejections end the operation. The zero value is
// empty.
type PassedBy = deadletter.Skipped

// ErrNotDead is wrapped by the error returned for an id that is not in the dead-letter queue.
var ErrNotDead = deadletter.ErrNotDead

// DeadEdit describes changes to a dead letter before it is restored. Nil fields are left unchanged.
type DeadEdit = deadletter.DeadEdit

// ErrNotInStep is wrapped by the error returned for a step that was not in flight when the job died.
var ErrNotInStep = deadletter.ErrNotInStep

// MaxFilterText is the longest text, in characters, that a filter looks for in errors.
const MaxFilterText = deadletter.MaxFilterText

// Limits of filters.
const (
	MaxFilterArgs = deadletter.MaxFilterArgs // bytes of JSON that a filter looks for in args
	MaxFilterIDs  = deadletter.MaxFilterIDs  // ids that a filter names, and values in each of its other lists
)

// DeadFilter selects the dead letters that match every field that is set. The zero value matches all of them
// ([DeadFilter.IsZero]).
type DeadFilter = deadletter.DeadFilter

// MaxDeadGroups is the most groups that [Store.DeadGroups] returns.
const MaxDeadGroups = deadletter.MaxDeadGroups

// DeadGroup summarizes the dead letters with the same queue, kind, reason and fingerprint.
type DeadGroup = deadletter.DeadGroup

// PurgeLimit is the maximum number of dead letters that one reaper pass removes from a queue.
const PurgeLimit = deadletter.PurgeLimit

// DueDead counts the dead letters in all queues that are past their retention and not kept. It scans all of queues,
// uses dead_jobs_due and takes no locks.
func (s *Store) DueDead(ctx context.Context) (int64, error) {
	return deadletter.CountExpired(ctx, s.db)
}

// Bounds of the retention of dead letters.
const (
	MinDeadRetention = deadletter.MinDeadRetention
	MaxDeadRetention = deadletter.MaxDeadRetention
)

// FloorError is returned for a retention shorter than the queue's floor.
type FloorError = deadletter.FloorError

// DeadKey is a dead letter's position in list order: by time of death, then by id for those that died in one
// transaction.
type DeadKey = deadletter.DeadKey

// DeadPage selects a page of a dead-letter list. The zero value selects the newest DefaultPage rows.
type DeadPage = deadletter.DeadPage

// DeadRow is one dead letter in a list.
type DeadRow = deadletter.DeadRow

// MaxDeadIDs is how many ids one call of DeadIDs reads at most.
const MaxDeadIDs = deadletter.MaxDeadIDs

// Now returns the database's current time. It serves as the cutoff for iterating over dead letters while other jobs are
// dying.
func (s *Store) Now(ctx context.Context) (now time.Time, err error) {
	return deadletter.Now(ctx, s.db)
}

// MaxRestoreEntries is how many dead letters one call may name.
const MaxRestoreEntries = deadletter.MaxRestoreEntries

// MaxRestores is how many times a job may be restored and die again before a restore requires [RestoreOptions.Again].
// An edit, a snooze or a fan-out resets the count. The index dead_jobs_often also contains this number.
const MaxRestores = deadletter.MaxRestores

// RestoreOptions control how dead letters are restored. The zero value restores their whole trees without delay.
type RestoreOptions = deadletter.RestoreOptions

// Restored is the result of a restore.
type Restored = deadletter.Restored

// RestorePlan describes what a restore would do now, with the same counts as [Restored]. Planning writes and locks
// nothing, so concurrent changes may make the actual counts differ.
type RestorePlan = deadletter.RestorePlan

// HalfDone is a dead letter that died during one or more once-only steps.
type HalfDone = deadletter.InterruptedStep

// HeldKey is a dedup key that a dead letter once held, and the live job that holds it now.
type HeldKey = deadletter.HeldKey

// RefusedBecause is the reason why a dead letter cannot be restored. Existing values never change their meaning.
type RefusedBecause = deadletter.RefusedBecause

// Reasons for a refusal.
const (
	// RefusedNotDead means that the job is not a dead letter: it is live, has ended, was deleted or never existed.
	RefusedNotDead = deadletter.RefusedNotDead
	// RefusedOrphan means that the parent has completed. The parent can be reopened, or the entry detached.
	RefusedOrphan = deadletter.RefusedOrphan
	// RefusedCancelled means that the parent was cancelled. The entry can be detached.
	RefusedCancelled = deadletter.RefusedCancelled
	// RefusedGone means that the parent was deleted or its history was not kept. The entry can be detached.
	RefusedGone = deadletter.RefusedGone
	// RefusedResultsGone means that the completed parent cannot be reopened because the history of some of its children
	// is gone.
	RefusedResultsGone = deadletter.RefusedResultsGone
	// RefusedHalfDone means that the parent cannot be reopened because it completed with a once-only step in flight.
	// The entry can be detached.
	RefusedHalfDone = deadletter.RefusedHalfDone
	// RefusedClosing means that an ancestor is being cancelled or stopped. Try again after it has ended.
	RefusedClosing = deadletter.RefusedClosing
	// RefusedBusy means that the parent is running a once-only step. Try again after the step.
	RefusedBusy = deadletter.RefusedBusy
	// RefusedInFlight means that the restore would include another dead letter that died during a once-only step. Name
	// both to restore them.
	RefusedInFlight = deadletter.RefusedInFlight
	// RefusedOften means that the entry died again after each of MaxRestores restores, or was stopped along with a job
	// that did. It can be restored with RestoreOptions.Again, after an edit of the job that died, or along with another
	// dead letter of its tree.
	RefusedOften = deadletter.RefusedOften
)

// Refusal describes an entry that was refused.
type Refusal = deadletter.Refusal

// Lasting removes the refusals of jobs that are no longer dead. In an operation on all matches of a filter, these were
// restored or deleted along with another entry.
func Lasting(refused []Refusal) []Refusal {
	return deadletter.PermanentRefusals(refused)
}
