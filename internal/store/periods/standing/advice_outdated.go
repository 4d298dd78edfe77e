package standing

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// If export:copy is outdated because report:sum is, then repeating the copy would only use the old sum again. So the advice on any
// outdated step starts at its source, and all steps with the same origin are one problem. If a repair would leave the source as it is,
// the advice is to accept it. Only the planner knows that for certain, so package waits has it check each repair, and reports a refusal
// to [Problem.Refused].

// Way is how an operator deals with an origin.
type Way int

// The ways.
const (
	RepairUpstream  Way = iota // repeat all that was built on the changed work
	RepairRun                  // select the outdated run itself, because a repair from upstream would leave it out
	ResumeRepair               // a paused operation is going to repeat it
	AcceptSkip                 // it was skipped in the run that would have brought it up to date
	AcceptOnce                 // it is once-only, so no repair repeats it
	AcceptDismissed            // its condition was dismissed, so no repair runs it
	AcceptGivenUp              // its period was given up, but other periods were built on it
	AcceptStep                 // the step that it inherits from is out of reach
)

// Run is what the advice needs to know of a run with outdated steps.
type Run struct {
	Obstacles

	Shown      bool     // its schedule has not been removed, and the reader may see it
	Planned    []string // the steps that a backfill, a trigger or a bulk operation is going to repeat; "" is all of them
	Once       []string // its once-only steps
	PausedBulk int64    // that operation, if it is paused
}

func (r Run) plans(step string) bool {
	return slices.Contains(r.Planned, step) || slices.Contains(r.Planned, "")
}

// origin identifies a problem.
type origin struct {
	Way      Way
	Upstream string // the schedule of the changed work; "": it is hidden or deleted
	detail   string // separates those that take different commands
}

// Problem is the outdated steps that have one origin.
type Problem struct {
	origin

	Inputs []*Input // those that have changed
	Steps  []tree.StepRef
	Source *OutdatedStep // the user of the first input
	Detour Detour        // of its run
	Advice
	// Acceptance is the alternative to a repair from upstream. It accepts no step of another problem, and so may cover only Source.
	Acceptance tree.Remedy

	sources  []*OutdatedStep
	bySource map[*OutdatedStep][]tree.StepRef // the outdated steps of all problems
}

// Problems groups the outdated steps by origin, and gives each group its command. It leaves out the steps that a running operation is
// going to repeat. known has the schedules that the reader may name.
func (o *Outdated) Problems(runs map[tree.ID]Run, known map[string]bool) (problems []*Problem) {
	isUnderRepair := func(s *OutdatedStep) bool { return runs[s.Tree].plans(s.Step) && runs[s.Tree].PausedBulk == 0 }
	bySource := map[*OutdatedStep][]tree.StepRef{}
	for _, s := range pgdb.Without(o.Steps, isUnderRepair) {
		if runs[s.Tree].Shown && !s.IsLeftToItsRun() && !isUnderRepair(s.Source) {
			bySource[s.Source] = append(bySource[s.Source], s.StepRef)
		}
	}
	byOrigin := map[origin]*Problem{}
	for _, source := range pgdb.Without(o.Steps, func(s *OutdatedStep) bool { return bySource[s] == nil }) {
		counted := map[origin]bool{}
		for _, in := range source.Changed {
			key := originOf(source, runs[source.Tree], in.Schedule, known)
			if byOrigin[key] == nil {
				byOrigin[key] = &Problem{origin: key, Source: source, bySource: bySource, Detour: runs[source.Tree].Detour(source.Tree, source.Start != nil)}
				problems = append(problems, byOrigin[key])
			}
			p := byOrigin[key]
			p.Inputs = append(p.Inputs, in)
			if !counted[key] {
				p.Steps = append(p.Steps, bySource[source]...)
				p.sources = append(p.sources, source)
			}
			counted[key] = true
		}
	}
	for _, p := range problems {
		p.Advice = o.adviceOn(p, runs[p.Source.Tree])
		if p.Way == RepairUpstream || p.Way == RepairRun {
			p.Acceptance = o.acceptanceOf(p).Remedy
		}
	}
	return problems
}

