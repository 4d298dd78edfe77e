package view

import (
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// Waiver is the result of waiving needs or of accepting outdated steps, or its plan in a dry run.
type Waiver struct {
	DryRun bool           `json:"dry_run"`
	Needs  int            `json:"needs"`          // once for each step and needed period
	Steps  tree.Blocks    `json:"steps"`          // that have these needs
	Waived []tree.StepRef `json:"waived"`         // the first 20 of the steps and runs that they needed
	Dead   []tree.ID      `json:"dead,omitempty"` // steps that are dead letters, and start only after a retry

	Affected []tree.StepRef `json:"affected,omitempty"` // the first 20 of the steps that have these needs
	Findings []tree.Finding `json:"findings,omitempty"`
}

// NewWaiver returns the view of a waiver.
func NewWaiver(r waits.WaiveResult, dryRun bool) Waiver {
	return Waiver{
		DryRun: dryRun, Needs: r.Needs, Steps: r.Steps, Waived: orEmpty(r.Waived), Dead: r.Dead, Affected: r.Affected, Findings: r.Findings,
	}
}

// AddNeeds marks the runs and cells that wait for needs or are outdated.
func (g *RunGrid) AddNeeds(marks map[tree.ID]needs.Marks, notes map[tree.ID]needs.Notes, steps []tree.StepNeeds) {
	byJob := map[tree.ID]*tree.StepNeeds{}
	for i, s := range steps {
		byJob[s.Job] = &steps[i]
	}
	for i, r := range g.Runs {
		g.Runs[i].Waiting = r.State == string(schedule.RunRunning) && marks[r.Job].Waiting
		g.Runs[i].Outcome = outcomeOf(scheduletype.RunState(r.State), g.Runs[i].Waiting)
		g.Runs[i].Outdated = marks[r.Job].Outdated
		g.Runs[i].PossiblyOutdated = notes[r.Job].PossiblyOutdated
		g.Runs[i].Waived = notes[r.Job].Waived
		for j, c := range r.Cells {
			r.Cells[j].Needs = byJob[c.Job]
		}
	}
}
