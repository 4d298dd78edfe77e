package schedule

import (
	"github.com/coppicehq/coppice/internal/params"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// By identifies the actor of a change and the reason for it, for the audit log.
type By = storetype.By

// Definition says what a schedule inserts, and when. Name, Cron, and either Job or Document are required. Its fields are:
//
//	Name           string          // unique in the schema; up to 128 letters, digits and "._:@-", beginning with a letter or digit
//	Cron           string          // such as "30 2 * * *", "@daily", "@every 90s" or Manual
//	Zone           string          // such as "Europe/Berlin"; "": UTC
//	Job            *tree.Node      // the job or tree; nil in a definition that was read
//	Document       json.RawMessage // the same as a tree document (docs/reference/documents.md); ignored if Job is set
//	Jitter         time.Duration   // delays each tick by up to this long, but not past the next tick
//	Start, End     time.Time       // there are no ticks before Start or after End; zero: no bound
//	Missed         MissedPolicy    // "": MissedLatest, or MissedAll with OverlapWait
//	Window         time.Duration   // older missed ticks never run; 0: a day for MissedAll without OverlapWait, otherwise no limit
//	Pace           float64         // missed ticks started per second under MissedAll, 0.001 to 1,000; 0: 10
//	Overlap        OverlapPolicy   // "": OverlapSkip
//	PauseOnFailure bool            // pause when a run's root dies or its tree stalls
//	Paused         bool            // create the schedule paused; ignored if it exists, and false when read
//
//	Params            []Param // resolved once for each run, and added to the args of its root
//	ContinueOnFailure bool    // a stalled run that has nothing left to do holds up no other run
//	RunOnStart        bool    // also run when a process that has it in Config.Schedules starts; false when read
//
//	Description      string            // plain text of up to 16 KiB, never encrypted or redacted; lists show its first line
//	StepDescriptions map[string]string // likewise for the root's children, by key or else kind, and for "on_failure"; nil in a list
//
// With RunOnStart, a scheduler triggers the schedule once, when it first runs. The run has [CauseTrigger] and follows Overlap. There
// is none if the schedule is paused or outside Start and End, or if another run is queued or began during the startup. After a
// rollback, the run waits until the process's own definition applies.
//
// A job is encoded once, when the schedule is defined. It may have up to 25,000 nodes and 32 MiB of JSON, and no fixed
// due time (tree.At). If the client has a codec, its args are stored encrypted, and Document returns them as stored.
type Definition = rows.Definition

// Manual is the Cron of a schedule that has no ticks, and runs only when it is triggered.
const Manual = cron.Manual

// Param declares a text value that each run gets as a field of its root's args. A schedule has at most 64. Its fields are:
//
//	Name    string  // up to 64 letters, digits and underscores, not beginning with a digit or COPPICE_
//	Default *string // up to 4,096 bytes; encrypted and redacted like args, and read as it is stored
//	Date    string  // makes it a date, by default at this offset from the tick's day in the zone: "0d", "-1d", "+2w", "-1mo"
//	Time    string  // makes it a time in RFC 3339, cut to the unit, by default at this offset from the tick: "0h", "-1h", "-15m"
//
//	Description string // shown to whoever gives the value; plain text of up to 16 KiB
//
// A param with no Default, Date or Time is required, which only a [Manual] schedule allows.
type Param = params.Param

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
	// Allow with tree.FindingAbsentInput lets steps run without the expired result of a once-only step. Otherwise the trigger is refused.
	Allow tree.Allow
}

// MissedPolicy decides what happens to missed ticks. A tick is missed if no scheduler handles it within a minute, or
// before the next tick is due.
type MissedPolicy = rows.MissedPolicy

// The policies for missed ticks.
const (
	MissedSkip   = rows.MissedSkip   // "skip": none runs
	MissedLatest = rows.MissedLatest // "latest": only the most recent tick runs
	MissedAll    = rows.MissedAll    // "all": all within the window run, oldest first and paced
)

// OverlapPolicy decides what happens to a tick while an earlier run is in progress, which it is as long as any job of its
// tree is live. A stalled tree is in progress, but with ContinueOnFailure only while it has work left. A dead root is
// not, unless it is retried.
type OverlapPolicy = rows.OverlapPolicy

// The policies for overlapping runs.
const (
	OverlapSkip   = rows.OverlapSkip   // "skip": the tick is skipped
	OverlapQueue  = rows.OverlapQueue  // "queue": one tick waits for the run to end, and further ones are skipped
	OverlapWait   = rows.OverlapWait   // "wait": every tick waits, and they run in order
	OverlapCancel = rows.OverlapCancel // "cancel": the run is cancelled, and the tick starts when it has ended
	OverlapAllow  = rows.OverlapAllow  // "allow": the tick starts at once
)

