package rerun

import (
	"slices"

	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/tree"
)

// The planner decides, for the children of one parent, which run, which are reused and which are skipped. A rerun calls it with the
// jobs of each parent that runs again. A repair calls it with the record of each run, because it plans a thousand runs at once and
// their jobs may have expired. Both state only facts, so a plan cannot promise what the new tree does not do.
//
// Suppose that a run has the steps fetch, load after fetch, mail after load, and tidy, and that load is selected:
//
//  1. load runs, and so does mail, because its input changes.
//  2. fetch is reused. But if its result has expired, it runs too, because load reads that result.
//  3. tidy is reused. But if it had died, it runs too, because the new tree could not complete without it.
//  4. If an operator had dismissed mail and the run can do without it, it stays dismissed.

// Why says why a step is not reused. Package store documents the values.
type Why string

// The first three reasons come from outside the tree, and the planner derives the others.
const (
	WhySelected   Why = "selected"
	WhyOutdated   Why = "outdated"
	WhyNeeds      Why = "needs"
	WhyAfter      Why = "after"
	WhyInput      Why = "input"
	WhyUnfinished Why = "unfinished"
)

// Presence says where a step is known from.
type Presence uint8

// All but the first occur only if the new tree is built from the current definition.
const (
	Stored  Presence = iota // the old tree has its job
	Expired                 // only the record of the run has it
	Added                   // the definition has gained it
	Removed                 // the definition has lost it
)

// Output is what has become of a step's result.
type Output uint8

// A step that is not known to have returned nothing has lost its result when its job has expired.
const (
	NoOutput Output = iota
	OutputStored
	OutputLost
)

// Step is what the planner knows of one child.
type Step struct {
	Job               tree.ID // 0: the old tree lacks it
	Latest            tree.ID // if it is superseded, the job of another tree whose result can take its place; 0: none
	Name              string
	After, Conditions []string
	End               endstate.State
	Presence          Presence
	Output            Output

	Optional    bool
	ByOperator  bool // an operator completed or skipped it
	NeedsSignal bool // the steps after it must not run without its signal
	Essential   bool // it is a signal step or adds its siblings, so no parent can do without it
	HasChildren bool
	Superseded  bool // another tree has repeated it since, or begun to, so a step that read this result would be outdated at once
	Outdated    bool // directly, and not only through an outdated input
	Unstarted   bool // it is still waiting, or was when it ended
	Finalized   bool // the parent has finished the round that the step belongs to

	LatestByOperator bool // an operator completed the job Latest, which its copy must show too

	Start     Why  // why the caller wants it to run; "": it does not
	Continues bool // the start leaves it the progress that it has made
	Skip      bool
	Stays     bool // its work does not change even if it gets a new job, so that is no reason to repeat the steps after it
}

// Extent is how much of a parent runs again.
type Extent uint8

// The extents.
const (
	FromStarts   Extent = iota // the steps to start from, what follows from them, and the unfinished ones
	IfAffected                 // the same, but the old tree stays if all that the starts reach is skipped
	AllButByHand               // every step, but for the results of operators that are still valid
	All                        // every step, because the parent has new inputs, or an undo job reverses an operator's work with the rest
)

// Parent is a job that runs again, with its children.
type Parent struct {
	Steps  []Step
	Extent Extent

	Completed        bool
	RequiresChildren bool // a cancelled child cancels it
	ReadsResults     bool // of all its steps
	Rebuilt          bool // the new tree is made from the current definition, so it cannot have copies of cancelled steps
}

// Decision is what the new tree does with a step. The zero value reuses it.
type Decision struct {
	Why         Why
	Skipped     bool // it would run, but for the option Skip
	Restarts    bool // it loses its progress, such as its completed rows
	Dropped     bool // a rebuilt tree lacks it
	TakesLatest bool // unless it runs, the new tree has a copy of the job Latest instead of its own
	Lacks       Gaps // only if it runs
}

// Gaps is what a step would run without, because an operator skips other steps now, or did so in the old tree.
type Gaps struct {
	Input     bool   // the result of a dependency, which gets a warning
	Condition bool   // the results of all its conditions, which is refused
	Signal    string // the name of a signal step before it that never runs, which is refused too
}

// Runs reports whether the step's work is done in the new tree.
func (d Decision) Runs() bool { return d.Why != "" && !d.Skipped }

// outcome is what the end of a step means for a new tree in which nothing else affects the step.
type outcome uint8

const (
	done       outcome = iota // it is reused
	unfinished                // it runs, and so do the steps after it
	tolerated                 // an optional step died: it runs but, as in a retry, not the steps that went on without it
	forgone                   // the parent went on without it: it runs only for a step that was still waiting for it
	abandoned                 // an optional step was dismissed or deleted: it stays undone
	absent                    // only one of the old tree and the definition has it
)

// IsDone reports whether the step has an outcome to reuse.
func (s *Step) IsDone() bool { return endstate.Decide(s.End, endstate.RerunFrom) == endstate.Reuse }

