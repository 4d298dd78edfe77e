package downstream

import (
	"cmp"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/skipstep"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/util/shell"
)

// needsDryRun is false if the record alone shows that the run can be repeated.
func (r *run) needsDryRun() bool {
	if r.rootJob.kind == "" || r.scope == restOfRun {
		return false
	}
	hasOwnRules := func(s *step) bool { return s.WasSkipped() || s.Skipped }
	repeatsRows := func(s *step) bool { return s.Runs() && s.HasChildren }
	switch {
	case r.special, r.from != 0:
	case r.state != period.Completed, r.partial:
	case len(r.decisions) > 0:
	default:
		return slices.ContainsFunc(r.steps, hasOwnRules) || slices.ContainsFunc(r.steps, repeatsRows)
	}
	return true
}

// check returns the refusal that follows from the record, or nil.
func (r *run) check(o rerun.Options) error {
	if err := r.checkOwnParams(); err != nil {
		return err
	}
	switch {
	case r.definition.removed:
		return rerun.Refuse(deadletter.RefusedNotRepeatable, "no program declares its schedule any longer")
	case r.givenUp && !r.isSource:
		return rerun.Refuse(deadletter.RefusedGivenUp, "its period was given up; to run it after all: %s", r.runAfterAll())
	case r.state == period.Cancelled && !r.isSource:
		return rerun.Refuse(deadletter.RefusedNotRepeatable, "its run was cancelled; to finish it after all: %s", r.backfill("--downstream"+r.skipDismissed()))
	case r.rootJob.kind == "" && (r.state == period.Running || r.state == period.Stalled):
		return rerun.Refuse(deadletter.RefusedNotEnded, "its run is in progress on another node")
	case r.undoFailed && !o.AllowUndone:
		return rerun.Refuse(deadletter.RefusedUndoFailed, "its undo job did not complete; check what is left, and rerun it with the option allow-undone")
	case r.reusesUndoneWork() && !r.isDecided():
		return rerun.Refuse(deadletter.RefusedUndone, "its work was undone, so no result can be reused; to run all of it again: %s", r.backfill("--downstream"))
	case r.reusesUndoneWork(), r.scope == newRun && r.isDecided():
		return rerun.Refuse(deadletter.RefusedDismissed, "an operator has dismissed or completed one of its jobs")
	}
	return r.checkSteps(o)
}

func (r *run) reusesUndoneWork() bool {
	isUndone := r.undone && !r.undoFailed
	return isUndone && r.scope == someSteps && r.hasPeriod()
}

// isDecided reports whether an operator has dismissed or completed a job of the current tree.
func (r *run) isDecided() bool {
	return slices.ContainsFunc(r.decisions, func(d standing.Decision) bool { return d.Tree == r.root })
}

func (r *run) backfill(flags string) string {
	return "coppice schedule backfill " + shell.Quote(r.schedule) + " --period " + shell.Quote(r.name()) + " " + flags
}

// isBeyondBackfill reports whether a backfill would not start the period over, even with the option rerun. No advice may suggest one
// then: it would do nothing, and give the same advice again.
func (r *run) isBeyondBackfill() bool {
	isRespected := func(s *step) bool { return s.WasSkipped() && s.hasDecision() }
	isWithheld := r.isDecided() || slices.ContainsFunc(r.steps, isRespected)
	return isWithheld || r.undoFailed || r.outOfBounds
}

// runAfterAll returns the command for a period that was given up.
func (r *run) runAfterAll() string {
	if r.isBeyondBackfill() {
		return "coppice tree rerun " + r.root.String() + " --downstream" + r.skipDismissed()
	}
	return r.backfill("--rerun --downstream")
}

func (r *run) runCurrentSteps() string {
	if r.isBeyondBackfill() {
		return "trigger the period, which runs all current steps"
	}
	return "run the current steps: " + r.backfill("--rerun --downstream")
}

