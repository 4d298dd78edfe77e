package standing

import (
	"cmp"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Rule 5: one problem gets one next command, and that command must change something.
//
// If export:copy is outdated because report:sum is, then repeating the copy would only use the old sum again. So the advice on any
// outdated step starts at its source. If a repair would leave the source as it is, the advice is to accept it. Package waits groups
// the steps into problems, and has the planner check each repair before it suggests it (outdated_advice.go).

// Repair returns the action that brings the step up to date, together with all that was built on its source.
func (s *OutdatedStep) Repair() tree.Remedy {
	source := s.Source
	if source.Start == nil || source.StaysSkipped() { // a backfill may not select it
		return tree.Remedy{Action: tree.RemedyRerun, Tree: source.Tree, From: source.Job.String(), Downstream: true}
	}
	return tree.Remedy{Action: tree.RemedyBackfill, Schedule: source.Schedule, Periods: []string{source.Period}, Downstream: true}
}

// RepairOf returns the backfill that brings all outdated steps of some runs up to date, if one does.
func (o *Outdated) RepairOf(runs []tree.ID) (all tree.Remedy, ok bool) {
	wanted := pgdb.SetOf(runs)
	for _, s := range pgdb.Without(o.Steps, func(s *OutdatedStep) bool { return !wanted[s.Tree] }) {
		one := s.Repair()
		if one.Action != tree.RemedyBackfill || cmp.Or(all.Schedule, one.Schedule) != one.Schedule {
			return tree.Remedy{}, false
		}
		one.Periods = pgdb.Union(all.Periods, one.Periods)
		all = one
	}
	return all, all.Action != ""
}

// SkipsToKeep returns the steps, as PIPELINE:STEP, that the repair of some runs should skip again. An operator has repaired Monday without
// its mail, and Monday is wrong once more: the advice must not send that mail after all. A skip applies to every period of a repair, so
// the step must have been skipped in all of the runs. Nor may anything be built on it, which would then stay outdated.
func (o *Outdated) SkipsToKeep(runs []tree.ID) []string {
	wanted := pgdb.SetOf(runs)
	keeps := map[string]bool{}
	for _, s := range o.Steps {
		if wanted[s.Tree] {
			name := s.Schedule + ":" + s.Step
			elsewhere, seen := keeps[name]
			isSpared := s.ByOperator && s.Recorded == period.Skipped && s.Inherited != nil
			isLast := len(o.uses[s.Work]) == 0
			if elsewhere || !seen {
				keeps[name] = isSpared && isLast
			}
		}
	}
	return pgdb.Without(slices.Sorted(maps.Keys(keeps)), func(name string) bool { return !keeps[name] })
}

// StaysSkipped reports whether the advice is to leave the step as it is. An operator has skipped it, as with a mail that must not be
// sent twice, or its condition would skip it again.
func (s *OutdatedStep) StaysSkipped() bool {
	switch {
	case s.Recorded != period.Skipped:
		return false
	case s.ByOperator:
		return true
	}
	return !slices.ContainsFunc(s.changedInputs, func(name string) bool { return slices.Contains(s.conditions, name) })
}

// RepairsWithinRun is true for a row p of period_steps whose inputs in its own run have changed, unless it [OutdatedStep.StaysSkipped].
const RepairsWithinRun = `(p.outdated_by IS NOT NULL AND (p.state <> 'skipped' OR (NOT p.by_operator AND p.outdated_by && p.conditions))) IS TRUE`
