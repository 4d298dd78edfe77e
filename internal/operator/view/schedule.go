package view

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Schedule is the settings and the status of a recurring job.
type Schedule struct {
	Name   string          `json:"name"`
	State  string          `json:"state"` // active, paused, ended (no more ticks) or removed (its program no longer declares it)
	Cron   string          `json:"cron"`
	Zone   string          `json:"zone"`
	Notes  []string        `json:"notes,omitempty"` // what may be surprising about the ticks, for people
	Owner  string          `json:"owner"`           // the program that declares it; empty: it is managed at run time
	Kind   string          `json:"kind"`            // of the root job
	Queues []string        `json:"queues"`          // of all its jobs, the root's first
	Job    json.RawMessage `json:"job,omitempty"`   // a tree document, or "(hidden)"; omitted in a list

	Description      string            `json:"description,omitempty"`       // plain text, which may have several lines
	StepDescriptions map[string]string `json:"step_descriptions,omitempty"` // by step; omitted in a list

	JitterSeconds  float64    `json:"jitter_seconds"`
	Start          *time.Time `json:"start"`
	End            *time.Time `json:"end"`
	Missed         string     `json:"missed"`         // which missed ticks run: skip (none), latest or all
	WindowSeconds  float64    `json:"window_seconds"` // older missed ticks never run; 0: no limit
	Pace           float64    `json:"pace"`           // missed ticks started per second
	Overlap        string     `json:"overlap"`        // what a tick does while a run is in progress: skip, queue, wait, cancel or allow
	PauseOnFailure bool       `json:"pause_on_failure"`

	Params            []ScheduleParam `json:"params,omitempty"`              // each run gets them in the args of its root
	ContinueOnFailure bool            `json:"continue_on_failure,omitempty"` // a stalled run with nothing left to do holds up no other run

	CreatedAt time.Time  `json:"created_at"`
	UpdatedAt time.Time  `json:"updated_at"`
	PausedAt  *time.Time `json:"paused_at"`
	PausedBy  string     `json:"paused_by,omitempty"`
	PauseNote string     `json:"pause_note,omitempty"`

	Next     []time.Time       `json:"next"` // up to ten ticks, without jitter; none unless it is active
	Last     *ScheduleRun      `json:"last,omitempty"`
	Backfill *ScheduleBackfill `json:"backfill,omitempty"` // the newest

	LagSeconds   float64    `json:"lag_seconds"`     // how long it has waited for a scheduler, or a missed tick to start
	Overdue      bool       `json:"overdue"`         // it has waited for a scheduler for more than a minute
	Error        string     `json:"error,omitempty"` // why its last tick failed
	ErrorAt      *time.Time `json:"error_at"`
	RunsStarted  int64      `json:"runs_started"`
	TicksSkipped int64      `json:"ticks_skipped"` // for any reason
	TicksMissed  int64      `json:"ticks_missed"`  // the part of ticks_skipped that no scheduler handled in time

	Recent         []RecentPeriod    `json:"recent"`                  // the last 14 periods, oldest first
	FailedPeriods  int64             `json:"failed_periods"`          // their latest run failed, and nobody has given them up
	MissingPeriods int64             `json:"missing_periods"`         // including the failed ones; 0 without a date or time param
	DefaultDates   map[string]string `json:"default_dates,omitempty"` // the date and time params of a run that is triggered now

	OutdatedSteps int64 `json:"outdated_steps,omitempty"` // in all periods: steps whose needs have run again since

	Blocked *StatusProblem `json:"blocked,omitempty"` // why it starts nothing although it is active; not in the result of a change
}

// ScheduleParam declares a param. One that has no default, date or time is required.
type ScheduleParam struct {
	Name    string  `json:"name"`
	Default *string `json:"default,omitempty"` // reads "(hidden)" if it is redacted or encrypted
	Date    string  `json:"date,omitempty"`    // makes it a date, by default at this offset from the tick's day: 0d, -1d, +2w, -1mo
	Time    string  `json:"time,omitempty"`    // makes it a time in RFC 3339, cut to the unit, by default at this offset from the tick: 0h, -1h, -15m

	Description string `json:"description,omitempty"` // plain text of up to 16 KiB
}

