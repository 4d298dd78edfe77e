package scheduletype

import (
	"time"

	"github.com/coppicehq/coppice/tree"
)

// Schedule is a stored schedule and its status.
type Schedule struct {
	Definition   // with defaults filled in; Document is "(hidden)" if it is redacted
	State        State
	Owner        string   // the program that declares it; "": it is managed at run time
	Kind         string   // of the root job
	Queues       []string // of all its jobs, the root's first
	CreatedAt    time.Time
	UpdatedAt    time.Time // when the definition last changed
	PausedAt     time.Time // zero: not paused
	PausedBy     string
	Note         string        // why it is paused
	Next         []time.Time   // up to 10 ticks that are yet to be handled, without jitter; none unless it is active
	Last         *Run          // the newest run that started; nil: none
	Backfill     *Backfill     // the newest backfill; nil: none
	Lag          time.Duration // how long it has been waiting for a scheduler, or its oldest missed or waiting tick for its turn
	Overdue      bool          // it has been waiting for a scheduler for more than a minute
	Error        string        // why a tick last failed; cleared by a success or a new definition
	ErrorAt      time.Time
	RunsStarted  int64 // since it was created
	TicksSkipped int64 // for any reason
	TicksMissed  int64 // the part of TicksSkipped with SkipMissed

	Recent         []Period          // the last 14 periods, oldest first
	FailedPeriods  int64             // those whose latest run has failed, unless they were given up
	MissingPeriods int64             // including the failed ones; 0 without a date or time param
	OutdatedSteps  int64             // in all periods: steps whose needs have run again since
	DefaultDates   map[string]string // the date and time params of a run that is triggered now
}

// State says whether a schedule ticks.
type State string

// Period is the record of one period of a schedule. It outlasts the history.
type Period struct {
	// Value is that of the schedule's first date or time param. Without such a param, it is the tick in RFC 3339.
	Value string
	// Position counts the ticks that share the value, from 0.
	Position int
	// Tick is in the schedule's zone.
	Tick time.Time
	// State is that of the current run. schedule.RunEnded means that its outcome is unknown.
	State RunState
	// Reason says why the tick was skipped, if it was.
	Reason SkipReason
	// JobID is the root of the current run, or 0 if none has started.
	JobID tree.ID
	// Missing means that the tick was skipped or missed, or that a run failed or was cancelled. It holds until a run completes or
	// the period is given up, and only in a schedule with a date or time param.
	Missing bool
	// Partial means that the run completed without some of its jobs, such as a dead optional step or tolerated rows.
	Partial bool
	// GivenUpAt is zero unless an operator has given the period up.
	GivenUpAt time.Time
	// GivenUpBy is that operator.
	GivenUpBy string
	// Note is that operator's reason.
	Note string

	// Waiting means that its state is schedule.RunRunning, but its run has nothing to do until a need is met.
	Waiting bool
	// Outdated counts its steps whose needs have run again since. schedule.Scheduler.StepNeeds names them.
	Outdated int
	// PossiblyOutdated counts its steps whose needs may have run again since, as in a trigger with other params.
	PossiblyOutdated int
	// Waived counts its steps that do without a need. schedule.Scheduler.StepNeeds names the waived periods.
	Waived int
}