// WasSkipped reports whether an operator left the step out of the old tree.
func (s *Step) WasSkipped() bool { return s.End == endstate.Skipped && s.ByOperator }

func (s *Step) lacksResult() bool { return s.Output == OutputLost || s.Superseded }

func (p *Parent) outcomeOf(s *Step) outcome {
	died := s.End == endstate.Dead || s.End == endstate.Kept
	deleted := s.Presence == Expired && (died || p.Completed)
	stopped := s.End == endstate.Cancelled || s.End == endstate.Dismissed
	wentOn := !p.RequiresChildren && (p.Completed || s.Finalized)
	switch {
	case s.Presence == Added, s.Presence == Removed:
		return absent
	case s.IsDone():
		return done
	case s.Optional && (deleted || s.End == endstate.Dismissed):
		return abandoned
	case s.Optional && died:
		return tolerated
	case stopped && wentOn && !p.Rebuilt:
		return forgone
	}
	return unfinished
}

// planner is the state of one call of [Plan]. It knows steps by their indexes.
type planner struct {
	Parent
	decisions  []Decision
	named      map[string][]int
	dependents map[string][]int
	unchecked  []int // steps that run, and whose inputs have yet to be looked at
}

// Plan returns a decision for each step, and whether the parent needs a new tree for them. It takes linear time, and one more
// pass for each result that it takes from another tree.
func Plan(parent Parent) (decisions []Decision, replaced bool) {
	p := planner{Parent: parent, decisions: make([]Decision, len(parent.Steps)), named: map[string][]int{}, dependents: map[string][]int{}}
	for i, s := range p.Steps {
		if s.Name != "" {
			p.named[s.Name] = append(p.named[s.Name], i)
		}
		for _, name := range s.After {
			p.dependents[name] = append(p.dependents[name], i)
		}
	}
	p.start()
	if p.Extent == FromStarts || p.isAffected() {
		p.addRest()
	}
	if !p.Rebuilt {
		p.keepDismissed()
		p.keepByHand()
	}
	for i := range p.Steps { // as a reused step, one that was not done would meet needs
		p.decisions[i].Dropped = p.Rebuilt && p.decisions[i].Why == "" && p.outcomeOf(&p.Steps[i]) != done
	}
	p.findGaps()
	return p.decisions, p.Extent == FromStarts || p.isAffected()
}

func (p *planner) start() {
	for i, s := range p.Steps {
		if p.Extent >= AllButByHand && s.Presence != Removed {
			s.Start = WhySelected
		}
		if s.Start != "" {
			p.repeat(i, s.Start)
			p.decisions[i].Why = s.Start
			p.decisions[i].Restarts = p.decisions[i].Restarts || !s.Continues
		}
	}
}

// isAffected reports whether a step runs, or the old tree would still start one that is to be skipped.
func (p *planner) isAffected() bool {
	for i, s := range p.Steps {
		isWaiting := s.End == endstate.Live && s.Unstarted
		if d := p.decisions[i]; d.Runs() || (d.Skipped && isWaiting) {
			return true
		}
	}
	return false
}

// mark gives a step a reason to run, and reports whether that is news to the steps after it.
func (p *planner) mark(i int, why Why) bool {
	d := &p.decisions[i]
	isWeak := d.Why == "" || d.Why == WhyUnfinished
	wasOnlyRead := d.Why == WhyInput && d.Skipped
	if d.Why == why || (!isWeak && !wasOnlyRead) {
		return false
	}
	d.Why = why
	d.Skipped = p.Steps[i].Skip
	d.Restarts = d.Restarts || why == WhyInput
	p.unchecked = append(p.unchecked, i)
	return why != WhyInput || !d.Skipped // going without a lost result changes nothing for the steps that have read it
}

// repeat runs a step and those after it.
func (p *planner) repeat(i int, why Why) {
	if !p.mark(i, why) {
		return
	}
	for _, next := range p.dependents[p.Steps[i].Name] {
		if p.Steps[i].Stays && p.Steps[next].IsDone() {
			continue
		}
		p.decisions[next].Restarts = true
		if why == WhyUnfinished && !p.Steps[next].IsDone() {
			p.repeat(next, WhyUnfinished)
		} else {
			p.repeat(next, WhyAfter)
		}
	}
	if twins := p.named[p.Steps[i].Name]; p.Rebuilt && len(twins) > 1 { // steps without keys share a name, and no record tells them apart
		place, _ := slices.BinarySearch(twins, i)
		p.repeat(twins[(place+1)%len(twins)], why)
	}
}

// addRest adds the steps that any new tree has to run, and the inputs of all that run.
func (p *planner) addRest() {
	for i := range p.Steps {
		s := &p.Steps[i]
		switch o := p.outcomeOf(s); {
		case o == unfinished:
			p.repeat(i, WhyUnfinished)
		case o == done && s.lacksResult() && p.ReadsResults:
			p.provide(i, WhyInput)
		}
	}
	p.addInputs()
	for i := range p.Steps {
		if p.outcomeOf(&p.Steps[i]) == tolerated {
			p.mark(i, WhyUnfinished)
		}
	}
	p.addInputs()
}