// originOf decides how to deal with a step whose input in the schedule upstream has changed.
func originOf(source *OutdatedStep, run Run, upstream string, known map[string]bool) origin {
	var found origin
	if known[upstream] {
		found.Upstream = upstream
	}
	switch detour := run.Detour(source.Tree, source.Start != nil); {
	case !run.Shown:
		return origin{Way: AcceptStep}
	case run.plans(source.Step):
		found.Way = ResumeRepair
		found.detail = strconv.FormatInt(run.PausedBulk, 10)
	case source.GivenUp:
		found.Way = AcceptGivenUp
	case slices.Contains(run.Once, source.Step) && source.hasHappened():
		found.Way = AcceptOnce
	case slices.ContainsFunc(source.conditions, func(name string) bool { return slices.Contains(run.DismissedSteps, name) }):
		found.Way = AcceptDismissed
	case source.StaysSkipped():
		found.Way = AcceptSkip
		found.detail = fmt.Sprint(source.State == Doubtful, source.KeepsOldData())
	case found.Upstream == "" || detour.Reason != "":
		found.Way = RepairRun
		found.detail = fmt.Sprint(source.Schedule, detour)
		if source.Start == nil { // each such run takes its own command
			found.detail += " " + source.Tree.String()
		}
	}
	return found
}

// adviceOn returns the next command for a problem. run is that of its source.
func (o *Outdated) adviceOn(p *Problem, run Run) Advice {
	periods := p.Periods()
	switch p.Way {
	case RepairUpstream:
		if len(periods) > MaxArguments {
			periods = []string{periods[0] + ".." + periods[len(periods)-1]}
		}
		repair := RepairFrom(p.Upstream, periods...)
		repair.Skip = o.skipsToKeep(p.runs())
		return Advice{Remedy: repair}
	case RepairRun: // a range would also continue the cancelled runs in between
		repair := p.Source.Repair()
		repair.Periods = firstArguments(pgdb.SortedUnique(pgdb.Column(p.Inputs, func(in *Input) string { return in.User.Period })))
		return p.Detour.Adapt(repair)
	case ResumeRepair:
		return Advice{Args: []string{"bulk", "resume", strconv.FormatInt(run.PausedBulk, 10)}}
	case AcceptStep:
		return acceptStep(p.Steps[0].Job)
	case AcceptSkip, AcceptOnce:
		if len(p.Inputs) > 1 {
			return o.acceptanceOf(p)
		}
	case AcceptDismissed, AcceptGivenUp:
	}
	return acceptStep(p.Source.Job)
}

// acceptanceOf accepts the problem's periods or, if that would accept a step of another problem too, only its source.
func (o *Outdated) acceptanceOf(p *Problem) Advice {
	own, periods := pgdb.SetOf(p.Inputs), p.Periods()
	isOther := func(in *Input) bool {
		return in.Schedule == p.Upstream && !own[in] && slices.Contains(periods, in.Period)
	}
	if p.Upstream == "" || slices.ContainsFunc(o.Steps, func(s *OutdatedStep) bool { return slices.ContainsFunc(s.Changed, isOther) }) {
		return acceptStep(p.Source.Job)
	}
	return Advice{Remedy: tree.Remedy{Action: tree.RemedyAccept, Schedule: p.Upstream, Periods: firstArguments(periods)}}
}

func firstArguments(periods []string) []string { return periods[:min(len(periods), MaxArguments)] }

func acceptStep(job tree.ID) Advice {
	return Advice{Remedy: tree.Remedy{Action: tree.RemedyAccept, Jobs: []tree.ID{job}}}
}

// Periods returns those of the changed inputs, in ascending order.
func (p *Problem) Periods() []string {
	return pgdb.SortedUnique(pgdb.Column(p.Inputs, func(in *Input) string { return in.Period }))
}

func (p *Problem) runs() map[tree.ID]bool {
	return pgdb.SetOf(pgdb.Column(p.Steps, func(s tree.StepRef) tree.ID { return s.Tree }))
}

// Heirs returns the steps of other runs that only inherit from the once-only sources, and that an acceptance covers too. It also
// returns the reruns that repeat them without those sources, one for each source that has any.
func (p *Problem) Heirs() (heirs []tree.StepRef, reruns []tree.Remedy) {
	for _, source := range p.sources {
		own := pgdb.Without(p.bySource[source], func(s tree.StepRef) bool { return s.Tree == source.Tree })
		if len(own) > 0 {
			heirs = append(heirs, own...)
			reruns = append(reruns, rerunFrom(source.StepRef))
		}
	}
	return heirs, reruns
}

// IsNote reports whether the problem needs no attention. Within one run, a skip is what its operator or its file asked for. But nobody
// asked for other runs to use doubtful work.
func (p *Problem) IsNote() bool {
	if p.Way != AcceptSkip || p.Source.KeepsOldData() || slices.ContainsFunc(p.Inputs, func(in *Input) bool { return in.Edge != nil }) {
		return false
	}
	return p.Source.State != Doubtful || len(p.runs()) <= len(p.Periods())
}

// maxChecked is how many runs of one origin are planned to check its advice.
const maxChecked = 5