// Schedule is a stored schedule and its status. Its fields are:
//
//	Definition                   // embedded, with defaults filled in; Document is "(hidden)" if it is redacted
//	State        State
//	Owner        string          // the program that declares it; "": it is managed at run time
//	Kind         string          // of the root job
//	Queues       []string        // of all its jobs, the root's first
//	CreatedAt    time.Time
//	UpdatedAt    time.Time       // when the definition last changed
//	PausedAt     time.Time       // zero: not paused
//	PausedBy     string
//	Note         string          // why it is paused
//	Next         []time.Time     // up to 10 ticks that are yet to be handled, without jitter; none unless it is active
//	Last         *Run            // the newest run that started; nil: none
//	Backfill     *Backfill       // the newest backfill; nil: none
//	Lag          time.Duration   // how long it has been waiting for a scheduler, or its oldest missed or waiting tick for its turn
//	Overdue      bool            // it has been waiting for a scheduler for more than a minute
//	Error        string          // why a tick last failed; cleared by a success or a new definition
//	ErrorAt      time.Time
//	RunsStarted  int64           // since it was created
//	TicksSkipped int64           // for any reason
//	TicksMissed  int64           // the part of TicksSkipped with SkipMissed
//
//	Recent                           // a slice of the last 14 periods, oldest first; each converts to a Period
//	FailedPeriods  int64             // those whose latest run has failed, unless they were given up
//	MissingPeriods int64             // including the failed ones; 0 without a date or time param
//	OutdatedSteps  int64             // in all periods: steps whose needs have run again since
//	DefaultDates   map[string]string // the date and time params of a run that is triggered now
type Schedule = rows.Schedule

// State says whether a schedule ticks.
type State = rows.State

// The states of a schedule.
const (
	Active  = rows.Active  // "active"
	Paused  = rows.Paused  // "paused": by an operator or a failure
	Ended   = rows.Ended   // "ended": it has no more ticks
	Removed = rows.Removed // "removed": its program no longer declares it
)

// Run records what became of a tick, or of consecutive ticks that were skipped for the same reason. Its fields are:
//
//	ID          int64
//	ScheduledAt time.Time  // the tick, without jitter; for a trigger, when it was requested
//	Through     time.Time  // the last of several skipped ticks; otherwise ScheduledAt
//	Ticks       int64      // 1, unless several were skipped; one outage or pause counts for at most 100,000
//	Cause       Cause
//	State       RunState
//	Reason      SkipReason // "": not skipped
//	JobID       tree.ID    // the root that was inserted; if skipped, the job that was in the way; 0: none
//	StartedAt   time.Time  // when the job was inserted; zero: it was not
//	Waiting     bool       // its state is RunRunning, but it has nothing to do until a need is met
//
// The method Findings() []tree.Finding of the run that a trigger returns says what it does to earlier work.
type Run = rows.Run

// Cause is what made a run.
type Cause = rows.Cause

// The causes of a run.
const (
	CauseTick     = rows.CauseTick     // "tick"
	CauseTrigger  = rows.CauseTrigger  // "trigger"
	CauseBackfill = rows.CauseBackfill // "backfill"
)

// RunState is the state of a run.
type RunState = rows.RunState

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

// SkipReason says why a tick did not run.
type SkipReason = rows.SkipReason

// The reasons for skipping a tick.
const (
	SkipMissed    = rows.SkipMissed    // "missed": see MissedPolicy
	SkipWithheld  = rows.SkipWithheld  // "withheld": an operator dismissed or completed a job of the tick's earlier run, or its undo did not complete
	SkipOverlap   = rows.SkipOverlap   // "overlap": see OverlapPolicy
	SkipPaused    = rows.SkipPaused    // "paused": the schedule was paused
	SkipDuplicate = rows.SkipDuplicate // "duplicate": another job held a dedup key of the job, or an earlier tick had run its period
	SkipParams    = rows.SkipParams    // "params": its params did not fit the definition when its turn came
)

// ListOptions selects schedules. Its fields are:
//
//	After  string   // only names that sort after this one, bytewise
//	Limit  int      // 1 to store.MaxPage; 0: store.DefaultPage
//	Queues []string // only schedules whose jobs are all in these queues; nil: any
//
//	Search  string // only schedules that have each of these words in their name, their kind or a queue, in any case
//	Missing bool   // only schedules with missing periods
type ListOptions = rows.ListOptions