// ScheduleRun is what became of a tick, or of consecutive ticks that were skipped for the same reason.
type ScheduleRun struct {
	ID          int64      `json:"id"`
	ScheduledAt time.Time  `json:"scheduled_at"`
	Through     time.Time  `json:"through"` // the last of several skipped ticks; otherwise scheduled_at
	Ticks       int64      `json:"ticks"`
	Cause       string     `json:"cause"`                // tick, trigger or backfill
	State       string     `json:"state"`                // requested, queued, skipped, running, stalled, completed, cancelled, dead or ended
	Reason      string     `json:"reason,omitempty"`     // why it was skipped: missed, overlap, paused, duplicate, withheld or params
	Job         tree.ID    `json:"job,omitempty"`        // the root that was inserted
	BlockedBy   tree.ID    `json:"blocked_by,omitempty"` // the job because of which it was skipped
	StartedAt   *time.Time `json:"started_at"`
	Explanation string     `json:"explanation,omitempty"` // of the state, for people

	Waiting bool `json:"waiting,omitempty"` // its state is running, but it has nothing to do until a need is met

	Outcome string `json:"outcome"` // its state as that of a period is named, such as failed for stalled or dead
}

// ScheduleDetail is a schedule with its recent runs.
type ScheduleDetail struct {
	Schedule Schedule      `json:"schedule"`
	Runs     []ScheduleRun `json:"runs"` // newest first, with the skipped ticks

	Grid *RunGrid `json:"grid,omitempty"` // only from the command line; the API has a route for it

	Needs    []tree.ScheduleNeed `json:"needs,omitempty"`     // of its steps
	NeededBy []tree.ScheduleNeed `json:"needed_by,omitempty"` // the needs of other schedules that name it
}

// ScheduleChange is the result of creating, changing, pausing, resuming or deleting a schedule.
type ScheduleChange struct {
	DryRun   bool     `json:"dry_run"`
	Changed  bool     `json:"changed"`  // false: it already was as requested
	Schedule Schedule `json:"schedule"` // as it now is, or as it was if it is deleted

	Lifts []storetype.Pause `json:"lifts,omitempty"` // the pauses that a resume lifts, oldest first

	Warnings []string `json:"warnings,omitempty"` // likely mistakes, the settings that a pipeline file replaces, or what needs a deleted schedule
}

// ScheduleTrigger is the result of running a schedule at once.
type ScheduleTrigger struct {
	DryRun     bool         `json:"dry_run"`
	Overlap    string       `json:"overlap"`       // the policy that applies
	InProgress int          `json:"in_progress"`   // earlier runs that had not ended
	Run        *ScheduleRun `json:"run,omitempty"` // omitted in a dry run

	FailureJobs *tree.FailurePreview `json:"failure_jobs,omitempty"` // those of the runs that it cancels
	Undoing     int                  `json:"undoing,omitempty"`      // runs that it does not cancel, because only their undo jobs are left

	Findings []tree.Finding `json:"findings,omitempty"` // what the run does to earlier work
}

// SchedulePass is the result of handling the ticks that are due.
type SchedulePass struct {
	Started int `json:"started"` // runs
}

