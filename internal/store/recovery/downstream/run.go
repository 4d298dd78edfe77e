package downstream

import (
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/tree"
)

// record is what the record has of a period and its current tree.
type record struct {
	value           string
	tick, startedAt time.Time
	root            tree.ID
	state           period.State
	trees           int      // that the period has had
	marked          []string // the steps that other operations have yet to repeat
	markedBy        int64    // the latest of those

	givenUp, partial, undone, undoFailed bool
	outOfBounds                          bool // of the schedule's start and end
	maybeSame                            bool // the tree only may be the period's work, as an upload
}

// rootJob is the root of a run, while it is stored.
type rootJob struct {
	kind                      string // "": it has expired
	round                     int32
	hasUndo, requiresChildren bool
}

// run is the current run of a period.
type run struct {
	key
	record
	definition *definition
	rootJob    rootJob
	steps      []*step
	byName     map[string][]*step  // steps without keys may share a name
	decisions  []standing.Decision // the dismissals and completions by hand in all its trees

	hasUsers       bool // they have been read
	hidden         bool // the caller must not learn of it
	special        bool // it has jobs about which only a dry run can decide
	gainsStep      bool // the operator has selected a step that the definition has gained since
	fromDefinition bool // the new tree is not a copy of the old one

	isSource  bool
	isNamed   bool         // it is a source that the operator has named alone
	asked     gate.Request // set once the search has reached it
	scope     scope
	from      tree.ID
	earlier   []tree.ID
	skip      []string
	upstreams []string
	repeat    []string     // the steps that the option Repeat names
	repeats   bool         // it gets a new tree
	refused   bool         // it is left out
	dryRun    rerun.Result // zero if it needs none
}

// step is a step of a run, or of the definition from which the run is rebuilt.
type step struct {
	rerun.PlannedStep
	run        *run
	state      period.State
	startedAt  *time.Time // of its work, also if that was reused
	dependents []*step

	reused    bool // it is the copy of a step of an earlier tree
	wasOnce   bool // it was once-only when its run started
	lacksNeed bool // the definition has given it a further one
	waived    bool
}

// end translates the recorded state for the planner.
func (s *step) end() endstate.State {
	switch s.state {
	case period.Completed:
		if s.ByOperator {
			return endstate.CompletedByOperator
		}
		return endstate.Completed
	case period.Skipped, period.Dead, period.Dismissed, period.Cancelled:
		return endstate.State(s.state)
	case period.Pending, period.Running, period.Stalled:
		return endstate.Live
	default:
		return endstate.Purged
	}
}

// hasStarted is false for a step that will wait for the new run of what it needs.
func (s *step) hasStarted() bool {
	isWaiting := s.End == endstate.Live && s.Unstarted
	return s.Presence != rerun.Added && (!isWaiting || s.Outdated)
}

func (s *step) isRecorded() bool { return s.Presence != rerun.Added }

func (s *step) isSkipped() bool { return slices.Contains(s.run.skip, s.Name) }

func (s *step) hasDecision() bool {
	return slices.ContainsFunc(s.run.decisions, func(d standing.Decision) bool { return d.Covers(s.Name, s.state) })
}

func (s *step) isRemoved() bool { return s.Name != "" && !s.run.definition.has(s.Name) }

func (r *run) name() string {
	if !r.hasPeriod() {
		return strings.TrimSpace(r.value + " (tree " + r.root.String() + ", with other params)")
	}
	if r.Kind == period.ByTick {
		return r.Start.In(r.definition.zone).Format(time.RFC3339Nano)
	}
	return r.value
}

func (r *run) hasExpired() bool {
	return r.rootJob.kind == "" || slices.ContainsFunc(r.steps, func(s *step) bool { return s.Presence == rerun.Expired })
}

// takesNewNeeds reports whether the run is rebuilt so that its steps wait for their present needs. An unfinished run is not, because
// its steps would lose their progress.
func (r *run) takesNewNeeds() bool {
	isFinished := r.state == period.Completed && !r.partial
	return r.hasPeriod() && isFinished && slices.ContainsFunc(r.steps, func(s *step) bool { return s.lacksNeed })
}

// arrange decides whether the old tree can be copied, and links the steps as the new tree will.
func (r *run) arrange() {
	r.fromDefinition = r.scope == newRun || r.hasExpired() || r.takesNewNeeds() || r.gainsStep
	r.byName = map[string][]*step{}
	for _, s := range r.steps {
		r.byName[s.Name] = append(r.byName[s.Name], s)
		s.dependents = nil
		if r.fromDefinition {
			s.After = nil
			s.Conditions = nil
		}
	}
	add := func(name string, presence rerun.Presence, state period.State) {
		s := &step{state: state}
		s.Step = rerun.Step{Name: name, Presence: presence}
		r.steps = append(r.steps, s)
		r.byName[name] = []*step{s}
	}
	if r.fromDefinition {
		for _, spec := range r.definition.steps {
			if r.byName[nameOf(spec)] == nil {
				add(nameOf(spec), rerun.Added, "")
			}
			s := r.byName[nameOf(spec)][0]
			s.After = append(s.After, spec.After()...)
			s.Conditions = skipstep.Conditions(spec.Meta)
			s.NeedsSignal = spec.Kind == tree.SignalKind
			s.Optional = spec.Meta[reserved.Optional] == "true"
		}
	}
	isSingleJob := len(r.steps) == 0 || (r.fromDefinition && len(r.definition.steps) == 0)
	if isSingleJob && r.byName[""] == nil {
		add("", rerun.Stored, r.state)
	}
	for _, s := range r.steps {
		s.run = r
		s.End = s.end()
		for _, before := range r.named(s.After...) {
			before.dependents = append(before.dependents, s)
		}
	}
}

