package schedule

import (
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// By identifies the actor of a change and the reason for it, for the audit log.
type By = storetype.By

// Definition says what a schedule inserts, and when. Name, Cron, and either Job or Document are required.
// See [scheduletype.Definition].
type Definition = scheduletype.Definition

// Manual is the Cron of a schedule that has no ticks, and runs only when it is triggered.
const Manual = cron.Manual

// Param declares a text value that each run gets as a field of its root's args.
// See [scheduletype.Param].
type Param = scheduletype.Param

// TriggerOptions describes a run that is started on request.
type TriggerOptions struct {
	// Overlap replaces the schedule's policy, unless it is empty.
	Overlap OverlapPolicy
	// Params has values for declared params. The others get their defaults. A date is written as 2006-01-02.
	// A time without an offset is in the schedule's zone.
	Params map[string]string
	// DryRun changes nothing. The run that it returns has only its findings.
	DryRun bool
	// Strict fails with tree.ErrStrict and changes nothing if there is a finding, or if the run would be skipped at once.
	Strict bool
	// Allow lists the findings that do not stop the trigger. If another does, the error is a [*tree.StopError].
	Allow tree.Allow
}

// The policies for missed ticks.
const (
	MissedSkip   = rows.MissedSkip   // "skip": none runs
	MissedLatest = rows.MissedLatest // "latest": only the most recent tick runs
	MissedAll    = rows.MissedAll    // "all": all within the window run, oldest first and paced
)

// OverlapPolicy decides what happens to a tick while an earlier run is in progress.
// See [scheduletype.OverlapPolicy].
type OverlapPolicy = scheduletype.OverlapPolicy

// The policies for overlapping runs.
const (
	OverlapSkip   = rows.OverlapSkip   // "skip": the tick is skipped
	OverlapQueue  = rows.OverlapQueue  // "queue": one tick waits for the run to end, and further ones are skipped
	OverlapWait   = rows.OverlapWait   // "wait": every tick waits, and they run in order
	OverlapCancel = rows.OverlapCancel // "cancel": the run is cancelled, and the tick starts when it has ended
	OverlapAllow  = rows.OverlapAllow  // "allow": the tick starts at once
)

// Schedule is a stored schedule and its status.
// See [scheduletype.Schedule].
type Schedule = scheduletype.Schedule

// The states of a schedule.
const (
	Active  = rows.Active  // "active"
	Paused  = rows.Paused  // "paused": by an operator or a failure
	Ended   = rows.Ended   // "ended": it has no more ticks
	Removed = rows.Removed // "removed": its program no longer declares it
)

// Run records what became of a tick, or of consecutive ticks that were skipped for the same reason.
// See [scheduletype.Run].
type Run = scheduletype.Run

// The causes of a run.
const (
	CauseTick     = rows.CauseTick     // "tick"
	CauseTrigger  = rows.CauseTrigger  // "trigger"
	CauseBackfill = rows.CauseBackfill // "backfill"
)

// The states of a run.
const (
	RunRequested = rows.RunRequested // "requested": a trigger that waits for the program that declares the schedule
	RunQueued    = rows.RunQueued    // "queued": it waits for an earlier run to end
	RunSkipped   = rows.RunSkipped   // "skipped"
	RunRunning   = rows.RunRunning   // "running": its tree has live jobs
	RunStalled   = rows.RunStalled   // "stalled": a dead letter blocks its tree
	RunCompleted = rows.RunCompleted // "completed"
	RunCancelled = rows.RunCancelled // "cancelled"
	RunDead      = rows.RunDead      // "dead": its root is a dead letter
	RunEnded     = rows.RunEnded     // "ended": its root is in neither the history nor the dead-letter queue
)

// The reasons for skipping a tick.
const (
	SkipMissed    = rows.SkipMissed    // "missed": see MissedPolicy
	SkipWithheld  = rows.SkipWithheld  // "withheld": an operator dismissed or completed a job of the tick's earlier run, or its undo did not complete
	SkipOverlap   = rows.SkipOverlap   // "overlap": see OverlapPolicy
	SkipPaused    = rows.SkipPaused    // "paused": the schedule was paused
	SkipDuplicate = rows.SkipDuplicate // "duplicate": another job held a dedup key of the job, or an earlier tick had run its period
	SkipParams    = rows.SkipParams    // "params": its params did not fit the definition when its turn came
)

// ListOptions selects schedules.
type ListOptions struct {
	After   string   // only names that sort after this one, bytewise
	Limit   int      // 1 to store.MaxPage; 0: store.DefaultPage
	Queues  []string // only schedules whose jobs are all in these queues; nil: any
	Search  string   // only schedules that have each of these words in their name, their kind or a queue, in any case
	Missing bool     // only schedules with missing periods
}

// BackfillOptions describes a backfill.
//
// A strict backfill starts nothing if it has a finding or leaves out a period. Periods that have already run do not count as left out.
// Once it has started, it omits a period that has a finding at its turn.
//
// From and To alone select the ticks that have never started. Periods and Missing also make up cancelled runs, but repeat no
// completed work without Rerun. A period that was given up runs only if Periods names it alone.
type BackfillOptions struct {
	From, To time.Time // the ticks, both inclusive; required without Periods or Missing; future ticks are left out
	Pace     float64   // ticks started per second, 0.001 to 1,000; 0: the schedule's
	Rerun    bool      // include ticks that have already run
	DryRun   bool      // only count

	Periods  string // only these periods, as in PeriodOptions: "2026-03-02,2026-03-05..2026-03-07"
	Missing  bool   // only the missing periods
	Skip     string // the keys of steps to leave out of every run, separated by commas
	Repeat   string // the same, for once-only steps that run although their work has happened
	Allow    string // the same, for the codes of findings that do not stop a period; if all periods are stopped, the error is a [*tree.StopError]
	MaxTicks int64  // refuse to run more than a dry run has counted; 0: no limit
	Strict   bool   // return the plan with tree.ErrStrict if it has a finding or leaves out a period

	RepeatOnceOnly bool // accept that a stored engine.Effect of an earlier run happens again; otherwise the backfill is refused
}

// Backfill is the plan and the progress of a backfill.
// See [scheduletype.Backfill].
type Backfill = scheduletype.Backfill

// Summary describes all schedules that are not removed.
type Summary struct {
	Schedules    int
	Paused       int
	Overdue      int           // how many have waited more than a minute for a scheduler
	Failing      int           // how many have an Error, apart from idle paused ones
	OverdueNames []string      // the first five, by name
	FailingNames []string      // likewise
	Lag          time.Duration // the longest
	RunsStarted  int64         // the sums over all schedules, including removed ones; they fall when one is deleted
	TicksSkipped int64
	TicksMissed  int64
}

// Errors that the methods of [Scheduler] wrap.
var (
	ErrNotFound = rows.ErrNotFound // there is no schedule with the name
	ErrExists   = rows.ErrExists   // the name is taken
	ErrInvalid  = rows.ErrInvalid  // a definition or an option is invalid
	// ErrConflict means that the schedule's state rules the operation out: it is declared in code, it was removed, or
	// a backfill is, or is not, in progress.
	ErrConflict = rows.ErrConflict
)