// NewSchedule returns the view of a schedule. Its ticks have the offset of its zone.
func NewSchedule(s scheduletype.Schedule) Schedule {
	out := Schedule{
		Name: s.Name, State: string(s.State), Cron: s.Cron, Zone: s.Zone, Owner: s.Owner, Kind: s.Kind, Queues: orEmpty(s.Queues),
		Job: s.Document, JitterSeconds: s.Jitter.Seconds(), Start: encodable(orNil(s.Start)), End: encodable(orNil(s.End)),
		Missed: string(s.Missed), WindowSeconds: s.Window.Seconds(), Pace: s.Pace, Overlap: string(s.Overlap),
		PauseOnFailure: s.PauseOnFailure, CreatedAt: s.CreatedAt, UpdatedAt: s.UpdatedAt, PausedAt: orNil(s.PausedAt),
		PausedBy: s.PausedBy, PauseNote: s.Note, Next: orEmpty(s.Next), LagSeconds: s.Lag.Seconds(), Overdue: s.Overdue,
		Error: s.Error, ErrorAt: orNil(s.ErrorAt), RunsStarted: s.RunsStarted, TicksSkipped: s.TicksSkipped, TicksMissed: s.TicksMissed,
		Recent: List(s.Recent, newRecentPeriod), FailedPeriods: s.FailedPeriods, MissingPeriods: s.MissingPeriods, DefaultDates: s.DefaultDates,
		ContinueOnFailure: s.ContinueOnFailure, OutdatedSteps: s.OutdatedSteps, Description: s.Description, StepDescriptions: s.StepDescriptions,
	}
	for _, p := range schedule.HideDefaults(s.Params, false) {
		out.Params = append(out.Params, ScheduleParam(p))
	}
	if expr, err := cron.Parse(s.Cron, s.Zone); err == nil { // a newer release may have stored it
		out.Cron, out.Zone, out.Notes = expr.String(), expr.Location().String(), expr.Notes()
		out.Next = List(s.Next, func(at time.Time) time.Time { return at.In(expr.Location()) })
	}
	out.Notes = append(out.Notes, schedule.Warnings(s.Definition, s.UpdatedAt)...)
	if s.Last != nil {
		out.Last = new(NewScheduleRun(*s.Last))
	}
	if s.Backfill != nil {
		out.Backfill = new(NewScheduleBackfill(*s.Backfill))
	}
	return out
}

// NewScheduleRun returns the view of a run.
func NewScheduleRun(r scheduletype.Run) ScheduleRun {
	out := ScheduleRun{
		ID: r.ID, ScheduledAt: r.ScheduledAt, Through: r.Through, Ticks: r.Ticks, Cause: string(r.Cause), State: string(r.State),
		Reason: string(r.Reason), Job: r.JobID, StartedAt: orNil(r.StartedAt), Explanation: explainRun(r), Waiting: r.Waiting,
		Outcome: outcomeOf(r.State, r.Waiting),
	}
	if r.State == schedule.RunSkipped {
		out.Job, out.BlockedBy = 0, r.JobID
	}
	return out
}

func explainRun(r scheduletype.Run) string {
	switch r.State {
	case schedule.RunRequested:
		return "waiting for the program that declares the schedule"
	case schedule.RunQueued:
		return "waiting for an earlier run to end, or for a worker"
	case schedule.RunStalled:
		return "a dead letter blocks its tree"
	case schedule.RunEnded:
		return "its job is no longer in the history"
	}
	reason := map[scheduletype.SkipReason]string{
		schedule.SkipMissed: "no scheduler handled it in time", schedule.SkipOverlap: "an earlier run was in progress",
		schedule.SkipWithheld: "its earlier run has a job that an operator dismissed or completed, or an undo that did not complete",
		schedule.SkipPaused:   "the schedule was paused", schedule.SkipDuplicate: "another job held its dedup key, or its period already had a tick",
		schedule.SkipParams: "its params did not fit the schedule's definition when it was to start",
	}[r.Reason]
	switch {
	case r.Ticks <= 1:
		return reason
	case r.Reason == schedule.SkipMissed:
		reason = "no scheduler handled them in time"
	}
	return fmt.Sprintf("%s: %s", human.Plural(r.Ticks, "tick"), reason)
}

// NewScheduleTrigger returns the dry run of a trigger, given the runs in progress. An empty overlap means the schedule's.
func NewScheduleTrigger(s scheduletype.Schedule, runs []scheduletype.Run, overlap scheduletype.OverlapPolicy) ScheduleTrigger {
	return ScheduleTrigger{DryRun: true, Overlap: string(cmp.Or(overlap, s.Overlap)), InProgress: len(runs)}
}
