package scheduletype

import (
	"errors"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// Backfill is the plan and the progress of a backfill. It is stored as JSON.
//
// The result of schedule.Scheduler.Backfill is a plan. Its Warning says if work that an operator cancelled or rejected runs again, and
// if stalled runs are replaced and therefore cancelled. Afterwards, Warning says if a change of the schedule has ended the backfill,
// or if Strict has left a period out.
type Backfill struct {
	From       time.Time `json:"from"`
	To         time.Time `json:"to"`
	Pace       float64   `json:"pace"`
	Rerun      bool      `json:"rerun"`
	Ticks      int64     `json:"ticks"`              // to run, when it began
	AlreadyRun int64     `json:"already_run"`        // ticks of the range that were left out, when it began
	Withheld   int64     `json:"withheld,omitempty"` // ticks that are left out even with Rerun, when it began; see SkipWithheld
	Done       int64     `json:"done"`               // ticks handled so far
	Actor      string    `json:"actor"`
	StartedAt  time.Time `json:"started_at"`           // zero in a dry run
	FinishedAt time.Time `json:"finished_at,omitzero"` // when it had started its last run, which frees the schedule for another; zero: not yet
	Cancelled  bool      `json:"cancelled"`
	Paused     bool      `json:"paused"` // the schedule was paused after the backfill began, and it waits for the resume
	Warning    string    `json:"warning,omitempty"`

	CancelsJobs int64 `json:"-"` // in a plan: the live jobs of the stalled runs that it replaces
	Outdates    int64 `json:"-"` // in a plan: the steps that needed the repeated periods; store.Store.PlanDownstream repeats those too

	Zone    string `json:"zone,omitempty"`    // of the schedule
	Param   string `json:"param,omitempty"`   // whose values the periods are; "": they are ticks
	Periods string `json:"periods,omitempty"` // the list of those that run
	Missing bool   `json:"missing,omitempty"`
	Skip    string `json:"skip,omitempty"` // as in schedule.BackfillOptions, like Missing and Repeat
	Repeat  string `json:"repeat,omitempty"`
	Omitted int64  `json:"omitted,omitempty"` // of Ticks, those that were left out at their turn, as when they had completed meanwhile
	Dropped int64  `json:"dropped,omitempty"` // of Ticks, those that got no run although their work is not done

	// These count its runs when the schedule is read.
	Completed     int64 `json:"-"` // those that have completed, or that a later run has made up
	Live          int64 `json:"-"` // those in progress
	Waiting       int64 `json:"-"` // of Live, those that have nothing to do until a need is met
	Failed        int64 `json:"-"` // those that have failed or were cancelled, unless their periods were given up
	Incomplete    int64 `json:"-"` // of Completed, those that lack some of their jobs
	CancelledRuns int64 `json:"-"` // of Failed, those that were cancelled

	// These lists of periods are only part of a plan.
	Continued       string `json:"-"` // their cancelled runs continue, and reuse the completed jobs
	Retryable       string `json:"-"` // left out: a retry of their dead letters can finish them
	PartlyDone      string `json:"-"` // left out: their runs did some work and cannot be continued, so they need Rerun
	GivenUp         string `json:"-"` // left out: see Scheduler.GiveUp
	WithheldPeriods string `json:"-"` // left out: see SkipWithheld
	Stopped         string `json:"-"` // left out: a finding stops them
	OutOfBounds     string `json:"-"` // left out: their ticks are outside the schedule's Start and End

	Preview Preview `json:"-"`
}

// Shortfall says what selected work the backfill has left undone so far, or returns "".
func (b Backfill) Shortfall() string {
	var reasons []string
	if b.Cancelled {
		reasons = append(reasons, "it was cancelled")
	}
	if b.Preview.Shortfall != "" {
		reasons = append(reasons, b.Preview.Shortfall)
	}
	if b.Dropped > 0 {
		reasons = append(reasons, "it could not start "+human.Plural(b.Dropped, "period"))
	}
	if b.Failed > 0 {
		reasons = append(reasons, human.Inflect(b.Failed, "run has failed or was cancelled", "runs have failed or were cancelled"))
	}
	return strings.Join(reasons, "; ")
}

// Err returns an error if the backfill was cancelled, or Dropped or Failed is not zero. For a backfill that is being started, it also
// does if the plan leaves out a period that has failed, is half done or is stopped, or if Rerun repeats nothing or leaves out a period that is
// named alone.
func (b Backfill) Err() error {
	if text := b.Shortfall(); text != "" {
		return errors.New("coppice: the backfill is incomplete: " + text)
	}
	return nil
}

// Findings returns what the backfill would do to earlier work that its caller may not expect. Only a plan has them.
func (b Backfill) Findings() []tree.Finding { return b.Preview.Findings }