func (r *run) named(names ...string) (steps []*step) {
	for _, name := range names {
		steps = append(steps, r.byName[name]...)
	}
	return steps
}

func (r *run) reset() {
	r.repeats = false
	r.upstreams = nil
	for _, s := range r.steps {
		s.Decision = rerun.Decision{}
		s.Start = ""
	}
}

// staysDismissed reports whether no repair starts from the step, because it did no work that could be out of date.
func (s *step) staysDismissed() bool {
	return s.state == period.Dismissed && !s.isSkipped() && !s.run.fromDefinition
}

// start asks for the step to run, and reports whether that is new.
func (s *step) start(why rerun.Why) bool {
	if s.staysDismissed() || s.Start != "" {
		return false
	}
	s.Start = why
	s.Continues = s.run.scope == restOfRun && !s.IsDone() && !s.Outdated
	return true
}

func (r *run) extent() rerun.Extent {
	switch {
	case r.scope != wholeTree && r.scope != newRun:
		return rerun.IfAffected
	case r.rootJob.hasUndo:
		return rerun.All
	}
	return rerun.AllButByHand
}

// keepsProgress reports whether a step that runs may go on from where it was, as with the rows that it has completed.
func (r *run) keepsProgress() bool { return r.from != 0 || r.scope == restOfRun }

// replacesTree reports whether the new tree takes the place of the current one. The run of a backfill is other work than an upload, so
// it leaves that tree as it is. Otherwise a failed upload would never be retried.
func (r *run) replacesTree() bool { return r.scope != newRun || !r.maybeSame }

// decide calls the planner with the starts that the run has so far, and returns the further steps that run.
func (r *run) decide() (added []*step) {
	parent := rerun.Parent{
		Extent: r.extent(), Completed: r.state == period.Completed, RequiresChildren: r.rootJob.requiresChildren,
		ReadsResults: rerun.ReadsResults(r.definition.document.Kind), Rebuilt: r.fromDefinition,
	}
	parent.Steps = pgdb.Column(r.steps, func(s *step) rerun.Step {
		s.Stays = s.isSkipped() || (s.stopsRepair() && !s.HasChildren) // a once-only step may get new rows
		facts := s.Step
		facts.Skip = s.isSkipped()
		facts.Finalized = r.rootJob.round > 1
		if r.fromDefinition && s.isRemoved() {
			facts.Presence = rerun.Removed
		}
		if parent.Extent != rerun.IfAffected { // the operator has named the run, and not this step
			facts.Start = ""
		}
		if r.keepsProgress() { // such a step would mix two results of its input
			facts.Latest = 0
		}
		return facts
	})
	var decisions []rerun.Decision
	decisions, r.repeats = rerun.Plan(parent)
	for i, s := range r.steps {
		if decisions[i].Runs() && !s.Runs() {
			added = append(added, s)
		}
		s.Decision = decisions[i]
	}
	return added
}

// names lists the steps that meet a condition.
func (r *run) names(match func(*step) bool) (names []string) {
	for _, s := range r.steps {
		if match(s) && !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}

func (r *run) repeated() []string {
	return r.names(func(s *step) bool { return s.Runs() && slices.Contains(r.repeat, s.Name) })
}

func (r *run) skipped() []string {
	return r.names(func(s *step) bool { return s.Skipped && (!r.fromDefinition || !s.isRemoved()) })
}

// intent states the planner's decisions for the gate.
func (r *run) intent() gate.Intent {
	intent := gate.Intent{Path: gate.Downstream, Asked: r.asked, Tree: r.root, Schedule: r.schedule, Period: r.period(), FromDefinition: r.fromDefinition}
	intent.Replaces = r.replacesTree()
	intent.Repeat = r.repeat
	intent.Repeats = r.dryRun.Intent.Repeats
	intent.InnerInputs = r.dryRun.Intent.InnerInputs
	for _, s := range r.steps {
		action := gate.Reuse
		switch {
		case s.Runs():
			action = gate.Run
		case s.Skipped:
			action = gate.Skip
		case s.TakesLatest:
			action = gate.ReuseLatest
		case s.Presence == rerun.Added: // the new tree lacks it, just as a copy would
			intent.FromDefinition = false
			continue
		case slices.ContainsFunc(r.byName[s.Name], (*step).Runs): // the gate knows steps by their names
			continue
		}
		resumes := slices.ContainsFunc(r.dryRun.Intent.Steps, func(planned gate.Step) bool { return planned.Resumes && planned.Name == s.Name })
		intent.Steps = append(intent.Steps, gate.Step{Name: s.Name, Action: action, Inputs: s.After, Resumes: resumes})
	}
	return intent
}