// RunsToCheck returns the runs whose repair must be planned before the command is suggested. One that it would repeat is enough: the
// runs that it leaves out are all that remains afterward, and get their own advice then.
func (p *Problem) RunsToCheck() []tree.ID {
	isRepair := p.Way == RepairUpstream || p.Way == RepairRun
	if !isRepair || p.Detour.Reason != "" {
		return nil
	}
	roots := slices.Compact(pgdb.Column(p.Inputs, func(in *Input) tree.ID { return in.User.Tree }))
	return roots[:min(len(roots), maxChecked)]
}

// Refusal is what the planner says of a run that a plain repair would leave out.
type Refusal struct {
	Skip     []string // with these steps skipped, it would be repaired after all
	Renamed  bool     // one of its steps seems to have a new name, so only a run of the current steps does that work
	OnceOnly bool     // the repair would repeat once-only effects
}

// Refused replaces the command of a problem whose repair would change nothing. r is about the run of its source.
func (p *Problem) Refused(r Refusal) {
	repair := p.Source.Repair()
	repair.Skip = r.Skip
	switch {
	case r.Renamed:
		current := RepairFrom(p.Source.Schedule, p.Source.Period)
		current.Rerun = true
		p.Advice = Advice{current, []string{"--dry-run"}}
	case r.Skip != nil:
		p.Advice = Advice{Remedy: repair}
	case r.OnceOnly:
		p.Advice = Advice{repair, []string{"--repeat-once-only", "--dry-run"}}
	default:
		p.Advice = acceptStep(p.Source.Job)
	}
}

// RepairFrom returns the action that repeats what is outdated in some periods of a schedule, or downstream of them.
func RepairFrom(schedule string, periods ...string) tree.Remedy {
	return tree.Remedy{Action: tree.RemedyBackfill, Schedule: schedule, Periods: periods, Downstream: true}
}

// Repair returns the action that brings the step up to date, together with all that was built on its source.
func (s *OutdatedStep) Repair() tree.Remedy {
	source := s.Source
	if source.Start == nil || source.StaysSkipped() { // a backfill may not select it
		return rerunFrom(source.StepRef)
	}
	return RepairFrom(source.Schedule, source.Period)
}

// Advice returns the command that repeats the step, and the remedy to offer for it. run is that of its source. A repair would stop at
// a once-only source, so the command overrides that, whereas the remedy is to accept it.
func (s *OutdatedStep) Advice(run Run) (repair []string, remedy tree.Remedy) {
	source := s.Source
	advice := run.Detour(source.Tree, source.Start != nil).Adapt(s.Repair())
	repair = advice.Command()
	if slices.Contains(run.Once, source.Step) && slices.Contains(repair, "--downstream") {
		return append(repair, "--repeat", source.Schedule+":"+source.Step), acceptStep(source.Job).Remedy
	}
	return repair, advice.Remedy
}

// Advice returns the next command for a step that is only possibly outdated.
func (p PossiblyOutdated) Advice() Advice {
	switch {
	case p.Failed && !p.Hidden: // the work of that run may be half written
		return Advice{Args: []string{"dlq", "retry", "--dry-run", "--tree", p.By.String()}}
	case p.Once:
		return acceptStep(p.Job)
	}
	return Advice{Remedy: rerunFrom(p.StepRef)}
}

func rerunFrom(s tree.StepRef) tree.Remedy {
	return tree.Remedy{Action: tree.RemedyRerun, Tree: s.Tree, From: s.Job.String(), Downstream: true}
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

// skipsToKeep returns the steps, as PIPELINE:STEP, that the repair of some runs should skip again. An operator has repaired Monday without
// its mail, and Monday is wrong once more: the advice must not send that mail after all. A skip applies to every period of a repair, so
// the step must have been skipped in all of the runs. Nor may anything be built on it, which would then stay outdated.
func (o *Outdated) skipsToKeep(wanted map[tree.ID]bool) []string {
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

// KeepsOldData reports whether the step had completed, and its condition has skipped it in a later run. What it wrote is still there, although
// it should never have run. No repair helps, because only a person can remove that.
func (s *OutdatedStep) KeepsOldData() bool {
	return s.State == Completed && slices.Contains(s.changedInputs, s.Step)
}

// hasHappened reports whether the check of a once-only step finds its work done. After a repeat that failed, it still finds the earlier
// completion, and skips the step. Nobody asked for that skip, so it must not pass as a mere note.
func (s *OutdatedStep) hasHappened() bool {
	wasPassedOver := s.Recorded == period.Skipped && !s.ByOperator
	return s.State == Completed || (s.State == Doubtful && wasPassedOver)
}

// RepairsWithinRun is true for a row p of period_steps whose inputs in its own run have changed, unless it [OutdatedStep.StaysSkipped].
const RepairsWithinRun = `(p.outdated_by IS NOT NULL AND (p.state <> 'skipped' OR (NOT p.by_operator AND p.outdated_by && p.conditions))) IS TRUE`
