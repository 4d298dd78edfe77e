package view

import (
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/tree"
)

// ScheduleBackfill is the plan and the progress of a backfill.
type ScheduleBackfill struct {
	State      string     `json:"state"` // planned (a dry run), running, paused, cancelled, failed, or done once its runs have completed
	From       time.Time  `json:"from"`
	To         time.Time  `json:"to"`
	Pace       float64    `json:"pace"` // ticks started per second
	Rerun      bool       `json:"rerun"`
	Ticks      int64      `json:"ticks"`              // to run
	AlreadyRun int64      `json:"already_run"`        // ticks of the range that are left out
	Withheld   int64      `json:"withheld,omitempty"` // ticks that are left out despite rerun, for an operator's decision or an incomplete undo
	Done       int64      `json:"done"`               // ticks handled so far
	Actor      string     `json:"actor,omitempty"`
	StartedAt  *time.Time `json:"started_at"`
	FinishedAt *time.Time `json:"finished_at"` // when it had started its last run

	Completed int64  `json:"completed"`           // its runs that have completed, or that a later run has made up
	Live      int64  `json:"live"`                // those in progress
	Failed    int64  `json:"failed"`              // those that have failed, were cancelled or could not start, unless they were given up
	Shortfall string `json:"shortfall,omitempty"` // the selected work that it leaves undone; if set, it has failed

	Progress Progress `json:"progress"`

	Warning     string `json:"warning,omitempty"`      // at the start and in a dry run: runs are cancelled, or steps are skipped
	CancelsJobs int64  `json:"cancels_jobs,omitempty"` // likewise: the live jobs of the stalled runs that it replaces
	Outdates    int64  `json:"outdates,omitempty"`     // likewise: the steps that needed these periods; omitted for limited credentials

	Zone    string         `json:"zone,omitempty"`    // of the schedule
	Param   string         `json:"param,omitempty"`   // the date or time param whose values the periods are; omitted if they are ticks
	Periods []string       `json:"periods,omitempty"` // those that run, as single values and as ranges: 2026-03-05..2026-03-07
	Missing bool           `json:"missing,omitempty"` // it runs only missing periods
	Skip    []string       `json:"skip,omitempty"`    // the steps that do not run
	Repeat  []string       `json:"repeat,omitempty"`  // the once-only steps that run although their work has happened
	Omitted int64          `json:"omitted,omitempty"` // planned ticks that were left out when they were reached; not part of done
	Notes   []BackfillNote `json:"notes,omitempty"`   // at the start and in a dry run

	Findings []tree.Finding `json:"findings,omitempty"` // at the start and in a dry run
}

// BackfillNote names periods that a backfill leaves out, or does not run from the start.
type BackfillNote struct {
	Reason  string   `json:"reason"` // continued (they run), retryable, partly_done, withheld, given_up, out_of_bounds or stopped
	Periods []string `json:"periods"`
	Text    string   `json:"text"`              // for people
	Command string   `json:"command,omitempty"` // the usual next step
}

func backfillState(b scheduletype.Backfill) string {
	switch {
	case b.StartedAt.IsZero():
		return "planned"
	case b.Cancelled:
		return "cancelled"
	case b.Paused:
		return "paused"
	case b.FinishedAt.IsZero(), b.Live > 0:
		return "running"
	case b.Err() != nil:
		return "failed"
	}
	return "done"
}

// NewScheduleBackfill returns the view of a backfill.
func NewScheduleBackfill(b scheduletype.Backfill) ScheduleBackfill {
	return ScheduleBackfill{
		State: backfillState(b), From: b.From, To: b.To, Pace: b.Pace, Rerun: b.Rerun, Ticks: b.Ticks, AlreadyRun: b.AlreadyRun, Withheld: b.Withheld,
		Completed: b.Completed, Live: b.Live, Failed: b.Failed + b.Dropped, Shortfall: b.Shortfall(), Progress: backfillProgress(b),
		Done: b.Done, Actor: b.Actor, StartedAt: orNil(b.StartedAt), FinishedAt: orNil(b.FinishedAt), Warning: b.Warning,
		CancelsJobs: b.CancelsJobs, Zone: b.Zone, Param: b.Param, Periods: schedule.SplitList(b.Periods), Missing: b.Missing,
		Skip: schedule.SplitList(b.Skip), Repeat: schedule.SplitList(b.Repeat), Omitted: b.Omitted, Outdates: b.Outdates,
	}
}

// maxCommandItems bounds the periods or trees that a suggested command lists.
const maxCommandItems = 50

// NewBackfillPlan returns the view of a backfill that was just planned or started, with its notes.
func NewBackfillPlan(name string, b scheduletype.Backfill) ScheduleBackfill {
	out := NewScheduleBackfill(b)
	out.Findings = b.Findings()
	note := func(reason, list, text, command string) {
		if periods := schedule.SplitList(list); periods != nil {
			out.Notes = append(out.Notes, BackfillNote{reason, periods, DescribePeriods(b.Param, periods) + ": " + text, command})
		}
	}
	command := func(verb, list string) string {
		items := schedule.SplitList(list)
		list = strings.Join(items[:min(len(items), maxCommandItems)], ",")
		return "coppice schedule " + verb + " " + shell.Quote(name) + " --period " + shell.Quote(list)
	}
	giveUp := func(list string) string {
		if !b.Missing {
			return ""
		}
		return command("give-up", list) + " --why REASON"
	}
	retry := "coppice dlq retry --where " + shell.Quote("schedule="+name)
	if trees := pgdb.Column(b.Preview.RetryTrees, tree.ID.String); len(trees) <= maxCommandItems {
		retry = "coppice dlq retry --tree " + strings.Join(trees, ",")
	}
	rerun := command("backfill", b.PartlyDone) + " --rerun"
	if b.Missing {
		rerun += " --missing"
	}
	for _, step := range out.Skip {
		rerun += " --skip " + shell.Quote(step)
	}
	note("continued", b.Continued, "the cancelled run continues, and its completed jobs are not repeated", "")
	note("retryable", b.Retryable, "left out, because a retry can finish the failed run without repeating its completed steps", retry)
	note("partly_done", b.PartlyDone,
		"left out, because the run did some work and cannot be continued; a rerun repeats that work, so skip any step that must not run twice", rerun)
	note("withheld", b.WithheldPeriods, "left out, because an operator dismissed or completed a job, or an undo did not complete; "+
		"a rerun of its tree repeats a run that has no dismissed job, and a trigger with the same params runs all steps that are not once-only, "+
		"if you allow the finding decided", giveUp(b.WithheldPeriods))
	note("given_up", b.GivenUp, "left out as given up; to run such a period after all, name it alone instead of in a range, "+
		"and ask for a rerun if it has dead letters", "")
	note("stopped", b.Stopped, "left out, because a finding stops the run", "")
	note("out_of_bounds", b.OutOfBounds, "left out, because the tick is outside the schedule's start and end", giveUp(b.OutOfBounds))
	return out
}