// skipDismissed returns the flags with which a command goes on without the unfinished steps that have dismissed work.
func (r *run) skipDismissed() string {
	names := r.names(func(s *step) bool {
		isAbout := func(d standing.Decision) bool {
			return d.Kind == standing.Dismissal && d.Step != "" && d.Step == s.Name
		}
		isUndone := s.WasSkipped() || s.state == period.Cancelled
		return s.state == period.Dismissed || (isUndone && slices.ContainsFunc(r.decisions, isAbout))
	})
	return strings.Join(pgdb.Column(names, func(name string) string { return " --skip " + shell.Quote(name) }), "")
}

// checkOwnParams refuses a run without a period unless its tree can be copied, because the record lacks its params.
func (r *run) checkOwnParams() error {
	hasChanged := func(s *step) bool { return s.Runs() && (s.lacksNeed || s.isRemoved()) }
	switch {
	case r.hasPeriod():
	case r.state == period.Cancelled && !r.isSource:
		return rerun.Refuse(deadletter.RefusedNotRepeatable, "its run was cancelled")
	case r.fromDefinition, slices.ContainsFunc(r.steps, hasChanged):
		return rerun.Refuse(deadletter.RefusedNotRepeatable,
			"its jobs have expired or its steps have changed; trigger it again with the same params, and accept its outdated steps")
	}
	return nil
}

// checkSteps is the part of check that depends on the steps that run.
func (r *run) checkSteps(o rerun.Options) error {
	for _, s := range r.steps {
		wouldNotWait := s.Why == rerun.WhyNeeds && s.lacksNeed && !r.fromDefinition
		if s.Runs() && wouldNotWait {
			return rerun.Refuse(deadletter.RefusedNotRepeatable,
				"its unfinished run is older than the needs of the step %q; %s", s.Name, r.runCurrentSteps())
		}
		if s.Runs() && s.isRemoved() {
			return rerun.Refuse(deadletter.RefusedNoSuchJob,
				"the pipeline no longer has the step %q; skip that step, or %s", s.Name, r.runCurrentSteps())
		}
	}
	if !r.fromDefinition {
		return r.checkExpiredDecisions(o)
	}
	dropped := r.names(func(s *step) bool { return s.Lacks.Condition })
	if err := cmp.Or(skipstep.Check(r.definition.document, r.skipped()), skipstep.CheckBranch(dropped)); err != nil {
		return rerun.Refuse(deadletter.RefusedNotRepeatable, "%v", err)
	}
	if i := slices.IndexFunc(r.steps, func(s *step) bool { return s.Lacks.Signal != "" }); i >= 0 {
		return rerun.Refuse(deadletter.RefusedNotRepeatable,
			"steps would run without the signal of the step %q; rerun the tree from that step", r.steps[i].Lacks.Signal)
	}
	if r.scope == newRun {
		return nil
	}
	return r.checkExpiredDecisions(o)
}

// checkExpiredDecisions refuses to overrule an operator in a run whose jobs have expired. The jobs below a step have no records, so
// any of them may be the one that was decided.
func (r *run) checkExpiredDecisions(o rerun.Options) error {
	made := pgdb.SetOf(pgdb.Column(r.decisions, func(d standing.Decision) standing.DecisionKind { return d.Kind }))
	for _, s := range r.steps {
		mayHaveBeenDropped := s.Optional && s.Presence == rerun.Added
		hasUnrecordedJobs := s.HasChildren || s.Name == ""
		unknown := hasUnrecordedJobs || s.WasSkipped() || mayHaveBeenDropped
		byHand := made[standing.CompletionByHand] && (s.ByOperator || unknown)
		switch {
		case !s.Runs(), !r.fromDefinition && s.Output != rerun.OutputLost:
		case s.state == period.Dismissed, made[standing.Dismissal] && unknown:
			return rerun.Refuse(deadletter.RefusedDismissed, "the step %q may repeat work that an operator dismissed; skip that step", s.Name)
		case byHand && !o.RepeatOnceOnly:
			return rerun.Refuse(deadletter.RefusedOnceOnly,
				"the step %q may repeat work that an operator completed; the option repeat-once-only accepts that", s.Name)
		}
	}
	return nil
}
