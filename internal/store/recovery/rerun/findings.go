package rerun

import (
	"context"
	"fmt"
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
func (d *draft) warn(code tree.FindingCode, facts gate.Facts, texts ...string) {
	for _, text := range texts {
		d.out.Warnings = append(d.out.Warnings, text)
		f := tree.Finding{Code: code, Steps: []tree.StepRef{{Tree: d.out.Source}}, Text: text}
		d.out.told = append(d.out.told, gate.Judge(gate.Rerun, d.asked, f, facts))
	}
}

// find adds a finding that only the jobs of the old tree show.
func (d *draft) find(code tree.FindingCode, facts gate.Facts, remedy tree.Remedy, format string, args ...any) {
	f := tree.Finding{Code: code, Steps: []tree.StepRef{{Tree: d.out.Source}}, Text: fmt.Sprintf(format, args...), Remedy: remedy}
	d.out.own = append(d.out.own, gate.Judge(gate.Rerun, d.asked, f, facts))
}

// Verdict is the gate's answer to the dry runs of one action.
type Verdict struct {
	Assessed gate.Assessed // the runs of schedules that go ahead
	Findings Findings      // of those that go ahead, and the stops of the others
	Stops    []error       // for each dry run, nil or a refusal that is also a [*tree.StopError]
}

// Judge passes the dry runs of one action through the gate together. If it stops some, the others pass it again, because they may have
// counted on those to repeat an input. A tree outside schedules costs no statement: its findings are what its own jobs have shown.
func Judge(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, planned ...Result) (v Verdict, err error) {
	v.Stops = make([]error, len(planned))
	var stops []tree.Finding
	for {
		var intents []gate.Intent
		for i, r := range planned {
			if v.Stops[i] == nil && r.Intent.Path != "" {
				intents = append(intents, r.Intent)
			}
		}
		if v.Assessed, err = gate.Assess(ctx, db, tx, intents...); err != nil {
			return v, err
		}
		var all, untold []tree.Finding
		next, before := 0, len(stops)
		for i, r := range planned {
			if v.Stops[i] != nil {
				continue
			}
			found := r.told
			if r.Intent.Path != "" {
				found = v.Assessed.Of(next).Findings()
				next++
			}
			found = slices.Concat(r.own, found)
			v.Stops[i] = refuseStopped(found)
			stops = append(stops, gate.Stopping(found)...)
			all = append(all, found...)
			untold = append(untold, pgdb.Without(found, r.tells)...)
		}
		if len(stops) == before || len(planned) == 1 {
			v.Findings = Findings{gate.Merge(stops, all), gate.Merge(stops, untold)}
			return v, nil
		}
	}
}

// admit is [Judge] for a tree whose turn in an operation has come. It returns the refusal.
func (d *draft) admit(ctx context.Context, intent gate.Intent, turn gate.Turn) (gate.Assessed, error) {
	r := d.out
	r.Intent = intent
	r.Intent.Turn = &turn
	v, err := Judge(ctx, d.db, d.tx, r)
	if err != nil {
		return v.Assessed, err
	}
	return v.Assessed, v.Stops[0]
}

// tells reports whether a warning says the same as a note.
func (r *Result) tells(f tree.Finding) bool {
	return !f.Stops && len(f.Steps) > 0 && slices.ContainsFunc(r.told, func(w tree.Finding) bool { return w.Code == f.Code && w.Steps[0].Tree == f.Steps[0].Tree })
}

// intent states the decisions about a scheduled run for the gate.
func (d *draft) intent() gate.Intent {
	left := map[tree.ID]bool{} // a bulk rerun keeps many intents, so this has only the jobs that the gate may ask about
	for _, j := range d.jobs {
		if j.end != endstate.Completed && (!j.repeatsWork() || j.isLeftBehind()) {
			left[j.ID] = true
		}
	}
	intent := gate.Intent{Path: gate.Rerun, Asked: d.asked, Tree: d.jobs[0].ID, Replaces: d.Replace, Repeats: func(id tree.ID) bool { return !left[id] }}
	intent.InnerInputs = d.innerInputs()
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
			intent.Steps = append(intent.Steps, gate.Step{Name: j.stepName(), Action: gate.Run, Inputs: j.after, Resumes: j.next.action == resume})
		case j.isSkippedStep():
			intent.Steps = append(intent.Steps, gate.Step{Name: j.stepName(), Action: gate.Skip})
		}
	}
	return intent
}

// innerInputs returns [gate.Intent.InnerInputs]. A step that starts over lists new rows, so the jobs below it do not run.
func (d *draft) innerInputs() map[string][]string {
	const innerDepth = 3 // below a step and a row
	inputs := map[string][]string{}
	for _, j := range d.jobs {
		if j.depth == innerDepth && j.runs() && j.skippedWith == nil {
			inputs[j.Kind] = j.after
		}
	}
	return inputs
}
