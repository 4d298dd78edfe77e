package rerun

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/tree"
)

// Findings are those of a rerun of any sort.
type Findings struct {
	All    []tree.Finding
	Untold []tree.Finding // those that none of its warnings gives in other words
}

// warn adds warnings about the old tree that say what the gate says under a code.
func (r *Result) warn(code tree.FindingCode, texts ...string) {
	for _, text := range texts {
		r.Warnings = append(r.Warnings, text)
		r.told = append(r.told, tree.Finding{Code: code, Steps: []tree.StepRef{{Tree: r.Source}}, Text: text})
	}
}

// Assess passes the dry runs of one action through the gate together. A tree outside schedules costs no statement: it has no period,
// so its findings are what its own jobs have shown.
func Assess(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, planned ...Result) (gate.Assessed, Findings, error) {
	var intents []gate.Intent
	var scheduled []Result
	var all, untold []tree.Finding
	for _, r := range planned {
		if r.Intent.Path == "" {
			all = append(all, r.told...)
			continue
		}
		intents = append(intents, r.Intent)
		scheduled = append(scheduled, r)
	}
	assessed, err := gate.Assess(ctx, db, tx, intents...)
	if err != nil {
		return assessed, Findings{}, err
	}
	for i, r := range scheduled {
		found := assessed.Of(i).Findings()
		all = append(all, found...)
		untold = append(untold, pgdb.Without(found, r.tells)...)
	}
	return assessed, Findings{gate.Merge(all), gate.Merge(untold)}, nil
}

func (r *Result) tells(f tree.Finding) bool {
	return len(f.Steps) > 0 && slices.ContainsFunc(r.told, func(w tree.Finding) bool { return w.Code == f.Code && w.Steps[0].Tree == f.Steps[0].Tree })
}

// intent states the decisions about a scheduled run for the gate.
func (d *draft) intent() gate.Intent {
	left := map[tree.ID]bool{} // a bulk rerun keeps many intents, so this has only the jobs that the gate may ask about
	for _, j := range d.jobs {
		if j.end != endstate.Completed && (!j.repeatsWork() || j.isLeftBehind()) {
			left[j.ID] = true
		}
	}
	intent := gate.Intent{Path: gate.Rerun, Tree: d.jobs[0].ID, Replaces: d.Replace, Repeats: func(id tree.ID) bool { return !left[id] }}
	intent.Repeat = slices.Clone(d.Repeat)
	for _, j := range those(d.jobs, d.isToRepeat) { // the gate knows only steps, and only by their names
		for j.parent != nil && j.parent.parent != nil {
			j = j.parent
		}
		intent.Repeat = append(intent.Repeat, j.stepName())
	}
	intent.Repeat = pgdb.SortedUnique(intent.Repeat)
	for _, j := range d.jobs[0].children {
		switch {
		case j.parentRound != 0:
		case j.repeatsWork():
			intent.Steps = append(intent.Steps, gate.Step{Name: j.stepName(), Action: gate.Run, Inputs: j.after})
		case j.isSkippedStep():
			intent.Steps = append(intent.Steps, gate.Step{Name: j.stepName(), Action: gate.Skip})
		}
	}
	return intent
}
