package downstream

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/tree"
)

// record is what the record has of a period and its current tree.
type record struct {
	value           string
	tick, startedAt time.Time
	root            tree.ID
	state           period.State
	marked          []string // the steps that other operations have yet to repeat
	markedBy        int64    // the latest of those

	givenUp, partial, undone, undoFailed, decided bool
	everDismissed, everCompletedByOperator        bool // a job of any of its runs
}

// run is the current run of a period.
type run struct {
	key
	record
	definition *definition
	rootKind   string // "": the root has expired
	steps      []*step
	byName     map[string][]*step // steps without keys may share a name
	users      map[string][]user  // by the step that they need; "": the whole run

	hidden         bool // the caller must not learn of it
	special        bool // it has jobs about which only a dry run can decide
	fromDefinition bool // the new tree is not a copy of the old one

	isSource  bool
	scope     scope
	from      tree.ID
	earlier   []tree.ID
	skip      []string
	upstreams []string
	repeats   bool // it gets a new tree
}

// step is a step of a run, or of the definition from which the run is rebuilt.
type step struct {
	run        *run
	job        tree.ID // 0: only the definition has it
	name       string
	state      period.State
	startedAt  *time.Time // of its work, also if that was reused
	after      []string
	conditions []string
	dependents []*step
	optional   bool // known only in a run that is rebuilt

	byOperator, reused, hasChildren bool
	stored, started                 bool
	lacksNeed                       bool // the definition has given it a further one
	outdated, waived                bool
	hadResult, keepsResult          bool // according to the record, and in the history
	lost                            bool // it may have had a result that is not stored

	why     Why  // "": it is reused
	isStart bool // it runs for a reason outside its run
}

func (s *step) isDone() bool { return s.state == period.Completed || s.state == period.Skipped }

func (s *step) isSkipped() bool { return slices.Contains(s.run.skip, s.name) }

func (s *step) wasSkipped() bool { return s.state == period.Skipped && s.byOperator }

func (s *step) runs() bool { return s.why != "" && !s.isSkipped() }

// lacksCondition reports whether an operator skips all the conditions of the step, now or in the run that is reused.
func (s *step) lacksCondition() bool {
	return skipstep.LacksCondition(s.conditions, func(name string) bool {
		return slices.ContainsFunc(s.run.byName[name], func(c *step) bool { return !c.runs() && (c.why != "" || c.wasSkipped()) })
	})
}

func (s *step) isRemoved() bool { return s.name != "" && !s.run.definition.has(s.name) }

// isAbandoned reports whether the step is optional and its dead letter was dismissed or deleted. Unless something repeats it, a rebuilt
// run lacks it: as a skipped step, it would meet needs.
func (s *step) isAbandoned() bool {
	if !s.optional || s.job == 0 || s.isDone() {
		return false
	}
	return s.state == period.Dismissed || (!s.stored && (s.state == period.Dead || s.run.state == period.Completed))
}

// isUnfinished reports whether any new tree of the run has to run the step.
func (s *step) isUnfinished() bool {
	if s.run.fromDefinition {
		return s.job != 0 && !s.isDone() && !s.isRemoved() && !s.isAbandoned()
	}
	return !s.isDone() && (s.run.state != period.Completed || s.state == period.Dead)
}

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
	return r.rootKind == "" || slices.ContainsFunc(r.steps, func(s *step) bool { return !s.stored && s.job != 0 })
}

// takesNewNeeds reports whether the run is rebuilt so that its steps wait for their present needs. An unfinished run is not, because
// its steps would lose their progress.
func (r *run) takesNewNeeds() bool {
	return r.hasPeriod() && r.state == period.Completed && !r.partial && slices.ContainsFunc(r.steps, func(s *step) bool { return s.lacksNeed })
}

