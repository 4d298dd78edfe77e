package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/upkeep/integrity"
	"github.com/coppicehq/coppice/store/storetype"
)

// CheckSchema returns an error unless the schema has the version that this program was built for. The errors
// *migrations.MissingError, *migrations.OutdatedError and *migrations.NewerError each say what to run.
func (s *Store) CheckSchema(ctx context.Context) error {
	return s.db.CheckSchema(ctx)
}

// Diagnose checks the settings, privileges and schema objects that Coppice depends on, as the pool's role sees them. It
// then inserts, runs, dead-letters, restores and purges a small tree with the statements that workers and reapers use,
// in a queue of its own and in a transaction that it always rolls back. The only trace is a few skipped ids.
//
// It locks no row but its own, and takes the table locks of an ordinary write. It waits at most half a second for a
// lock, three times. Reading the highest ids waits for DDL as any query does. An error means that the diagnosis could
// not be completed, never that it found a problem.
func (s *Store) Diagnose(ctx context.Context) (storetype.Diagnosis, error) {
	return integrity.Diagnose(ctx, s.db)
}

// CheckOptions configure [Store.Check]. The zero value suits a live system. Fields:
//
//   - Rows (int): how many offending rows to list per invariant, 1 to [MaxCheckRows]. Zero means [DefaultCheckRows].
//   - History (bool): also looks for jobs that are in the history twice, which reads an index of every partition in full.
type CheckOptions = integrity.CheckOptions

// The number of offending rows that [Store.Check] lists per invariant.
const (
	DefaultCheckRows = integrity.DefaultCheckRows // 100
	MaxCheckRows     = integrity.MaxCheckRows     // 10,000
)

// Report is the result of [Store.Check]. Its OK method reports whether every invariant holds, and its String method
// formats the findings. Fields:
//
//   - At (time.Time): when the check began, by the database clock.
//   - Checked (int): the number of invariants checked.
//   - Findings ([]Finding): the violated ones.
type Report = integrity.Report

// Check searches the whole schema for rows that violate an [storetype.Invariant]. It reads one snapshot, so concurrent work is
// neither blocked nor seen half done. It changes nothing, and its locks conflict only with DDL.
//
// It scans the live jobs, dead letters and results a fixed number of times, with 64 MB of memory per hash table, and
// probes every history partition for each live or dead job. Only ctx limits its duration. An error means that the check
// could not be completed, never that it found a violation.
func (s *Store) Check(ctx context.Context, opts CheckOptions) (Report, error) {
	return integrity.Check(ctx, s.db, opts)
}

// The invariants that [Store.Check] verifies. Existing names never change their meaning.
const (
	PendingCount   = integrity.PendingCount   // pending is the number of live children
	DeadCount      = integrity.DeadCount      // dead is the number of dead children
	MissingChild   = integrity.MissingChild   // no finalizer runs without a child that it requires
	ClosedGate     = integrity.ClosedGate     // no finalizer runs before its children are settled
	StuckFinalizer = integrity.StuckFinalizer // no finalizer waits for nothing
	MissingParent  = integrity.MissingParent  // no live job without its parent
	StrayResult    = integrity.StrayResult    // no result without its parent
	EarlyResult    = integrity.EarlyResult    // no result of a job that has not completed
	TwoPlaces      = integrity.TwoPlaces      // no job in two tables
	HistoryTwice   = integrity.HistoryTwice   // no job in the history twice
	RunningWorker  = integrity.RunningWorker  // running jobs, and no others, name a worker
	MissingWorker  = integrity.MissingWorker  // a running job's worker is registered
	DeadDedupKey   = integrity.DeadDedupKey   // no dead letter holds a dedup key
	Lineage        = integrity.Lineage        // root and parent links agree
	NegativeCount  = integrity.NegativeCount  // no counter is negative
	WaitingLeaf    = integrity.WaitingLeaf    // only finalizers wait
	ClosingState   = integrity.ClosingState   // only waiting and running jobs are terminating
	StrandedJob    = integrity.StrandedJob    // no job is parked without a reason
	StuckDependent = integrity.StuckDependent // a blocked job waits for a live or dead job
	EarlyDependent = integrity.EarlyDependent // a job is blocked while a dependency is live or dead
	DismissedJob   = integrity.DismissedJob   // a dismissed job is neither live nor dead
	UndoneTree     = integrity.UndoneTree     // a tree whose work is undone is not live
	SignalStep     = integrity.SignalStep     // a step that waits for a signal is open
	StrayEffect    = integrity.StrayEffect    // only a running job is in a once-only effect
	TallyCount     = integrity.TallyCount     // the stored counts match the dead letters of each group
	HistoryDefault = integrity.HistoryDefault // the history has a default partition
	HistoryDay     = integrity.HistoryDay     // only a purge drops a history partition
	ScheduleRuns   = integrity.ScheduleRuns   // a schedule handles each tick once
	PeriodRecord   = integrity.PeriodRecord   // the record of a period agrees with its tree
	StepNeeds      = integrity.StepNeeds      // a step is blocked until its needs are met, and no longer
	RemoteQueue    = integrity.RemoteQueue    // a remote worker runs only jobs of its queues
)

// Repair corrects rows that violate an invariant, where the correct values follow from other rows, in one transaction.
// It returns what it changed, which is empty if nothing was broken.
//
// Child counters are recomputed, and a missing child counts as removed. Finalizers then wait or become ready
// accordingly; one that is running too early loses its claim without consuming an attempt. A live job whose parent is
// gone becomes a root. Results without a parent are deleted. Running jobs of workers without a row are rescued. A
// dropped day of the history is forgotten, and its rows are lost. Repair does not resolve a job that is in two tables
// or undo one that ran twice; [Store.Check] reports these.
//
// Repair locks jobs and dead_jobs against all writers and reads each about a dozen times. If a row lock keeps it from
// getting these locks for about a minute, it changes nothing and returns an error ([IsLockedOut]). Other transactions
// can write between its tries.
//
// Afterward it rescues jobs and ends terminating ones, like a reaper. Failures in that phase are not reported; reapers
// finish the work.
func (s *Store) Repair(ctx context.Context, by By) ([]storetype.Repaired, error) {
	return integrity.Repair(ctx, s.db, by)
}

// LaggingSequence is an id sequence whose value is below an id in use, so it will produce duplicate ids. Fields:
//
//   - Sequence (string): its name, as SQL.
//   - Taken (int64): the highest id in use.
type LaggingSequence = integrity.LaggingSequence

// LaggingSequences lists the sequences that are below the ids in use, including those of identity columns. This happens
// when rows are copied without their sequences, as in logical replication; new rows would then get duplicate ids. It
// skips sequences that the role cannot read.
func (s *Store) LaggingSequences(ctx context.Context) ([]LaggingSequence, error) {
	return integrity.LaggingSequences(ctx, s.db)
}

// RepairSequences advances the lagging sequences that the role owns to the highest id in use. It never moves a sequence
// back. It returns one entry for the invariant "sequence", which counts them, or nothing if none was advanced. It fails
// while a subscription still replicates into the tables, because its audit row would collide with the next one to
// arrive.
//
// It briefly blocks new ids from each lagging sequence. If a transaction that has used one stays open for half a
// second, it changes nothing and returns an error ([IsLockedOut]).
func (s *Store) RepairSequences(ctx context.Context, by By) ([]storetype.Repaired, error) {
	return integrity.RepairSequences(ctx, s.db, by)
}
