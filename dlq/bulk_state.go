package dlq

import (
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
)

// Bulk holds the parameters and progress of a bulk operation. Its Left method estimates the entries that remain, and
// its Tried method counts the canary's restored trees.
//
// Its Err method returns an error if the operation has left part of its selection undone: it stopped or was cancelled, or entries were
// refused or rejected by the database. A retry excuses the same refusals as [Retried], but also fails if entries were purged or deleted
// before their turn, or if the Outcomes exceed the limit of Stop, although nothing was left to hold back. If refusals are the cause, the
// error wraps a [*RefusedError] with the first few. The result of [Letters.Wait] also has an error unless all the restored jobs completed.
//
// Fields:
//
//   - ID ([dlqtype.BulkID]): identifies the operation.
//   - State ([dlqtype.BulkState]): its current state.
//   - By ([By]): the actor that started it, and the reason.
//   - Why (string): why it stopped, which lock it is waiting for, why its canary has no outcome, or how many entries vanished.
//   - Kind, Options, Pace, Canary, Stop, Owner: as in [BulkSpec].
//   - Filter ([*Filter]): nil if the entries were given by id.
//   - StartedAt (time.Time): jobs that died at or after this time are excluded.
//   - FinishedAt (time.Time): zero until it ends.
//   - SteppedAt (time.Time): the last step that found unlocked entries, or zero.
//   - Took (time.Duration): how long it has been running, or ran.
//   - Matched (int64): the entries at the start.
//   - Done (int64): entries processed, excluding those restored with an earlier entry or no longer matching.
//   - Entries (int64): entries whose own retry restored a tree, or that were deleted.
//   - Trees (int64): trees in which jobs were restored.
//   - Jobs (int64): dead letters restored or deleted.
//   - Resumed (int64): finalizers unblocked by a delete.
//   - Refused (int64): entries that could not be restored or deleted.
//   - Failed (int64): entries whose trees the database rejected.
//   - Died (int64): the jobs of a retry that died; see [BulkOutcomes]. It may lag by seconds.
//   - Sums ([dlqtype.BulkSums]): further totals of a retry.
//   - RefusedBy (map[RefusedBecause]int64): the refusals by reason.
//   - Refusals ([]Refusal): the first few refused entries.
//   - Failures ([]BulkFailure): the first few failed entries.
//   - CanaryTrees ([]tree.ID): the canary's trees so far, in the order of their restore.
//   - CanaryPassed (bool): whether the canary succeeded.
//   - Outcomes ([*BulkOutcomes]): the latest count for a retry. It is nil before the first, and if 0.1.0 started the retry.
//   - Live (*store.JobBulk): set for an operation on live jobs or trees; see store.Store.StartJobBulk.
//   - Rerun (*store.RerunBulk): set for a bulk rerun; see store.Store.StartRerunBulk.
type Bulk = bulk.Bulk

// BulkOutcomes counts what became of the jobs of a bulk retry. Reapers recount it until it is final. The jobs of a retry are:
//
//   - those that it restored or reopened;
//   - the steps that waited for them (tree.After); and
//   - all jobs that are added after the restore, in any round and at any depth, to one of these or to a finalizer above them.
//
// Each counts once, however many attempts and rounds it takes, and whether or not its queue keeps history. A finalizer that stayed
// live above the restored jobs is in Live once workers can advance it, and in Died if it dies, but never in Completed or Cancelled.
// Other jobs that were live at the restore do not count, nor do their children. If a later bulk retry restores jobs below the same
// finalizer, the rounds after that are its own.
//
// For example, a finalizer adds pages of 100 jobs, and 40 jobs of the third page die. A retry restores them, and seven more pages
// follow. If all goes well, Completed is 740.
//
// Fields:
//
//   - Completed, Died, Cancelled, Live (int64): the jobs by outcome. Died includes those that their parent tolerates, and those that
//     have been retried or deleted since.
//   - Held (int64): live jobs on hold, and those that wait in a tree of steps with a held job.
//   - Stalled (int64): live finalizers and steps, not on hold, that wait in a stalled tree.
//   - Awaiting (int64): other live jobs that cannot end before a signal, such as an approval.
//   - Signals (string): names the first few of these signals and their steps, for people.
//   - Final (bool): the operation and all these jobs have ended, and the finalizers above them have ended or are in stalled trees.
//     Otherwise the counts are provisional.
//   - CountedAt (time.Time): when they were counted.
type BulkOutcomes = bulk.Outcomes

// States of a bulk operation. The last three are final.
const (
	BulkRunning   dlqtype.BulkState = bulk.StateRunning
	BulkCanary    dlqtype.BulkState = bulk.StateCanary    // restoring the canary's trees or waiting for their outcome
	BulkPaused    dlqtype.BulkState = bulk.StatePaused    // by [Letters.Pause]
	BulkStopped   dlqtype.BulkState = bulk.StateStopped   // by its [Canary] or [BulkStop]
	BulkCancelled dlqtype.BulkState = bulk.StateCancelled // by [Letters.Cancel]
	BulkDone      dlqtype.BulkState = bulk.StateDone
)