func (p *planner) addInputs() {
	for ; len(p.unchecked) > 0; p.unchecked = p.unchecked[1:] {
		s := &p.Steps[p.unchecked[0]]
		for _, name := range slices.Concat(s.After, s.Conditions) {
			for _, in := range p.named[name] {
				if why := p.whyInputRuns(s, &p.Steps[in]); why != "" {
					p.provide(in, why)
				}
			}
		}
	}
}

// provide runs an input that cannot be used as it is, unless another tree of the period has the result that stands.
//
// Suppose that tree 20 ran load on a copy of an old fetch, although tree 17 had fetched again. Its repair takes the fetch of tree 17. The
// new tree then no longer shows which steps had read the old one, so all of those run now. The inputs of fetch must be the latest too,
// or it would seem to have been built on old ones.
func (p *planner) provide(i int, why Why) {
	s := &p.Steps[i]
	if s.Latest == 0 || s.Skip {
		p.repeat(i, why)
		return
	}
	if p.decisions[i].TakesLatest {
		return
	}
	p.decisions[i].TakesLatest = true
	for n := range p.Steps {
		other := &p.Steps[n]
		if other.reads(s) && (other.Outdated || !other.IsDone()) {
			p.decisions[n].Restarts = true
			p.repeat(n, WhyAfter)
		} else if s.reads(other) && other.Superseded {
			p.provide(n, why)
		}
	}
}

func (s *Step) reads(input *Step) bool {
	return slices.Contains(s.After, input.Name) || slices.Contains(s.Conditions, input.Name)
}

// whyInputRuns returns why a step that runs cannot use one of its inputs as it is, or "" if it can.
func (p *planner) whyInputRuns(s, input *Step) Why {
	switch o := p.outcomeOf(input); {
	case o == forgone && s.Unstarted:
		return WhyUnfinished
	case s.Skip:
	case input.lacksResult(), input.Presence == Added:
		return WhyInput
	case o == abandoned && p.Rebuilt && slices.Contains(s.Conditions, input.Name):
		return WhyInput
	}
	return ""
}

// keepDismissed leaves those steps dismissed that neither the parent nor a sibling needs. The caller refuses to run any other.
func (p *planner) keepDismissed() {
	hasDoneWithout := p.Completed && p.Extent < AllButByHand
	if p.RequiresChildren && !hasDoneWithout {
		return
	}
	needsIt := func(i int) bool { return p.decisions[i].Why != "" && p.Steps[i].End != endstate.Dismissed }
	for i, s := range p.Steps {
		isWanted := s.Essential || s.Start != ""
		if s.End == endstate.Dismissed && !isWanted && !slices.ContainsFunc(p.dependents[s.Name], needsIt) {
			p.decisions[i] = Decision{}
		}
	}
}

// keepByHand reuses the results that operators gave, although the whole parent runs again: a payment that was made by hand must not be
// made twice. A step whose inputs are computed again has to run, because its result would not match them.
func (p *planner) keepByHand() {
	if p.Extent != AllButByHand {
		return
	}
	kept := map[string]bool{}
	var try func(i int)
	try = func(i int) {
		s := &p.Steps[i]
		isCandidate := s.End == endstate.CompletedByOperator && !s.HasChildren && s.Start == ""
		if !isCandidate || p.decisions[i].Why == "" || slices.ContainsFunc(s.After, func(name string) bool { return !kept[name] }) {
			return
		}
		p.decisions[i] = Decision{}
		kept[s.Name] = true
		for _, next := range p.dependents[s.Name] {
			try(next)
		}
	}
	for i := range p.Steps {
		try(i)
	}
}

func (p *planner) findGaps() {
	skipped := map[string]bool{}
	unapproved := map[int]string{}
	var withhold func(name, signal string)
	withhold = func(name, signal string) {
		for _, next := range p.dependents[name] {
			if unapproved[next] == "" {
				unapproved[next] = signal
				withhold(p.Steps[next].Name, signal)
			}
		}
	}
	for i, s := range p.Steps {
		stays := p.decisions[i].Why == ""
		if p.decisions[i].Skipped || (stays && s.WasSkipped()) {
			skipped[s.Name] = true
		}
		neverRan := s.WasSkipped() || s.Presence == Added
		if neverRan && stays && s.NeedsSignal {
			withhold(s.Name, s.Name)
		}
	}
	isSkipped := func(name string) bool { return skipped[name] }
	for i, s := range p.Steps {
		if p.decisions[i].Runs() {
			p.decisions[i].Lacks = Gaps{slices.ContainsFunc(s.After, isSkipped), skipstep.LacksCondition(s.Conditions, isSkipped), unapproved[i]}
		}
	}
}
