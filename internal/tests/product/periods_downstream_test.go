package product

import (
	"errors"
	"slices"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// downstreamRequest has the runs of a plan that have not started yet.
type downstreamRequest map[*ledgerPeriod]store.DownstreamRun

func (q downstreamRequest) repeats(p *ledgerPeriod, step string) bool {
	planned, ok := q[p]
	return ok && (step == rootStep || slices.ContainsFunc(planned.Steps, func(s store.DownstreamStep) bool { return s.Name == step }))
}

func (q downstreamRequest) enter(r *ledgerRun, key periodKey) {
	l := r.schedule
	r.period = l.periodAt(key)
	l.requiref(q.repeats(r.period, rootStep), "%v is not in the plan, or is repeated twice", r)
	r.period.current.named = true
	r.inherit(r.period.current, slices.DeleteFunc(slices.Clone(l.steps), func(step string) bool { return !q.repeats(r.period, step) }), "")
	delete(q, r.period)
}

// checkPlan requires that a plan repeats a completed step exactly if it has a reason to.
func (q downstreamRequest) checkPlan(r *ledgerRun, selected string) {
	l := r.schedule
	follows := false
	for _, step := range l.steps {
		isRepeated := func(n neededStep) bool { return q.repeats(n.period(), n.step) }
		due := follows || step == selected || slices.ContainsFunc(r.needed(step), isRepeated)
		isInput := slices.Contains(q[r.period].Steps, store.DownstreamStep{Name: step, Why: "input"})
		planned := q.repeats(r.period, step)
		if r.outcomes[step] == stepCompleted {
			_, mayBeOutdated := r.isOutdated(step)
			l.requiref(planned || !due, "the plan does not repeat %q of %v", step, r)
			l.requiref(!planned || due || mayBeOutdated || isInput, "the plan repeats %q of %v without a cause", step, r)
		}
		follows = planned
	}
}

func (s *season) rerunDownstream() bool {
	completed := oneOf(s, s.schedules...).runsThat(func(r *ledgerRun) bool { return r == r.period.current && r.state() == schedule.RunCompleted })
	if len(completed) == 0 {
		return false
	}
	source := recentOf(s.trial, completed)
	return len(s.repeatDownstream(store.DownstreamSpec{Tree: source.id, FromKey: oneOf(s, source.schedule.steps...), Again: true}).Runs) > 0
}

func (s *season) repeatDownstream(spec store.DownstreamSpec) store.DownstreamPlan {
	spec.Allow = allStops()
	plan, err := s.store.PlanDownstream(s.ctx(), spec)
	s.logf("rerun tree %d from %q downstream: %+v; left out: %+v; error: %v", spec.Tree, spec.FromKey, plan.Runs, plan.LeftOut, err)
	if errors.Is(err, store.ErrRerunRefused) {
		return plan
	}
	s.check(nil, err)
	q := downstreamRequest{}
	for _, planned := range plan.Runs {
		r := s.runOf(planned.Tree)
		s.requiref(r != nil && r == r.period.current && !q.repeats(r.period, rootStep), "the plan must not have %+v", planned)
		q[r.period] = planned
	}
	for _, r := range s.runs {
		isLeftOut := slices.ContainsFunc(plan.LeftOut, func(left store.DownstreamRefusal) bool { return left.Tree == r.id })
		switch {
		case r != r.period.current || isLeftOut:
		case r.id == spec.Tree:
			q.checkPlan(r, spec.FromKey)
		default:
			q.checkPlan(r, rootStep)
		}
	}
	if len(plan.Runs) == 0 {
		return plan
	}
	b, err := s.store.StartDownstream(s.ctx(), plan, operator())
	s.check(nil, err)
	b, err = s.letters.Run(s.ctx(), b.ID, nil)
	s.check(nil, err)
	s.downstream = q
	known := len(s.runs)
	s.look()
	for _, r := range s.runs[known:] {
		r.hasPeers = len(plan.Runs) > 1
	}
	s.downstream = nil
	s.requiref(len(q) == 0, "the operation has not repeated %+v: %+v", q, b)
	return plan
}

// repairOutdated runs the command that the manual gives for outdated steps. Only the runs that its plan leaves out may stay outdated.
func (s *season) repairOutdated() {
	var leftOut []tree.ID
	for _, l := range s.schedules {
		for _, r := range l.runsThat(func(r *ledgerRun) bool { return r.state() == schedule.RunCompleted }) {
			isOutdated := func(step string) bool { is, _ := r.isOutdated(step); return is && r.outcomes[step] == stepCompleted }
			sharesValue := l.periods[periodKey{r.period.key.value, 1}] != nil // the backfill could then make up another period too
			if r != r.period.current || r.period.givenUp || sharesValue || !slices.ContainsFunc(l.steps, isOutdated) {
				continue
			}
			s.step(func() bool {
				plan := s.repeatDownstream(store.DownstreamSpec{Schedule: l.def.Name, Periods: r.period.key.value})
				leftOut = mapped(plan.LeftOut, func(left store.DownstreamRefusal) tree.ID { return left.Tree })
				return true
			})
			s.finishWork()
			wasLeftOut := slices.Contains(leftOut, r.id)
			r = r.period.current
			s.requiref(wasLeftOut || !slices.ContainsFunc(l.steps, isOutdated), "%v is still outdated", r)
			s.count("outdated step repaired")
		}
	}
}