// BackfillOptions describes a backfill. Its fields are:
//
//	From, To time.Time // the ticks, both inclusive; required without Periods or Missing; future ticks are left out
//	Pace     float64   // ticks started per second, 0.001 to 1,000; 0: the schedule's
//	Rerun    bool      // include ticks that have already run
//	DryRun   bool      // only count
//	Periods  string    // only these periods, as in PeriodOptions: "2026-03-02,2026-03-05..2026-03-07"
//	Missing  bool      // only the missing periods
//	Skip     string    // the keys of steps to leave out of every run, separated by commas
//	Repeat   string    // the same, for once-only steps that run although their work has happened
//	Allow    string    // "absent_input" lets steps run without the result of a skipped or expired step; otherwise the backfill is refused
//	MaxTicks int64     // refuse to run more than a dry run has counted; 0: no limit
//	Strict   bool      // return the plan with tree.ErrStrict if it has a finding or leaves out a period
//
//	RepeatOnceOnly bool // accept that a stored engine.Effect of an earlier run happens again; otherwise the backfill is refused
//
// In both cases a strict backfill starts nothing. Periods that have already run do not count as left out.
// Once it has started, it omits a period that has a finding at its turn.
//
// From and To alone select the ticks that have never started. Periods and Missing also make up cancelled runs, but repeat no
// completed work without Rerun. A period that was given up runs only if Periods names it alone.
type BackfillOptions = rows.BackfillOptions

// Backfill is the plan and the progress of a backfill. Its fields are:
//
//	From, To   time.Time
//	Pace       float64
//	Rerun      bool
//	Ticks      int64     // to run, when it began
//	AlreadyRun int64     // ticks of the range that were left out, when it began
//	Withheld   int64     // ticks that are left out even with Rerun, when it began; see SkipWithheld
//	Done       int64     // ticks handled so far
//	Actor      string
//	StartedAt  time.Time // zero in a dry run
//	FinishedAt time.Time // when it had started its last run, which frees the schedule for another; zero: not yet
//	Cancelled  bool
//	Paused     bool      // the schedule was paused after the backfill began, and it waits for the resume
//	Zone       string    // of the schedule
//	Param      string    // whose values the periods are; "": they are ticks
//	Periods    string    // the list of those that run
//	Missing    bool
//	Skip       string
//	Omitted    int64     // of Ticks, those that were left out at their turn, as when they had completed meanwhile
//	Dropped    int64     // of Ticks, those that got no run although their work is not done
//	Completed  int64     // of its runs, those that have completed, or that a later run has made up
//	Live       int64     // those in progress
//	Failed     int64     // those that have failed or were cancelled, unless their periods were given up
//
// Its Err method returns an error if it was cancelled, or Dropped or Failed is not zero. In the result of [Scheduler.Backfill], it also does
// if the plan leaves out a period that has failed or is half done, or if Rerun repeats nothing or leaves out a period that is named alone.
//
// In the result of [Scheduler.Backfill], the string Warning says if work that an operator cancelled or rejected runs again.
// It also says if stalled runs are replaced and therefore cancelled, and the int64 CancelsJobs counts their live jobs.
// The int64 Outdates counts the steps that needed the repeated periods. store.Store.PlanDownstream repeats those too.
// The method Findings() []tree.Finding lists all that the backfill would do to earlier work, and that you may not expect.
// Afterwards, Warning says if a change of the schedule has ended the backfill, or if Strict has left a period out.
// The result also has these lists of periods:
//
//	Continued       string // their cancelled runs continue, and reuse the completed jobs
//	Retryable       string // left out: a retry of their dead letters can finish them
//	PartlyDone      string // left out: their runs did some work and cannot be continued, so they need Rerun
//	GivenUp         string // left out: see Scheduler.GiveUp
//	WithheldPeriods string // left out: see SkipWithheld
//	OutOfBounds     string // left out: their ticks are outside the schedule's Start and End
type Backfill = rows.Backfill

// Summary describes all schedules that are not removed. Its fields are:
//
//	Schedules    int
//	Paused       int
//	Overdue      int           // how many have waited more than a minute for a scheduler
//	Failing      int           // how many have an Error, apart from idle paused ones
//	OverdueNames []string      // the first five, by name
//	FailingNames []string      // likewise
//	Lag          time.Duration // the longest
//	RunsStarted  int64         // the sums over all schedules, including removed ones; they fall when one is deleted
//	TicksSkipped int64
//	TicksMissed  int64
type Summary = rows.Summary

// Errors that the methods of [Scheduler] wrap.
var (
	ErrNotFound = rows.ErrNotFound // there is no schedule with the name
	ErrExists   = rows.ErrExists   // the name is taken
	ErrInvalid  = rows.ErrInvalid  // a definition or an option is invalid
	// ErrConflict means that the schedule's state rules the operation out: it is declared in code, it was removed, or
	// a backfill is, or is not, in progress.
	ErrConflict = rows.ErrConflict
)
