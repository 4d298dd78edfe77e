package downstream

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/tree"
)

// A payment that has happened stays as it is, whatever its inputs have become. So a repair does not spread through it: a receipt that
// only follows from the payment would be sent again for nothing. The payment stays outdated until somebody accepts that.
//
// But another pipeline may need a once-only mail merely as the sign that a load is complete, and read the load's data. Only a person can
// tell that from the receipt. So the plan names the steps that it leaves, and a rerun from the once-only step itself repeats them.

// stopsRepair reports whether the steps that only follow from a once-only step are left as they are.
func (s *step) stopsRepair() bool {
	isNamed := s.run.scope == someSteps && s.Start == rerun.WhySelected
	return s.staysOnce() && !isNamed
}

// warnOfStops names the runs that stay outdated, because the repair reaches them only through a once-only step.
func (p *planner) warnOfStops(ctx context.Context) error {
	stops := slices.Clone(p.passedOnce)
	for _, r := range p.reached {
		stops = append(stops, pgdb.Without(r.steps, func(s *step) bool { return !s.Runs() || !s.stopsRepair() })...)
	}
	return p.eachUser(ctx, stops, func(needed, s *step, u user) {
		if u.released && s.hasStarted() && !s.Runs() {
			p.warn(s.run, "steps that need the once-only step "+needed.run.schedule+":"+needed.Name+
				" stay outdated; if they also read other work of its run, rerun from that step with the option downstream afterwards, and allow outdated_input")
		}
	})
}

// staysOnce reports whether a step is once-only, has completed, and is not to be repeated.
func (s *step) staysOnce() bool {
	foundItDone := s.state == period.Skipped && s.Output != rerun.NoOutput // no other skipped step has a result
	hasHappened := (s.state == period.Completed || foundItDone) && !s.run.undone
	return s.isOnce() && hasHappened && !slices.Contains(s.run.repeat, s.Name)
}

// isOnce reports whether the step is once-only in its run, or in the current definition.
func (s *step) isOnce() bool {
	if s.wasOnce || s.run.definition == nil {
		return s.wasOnce
	}
	return slices.ContainsFunc(s.run.definition.steps, func(d *tree.Spec) bool { return d.Once && nameOf(d) == s.Name })
}

// repeatedIn returns the steps of a run that the option Repeat names.
func (p *planner) repeatedIn(r *run) []string {
	return r.names(func(s *step) bool {
		return slices.ContainsFunc(p.request.Repeat, func(item string) bool { return p.skips(item, r.schedule, s.Name) })
	})
}

// checkRepeats refuses an item that names no step of the plan, because the step that was meant would not run.
func (p *planner) checkRepeats() error {
	for _, item := range p.request.Repeat {
		isPlanned := slices.ContainsFunc(p.reached, func(r *run) bool {
			return slices.ContainsFunc(r.steps, func(s *step) bool { return s.Runs() && p.skips(item, r.schedule, s.Name) })
		})
		if !isPlanned && len(p.reached) > 0 {
			return fmt.Errorf("%w: cannot repeat %q: the plan has no such step; name it as PIPELINE:STEP", jobsql.ErrBadFilter, item)
		}
	}
	return nil
}

// onceFindings names the once-only steps at which the repair stops.
func (p *planner) onceFindings() []tree.Finding {
	return pgdb.Column(pgdb.Without(p.passedOnce, (*step).Runs), func(s *step) tree.Finding {
		ref := s.ref()
		text := fmt.Sprintf("%v is once-only, and will not be repeated, nor what only follows from it; the option repeat overrides that", ref)
		return tree.Finding{Code: tree.FindingOnceOnly, Steps: []tree.StepRef{ref}, Text: text}
	})
}

func (s *step) ref() tree.StepRef {
	return tree.StepRef{Schedule: s.run.schedule, Period: s.run.name(), Step: s.Name, Job: s.Job, Tree: s.run.root}
}

// staysOutdated lists the once-only steps that the search has reached from another run, or that follow a repeated step of their own.
func (p *planner) staysOutdated() []tree.StepRef {
	left := slices.Clone(p.passedOnce)
	changes := func(s *step) bool { return s.Runs() && !s.staysOnce() }
	for _, r := range p.reached {
		for _, s := range r.steps {
			if r.repeats && s.staysOnce() && slices.ContainsFunc(r.named(s.After...), changes) {
				left = append(left, s)
			}
		}
	}
	refs := pgdb.Column(left, (*step).ref)
	slices.SortFunc(refs, func(a, b tree.StepRef) int { return cmp.Compare(a.Job, b.Job) })
	return slices.Compact(refs)
}
