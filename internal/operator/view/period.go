package view

import (
	"strings"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// SchedulePeriod is the record of one period of a schedule.
type SchedulePeriod struct {
	Period      string    `json:"period"`             // the value of the first date or time param, or else the tick
	Position    int       `json:"position,omitempty"` // among the ticks that share the value, from 0
	Tick        time.Time `json:"tick"`               // with the offset of the schedule's zone
	State       string    `json:"state"`              // completed, running, waiting, failed, cancelled, skipped, given_up or unknown
	Reason      string    `json:"reason,omitempty"`   // why its tick was skipped
	Job         tree.ID   `json:"job,omitempty"`      // the root of its current run
	Missing     bool      `json:"missing"`            // until a run completes or an operator gives it up
	Partial     bool      `json:"partial,omitempty"`  // its run completed without some of its jobs
	GivenUp     *GivenUp  `json:"given_up,omitempty"`
	Explanation string    `json:"explanation,omitempty"` // of the state, for people

	Outdated         int `json:"outdated,omitempty"`          // steps whose needs have run again since
	PossiblyOutdated int `json:"possibly_outdated,omitempty"` // steps whose needs may have run again, as in a trigger with other params
	Waived           int `json:"waived,omitempty"`            // steps that do without a need
}

// GivenUp is an operator's decision that a period need not be made up.
type GivenUp struct {
	By     string    `json:"by"`
	At     time.Time `json:"at"`
	Reason string    `json:"reason"`
}

// ScheduleGiveUp is the result of giving periods up.
type ScheduleGiveUp struct {
	DryRun     bool      `json:"dry_run"`
	Count      int64     `json:"count"`
	Periods    []string  `json:"periods"`               // single values and ranges: 2026-03-05..2026-03-07
	FailedRuns []tree.ID `json:"failed_runs,omitempty"` // their dead letters stay, and a retry by ID can still finish them
	Warning    string    `json:"warning,omitempty"`     // for people

	Blocks *tree.Blocks `json:"blocks,omitempty"` // steps that wait for them through needs
}

// outcomeOf names the state of a run for people, who need not tell a dead root from a dead step.
func outcomeOf(state scheduletype.RunState, waitsForNeeds bool) string {
	switch {
	case waitsForNeeds, state == schedule.RunQueued:
		return "waiting"
	case state == schedule.RunStalled, state == schedule.RunDead:
		return "failed"
	case state == schedule.RunEnded:
		return "unknown"
	}
	return string(state)
}

// NewSchedulePeriod returns the view of a period.
func NewSchedulePeriod(p scheduletype.Period) SchedulePeriod {
	out := SchedulePeriod{
		Period: p.Value, Position: p.Position, Tick: p.Tick, State: outcomeOf(p.State, p.Waiting), Reason: string(p.Reason), Job: p.JobID,
		Missing: p.Missing, Partial: p.Partial, Explanation: explainRun(scheduletype.Run{State: p.State, Reason: p.Reason}),
	}
	if out.Outdated = p.Outdated; p.Outdated > 0 && out.Explanation == "" {
		out.Explanation = human.Inflect(p.Outdated, "step is", "steps are") + " outdated"
	}
	out.PossiblyOutdated = p.PossiblyOutdated
	if p.PossiblyOutdated > 0 && out.Explanation == "" {
		out.Explanation = human.Inflect(p.PossiblyOutdated, "step is", "steps are") + " possibly outdated"
	}
	out.Waived = p.Waived
	if p.Waived > 0 && out.Explanation == "" {
		out.Explanation = human.Inflect(p.Waived, "step has", "steps have") + " a waived need"
	}
	if p.Waiting {
		out.Explanation = "waiting for steps of other runs"
	}
	if p.GivenUpAt.IsZero() {
		return out
	}
	out.GivenUp = &GivenUp{By: p.GivenUpBy, At: p.GivenUpAt, Reason: p.Note}
	if p.State != schedule.RunRunning && p.State != schedule.RunQueued {
		out.State = "given_up"
		out.Explanation = "given up by " + p.GivenUpBy + ": " + p.Note
	}
	return out
}

// NewScheduleGiveUp returns the view of the periods that were given up, or would be.
func NewScheduleGiveUp(r schedule.GiveUpResult, dryRun bool) ScheduleGiveUp {
	var warnings []string
	if len(r.FailedRuns) > 0 {
		warnings = append(warnings, "the dead letters of "+human.Plural(len(r.FailedRuns), "failed run")+
			" stay until you dismiss them, and only a retry by ID runs them")
	}
	if r.Pending != "" {
		warnings = append(warnings, "periods that are running, or will start when a scheduler has their tick, are left out: "+
			DescribePeriods("", schedule.SplitList(r.Pending)))
	}
	return ScheduleGiveUp{
		DryRun: dryRun, Count: r.Count, Periods: orEmpty(schedule.SplitList(r.Periods)), FailedRuns: r.FailedRuns,
		Warning: strings.Join(warnings, ". Also, "),
	}
}

// DescribePeriods names the first items of a list of periods, as in "day=2026-03-02, day=2026-03-05 to day=2026-03-07".
func DescribePeriods(param string, items []string) string {
	const shown = 20
	if param != "" {
		param += "="
	}
	names := List(items[:min(len(items), shown)], func(item string) string { return param + strings.Replace(item, "..", " to "+param, 1) })
	if len(items) > shown {
		names = append(names, "and later ones")
	}
	return strings.Join(names, ", ")
}
