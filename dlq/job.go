package dlq

import "github.com/coppicehq/coppice/store/storetype"

// JobRow is everything stored about a job. Zero means none, or the worker's default. Fields for identity and state:
//
//   - ID, RootID, ParentID (tree.ID): the job, its tree and its parent. ParentID is zero for a root.
//   - Kind, Queue (string): the job's kind and queue.
//   - Place ([Place]): the table that has the row, which is [PlaceDead] for a dead letter.
//   - State (tree.State): the job's state.
//   - Priority (int): lower values run first.
//   - Held (bool): whether it is on hold, independent of State.
//   - CreatedAt, RunAt (time.Time): when it was inserted, and when it was due.
//   - Age (time.Duration): the time since CreatedAt, by the database clock.
//
// Its data:
//
//   - Args, Meta (json.RawMessage): the args, byte for byte as inserted, and the metadata.
//   - Tags ([]string): the job's tags.
//   - Subject, Origin, Share (string): as in [tree.Subject], [tree.Origin] and [tree.Share].
//   - Impact (tree.Impact): its impact while it is live or dead, by the current mapping of origins.
//   - DedupKey, ChildKey, GroupKey, LimitKey (string): the keys that it was inserted with.
//   - MaxRunning (int): of a root, how many jobs of its tree may run at once; zero means no limit.
//   - Checkpoint, Steps (json.RawMessage): the last checkpoint, and the completed once-only effects with their results.
//   - Effect (string): the once-only effects that were in flight when it ended.
//   - Progress (*float32): the last reported progress, from 0 to 1.
//   - KeepFor (*time.Duration): its history retention. Nil means the queue's.
//
// Its death:
//
//   - FailedAt (*time.Time): when it died.
//   - Reason (tree.Reason): why it died.
//   - Error, Fingerprint (string): the last error, and its [tree.Fingerprint].
//   - Actor (string): the actor that sent it to the dead-letter queue, if any.
//   - DroppedKey (string): its former dedup key.
//   - Kept (bool): whether it is exempt from retention.
//
// Its attempts:
//
//   - Attempt, MaxAttempts (int): the attempts started, and the attempts allowed.
//   - Lost, Snoozes (int): how often a worker died while running it, and how often it snoozed.
//   - Restores (int): restores after its own death, since its last edit, snooze or fan-out.
//   - ClaimSeq (int64): the sequence number of its last claim.
//   - WorkerID (tree.WorkerID): the last worker to run it, if known.
//   - Version (string): the application's version in its last attempt, or empty if unknown.
//   - StartedAt (*time.Time): the start of the last attempt.
//   - Timeout (time.Duration): the timeout of one attempt, or [tree.NoTimeout].
//   - SkipOnTimeout (bool): whether it is a signal step with [tree.SkipOnTimeout].
//   - MaxAge (time.Duration): the maximum age for retries.
//   - AgeFrom (*time.Time): when MaxAge starts counting. Nil means CreatedAt.
//   - BackoffBase, BackoffCap (time.Duration): as in [tree.Backoff].
//   - BackoffFactor, BackoffJitter (float32): as in [tree.Backoff].
//   - OnLost (tree.LostPolicy): what happens when its worker dies.
//
// Its tree:
//
//   - Counters (embedded [Counters]): its children by state.
//   - Round, ParentRound (int): its finalizer round (zero for Work), and the parent's round that it belongs to.
//   - Sealed (bool): whether it accepts no more children.
//   - After ([]string): the keys of its dependencies.
//   - Blocked (bool): whether it waits for its or an ancestor's dependencies, or did when it ended.
//   - SealBy, DeadlineAt (*time.Time): when it dies unless sealed, and when the rest of its tree is cancelled.
//   - OnDead (tree.DeadPolicy): what happens when a child dies.
//   - TolerateCount (int): the number of dead children that count as settled.
//   - TolerateRatio (float32): the share of its children that may be dead.
//   - StalledAt (*time.Time): when a dead child began to block it.
//
// These describe live and finished jobs:
//
//   - Due (bool): whether it is scheduled and now due.
//   - DueIn, RunningFor, StalledFor (time.Duration): the time until RunAt, since StartedAt and since StalledAt.
//   - Circuit (string): the open circuit that postponed it.
//   - Closing, ClosingBy, ClosingWhy (string): the pending outcome of a terminating job, and the actor and reason.
//   - FinishedAt (*time.Time): when it completed or was cancelled.
//   - Result (json.RawMessage): its result.
//   - Skipped (bool): whether its guard completed it without running it.
type JobRow = storetype.JobRow

// Place names the table that has a job's row.
type Place = storetype.Place

// PlaceDead is the [Place] of every dead letter.
const PlaceDead Place = storetype.PlaceDead

// AttemptError is one failed attempt of a job. Fields:
//
//   - At (time.Time): when it failed.
//   - Age (time.Duration): the time since At, by the database clock.
//   - Attempt (int): its number, from 1. A restore resets it.
//   - Round (int): the finalizer round, or zero for Work.
//   - Outcome (tree.Outcome): how it failed.
//   - WorkerID (tree.WorkerID): the worker that ran it, or zero if unknown.
//   - Version (string): the application's version on that worker, or empty if unknown.
//   - Error (string): the error, in at most [tree.MaxErrorBytes].
//   - Stack (string): the stack trace of a panic, in at most [tree.MaxStackBytes].
//   - Restore (int): the restore after which it ran, from 1, or zero before the first. Reopening counts as a restore.
//     Unlike [JobRow]'s Restores, it is not reset by edits, snoozes and fan-outs.
//
// Restore is derived from the audit log, the time of the latest restore and the attempt numbers, so it can be wrong.
// An earlier restore is missed if the audit log does not name the job, because it was restored with its tree or the log was
// purged, and the job did not fail in the same round both before and after it. If the log was purged, a replacement by a
// duplicate between two errors counts as a restore. A restore in a transaction that began before the job died also counts
// for the errors since that beginning.
type AttemptError = storetype.AttemptError