// arrange decides whether the old tree can be copied, and links the steps as the new tree will.
func (r *run) arrange() {
	r.fromDefinition = r.scope == newRun || r.hasExpired() || r.takesNewNeeds()
	r.byName = map[string][]*step{}
	for _, s := range r.steps {
		r.byName[s.name] = append(r.byName[s.name], s)
		s.dependents = nil
		if r.fromDefinition {
			s.after = nil
			s.conditions = nil
		}
	}
	add := func(s *step) {
		r.steps = append(r.steps, s)
		r.byName[s.name] = []*step{s}
	}
	if r.fromDefinition {
		for _, spec := range r.definition.steps {
			if r.byName[nameOf(spec)] == nil {
				add(&step{name: nameOf(spec)})
			}
			s := r.byName[nameOf(spec)][0]
			s.after = append(s.after, spec.After()...)
			s.conditions = skipstep.Conditions(spec.Meta)
			s.optional = spec.Meta[reserved.Optional] == "true"
		}
	}
	if r.byName[""] == nil && (len(r.steps) == 0 || (r.fromDefinition && len(r.definition.steps) == 0)) {
		add(&step{state: r.state, started: true, stored: true})
	}
	for _, s := range r.steps {
		s.run = r
		for _, before := range r.named(s.after...) {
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
		s.why = ""
		s.isStart = false
	}
}

// start repeats a step and what follows from that within its run. It calls found for each further step that runs.
func (s *step) start(why Why, found func(*step)) {
	s.isStart = true
	s.repeat(why, found)
	if s.why == After || s.why == Input || s.why == Unfinished {
		s.why = why
	}
}

func (s *step) repeat(why Why, found func(*step)) {
	r := s.run
	staysDismissed := s.state == period.Dismissed && !s.isSkipped() && !r.fromDefinition
	if staysDismissed || (s.why != "" && (s.why != Unfinished || why == Unfinished)) {
		return
	}
	s.why = why
	for _, d := range s.dependents {
		switch {
		case why == Input && s.isSkipped(): // nothing has changed for them
		case why == Unfinished && !d.isDone():
			d.repeat(Unfinished, found)
		case why == Unfinished && s.state == period.Dead: // it is optional, and they went on without it
		default:
			d.repeat(After, found)
		}
	}
	if s.isSkipped() {
		return
	}
	found(s)
	for _, in := range r.named(slices.Concat(s.after, s.conditions)...) {
		if in.lost || in.job == 0 || (in.isAbandoned() && slices.Contains(s.conditions, in.name)) {
			in.repeat(Input, found)
		}
	}
	for _, twin := range r.byName[s.name] {
		twin.repeat(why, found)
	}
	r.addRest(found)
}

// addRest adds the steps that any new tree of the run has to run.
func (r *run) addRest(found func(*step)) {
	if r.repeats {
		return
	}
	r.repeats = true
	for _, s := range r.steps {
		switch {
		case s.isUnfinished():
			s.repeat(Unfinished, found)
		case s.lost && rerun.ReadsResults(r.definition.document.Kind) && !s.isRemoved():
			s.repeat(Input, found)
		}
	}
}

// names lists the steps that meet a condition.
func (r *run) names(match func(*step) bool) (names []string) {
	for _, s := range r.steps {
		if match(s) && !slices.Contains(names, s.name) {
			names = append(names, s.name)
		}
	}
	return names
}

func (r *run) skipped() []string {
	return r.names(func(s *step) bool { return s.why != "" && s.isSkipped() && (!r.fromDefinition || !s.isRemoved()) })
}

// needsDryRun is false if the record alone shows that the run can be repeated.
func (r *run) needsDryRun() bool {
	if r.rootKind == "" || r.scope == restOfRun {
		return false
	}
	return r.special || r.state != period.Completed || r.partial || r.everDismissed || r.everCompletedByOperator || r.from != 0 ||
		slices.ContainsFunc(r.steps, func(s *step) bool { return s.wasSkipped() || (s.why != "" && (s.hasChildren || s.isSkipped())) })
}

// check returns the refusal that follows from the record, or nil.
func (r *run) check(o Options) error {
	backfill := "coppice schedule backfill " + shell.Quote(r.schedule) + " --period " + shell.Quote(r.name())
	if err := r.checkOwnParams(); err != nil {
		return err
	}
	switch {
	case r.definition.removed:
		return rerun.Refuse(deadletter.RefusedNotRepeatable, "no program declares its schedule any longer")
	case r.givenUp && !r.isSource:
		return rerun.Refuse(deadletter.RefusedGivenUp, "its period was given up; to run it after all: %s --rerun --downstream", backfill)
	case r.state == period.Cancelled && !r.isSource:
		return rerun.Refuse(deadletter.RefusedNotRepeatable, "its run was cancelled; to finish it after all: %s --downstream%s", backfill, r.skipDismissed())
	case r.rootKind == "" && (r.state == period.Running || r.state == period.Stalled):
		return rerun.Refuse(deadletter.RefusedNotEnded, "its run is in progress on another node")
	case r.undoFailed && !o.AllowUndone:
		return rerun.Refuse(deadletter.RefusedUndoFailed, "its undo job did not complete; check what is left, and rerun it with the option allow-undone")
	case r.reusesUndoneWork() && !r.decided:
		return rerun.Refuse(deadletter.RefusedUndone, "its work was undone, so no result can be reused; to run all of it again: %s --downstream", backfill)
	case r.reusesUndoneWork(), r.scope == newRun && r.decided:
		return rerun.Refuse(deadletter.RefusedDismissed, "an operator has dismissed or completed one of its jobs")
	}
	return r.checkSteps(o, backfill)
}

func (r *run) reusesUndoneWork() bool {
	return r.undone && !r.undoFailed && r.scope == someSteps && r.hasPeriod()
}

// skipDismissed returns the flags with which a command goes on without the dismissed steps.
func (r *run) skipDismissed() string {
	names := r.names(func(s *step) bool { return s.state == period.Dismissed })
	return strings.Join(pgdb.Column(names, func(name string) string { return " --skip " + shell.Quote(name) }), "")
}

// checkOwnParams refuses a run without a period unless its tree can be copied, because the record lacks its params.
func (r *run) checkOwnParams() error {
	switch {
	case r.hasPeriod():
	case r.state == period.Cancelled && !r.isSource:
		return rerun.Refuse(deadletter.RefusedNotRepeatable, "its run was cancelled")
	case r.fromDefinition, slices.ContainsFunc(r.steps, func(s *step) bool { return s.runs() && (s.lacksNeed || s.isRemoved()) }):
		return rerun.Refuse(deadletter.RefusedNotRepeatable,
			"its jobs have expired or its steps have changed; trigger it again with the same params, and accept its outdated steps")
	}
	return nil
}

// checkSteps is the part of check that depends on the steps that run. backfill is the command that selects the period.
func (r *run) checkSteps(o Options, backfill string) error {
	for _, s := range r.steps {
		if s.why == Needs && s.runs() && s.lacksNeed && !r.fromDefinition {
			return rerun.Refuse(deadletter.RefusedNotRepeatable,
				"its unfinished run is older than the needs of the step %q; run the current steps: %s --rerun --downstream", s.name, backfill)
		}
		if s.runs() && s.isRemoved() {
			return rerun.Refuse(deadletter.RefusedNoSuchJob,
				"the pipeline no longer has the step %q; skip that step, or run the current steps: %s --rerun --downstream", s.name, backfill)
		}
	}
	if !r.fromDefinition {
		return r.checkExpiredDecisions(o)
	}
	dropped := r.names(func(s *step) bool { return s.runs() && s.lacksCondition() })
	if err := cmp.Or(skipstep.Check(r.definition.document, r.skipped()), skipstep.CheckBranch(dropped)); err != nil {
		return rerun.Refuse(deadletter.RefusedNotRepeatable, "%v", err)
	}
	if r.scope == newRun {
		return nil
	}
	return r.checkExpiredDecisions(o)
}

// checkExpiredDecisions refuses to overrule an operator in a run whose jobs have expired. The jobs below a step have no records, so
// any of them may be the one that was decided.
func (r *run) checkExpiredDecisions(o Options) error {
	for _, s := range r.steps {
		unknown := s.hasChildren || s.wasSkipped() || s.name == "" || (s.optional && s.job == 0)
		switch {
		case !s.runs(), !r.fromDefinition && !s.lost:
		case s.state == period.Dismissed, r.everDismissed && unknown:
			return rerun.Refuse(deadletter.RefusedDismissed, "the step %q may repeat work that an operator dismissed; skip that step", s.name)
		case r.everCompletedByOperator && (s.byOperator || unknown) && !o.RepeatOnceOnly:
			return rerun.Refuse(deadletter.RefusedOnceOnly,
				"the step %q may repeat work that an operator completed; the option repeat-once-only accepts that", s.name)
		}
	}
	if !r.fromDefinition {
		return nil
	}
	for _, spec := range r.definition.steps {
		s := r.byName[nameOf(spec)][0]
		if spec.Kind == tree.SignalKind && (s.wasSkipped() || s.job == 0) && s.why == "" && s.leadsToRunningStep(map[*step]bool{}) {
			return rerun.Refuse(deadletter.RefusedNotRepeatable, "steps would run without the signal of the step %q; rerun the tree from that step", s.name)
		}
	}
	return nil
}

func (s *step) leadsToRunningStep(seen map[*step]bool) bool {
	seen[s] = true
	return s.runs() || slices.ContainsFunc(s.dependents, func(d *step) bool { return !seen[d] && d.leadsToRunningStep(seen) })
}
