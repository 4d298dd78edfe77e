package scheduletype

import (
	"time"

	"github.com/coppicehq/coppice/tree"
)

// Run records what became of a tick, or of consecutive ticks that were skipped for the same reason.
type Run struct {
	ID          int64
	ScheduledAt time.Time // the tick, without jitter; for a trigger, when it was requested
	Through     time.Time // the last of several skipped ticks; otherwise ScheduledAt
	Ticks       int64     // 1, unless several were skipped; one outage or pause counts for at most 100,000
	Cause       Cause
	State       RunState
	Reason      SkipReason // "": not skipped
	JobID       tree.ID    // the root that was inserted; if skipped, the job that was in the way; 0: none
	StartedAt   time.Time  // when the job was inserted; zero: it was not

	Waiting bool // its state is RunRunning, but it has nothing to do until a need is met

	Preview Preview // only in the result of a trigger
}

// Findings says what a trigger does to earlier work. Only the run that the trigger returns has them.
func (r Run) Findings() []tree.Finding { return r.Preview.Findings }

// Cause is what made a run.
type Cause string

// RunState is the state of a run.
type RunState string

// SkipReason says why a tick did not run.
type SkipReason string

// Preview is what only the result of starting a run or a backfill has, or of a dry run.
type Preview struct {
	Findings []tree.Finding // what it does to earlier work, and that you may not expect

	// The rest is only for a backfill.

	Shortfall       string    // why the periods that it leaves out make it incomplete; "": they do not
	RetryTrees      []tree.ID // the runs of [Backfill.Retryable]
	UnfinishedTrees []tree.ID // the earlier trees of its uncompleted periods, which it continues or supersedes
}
