//go:build unix

package ledger

import (
	"cmp"
	"maps"
	"slices"
)

// permit lets a step start once. Ticks and plans give them.
type permit struct {
	at       moment
	needless bool // the advice asked for it while the step's output was fresh
	inputs   *inputsThen
}

func (s *scenario) allow(r run) {
	for _, u := range s.unitsOf(r) {
		s.allowStep(u)
	}
}

func (s *scenario) allowStep(u unit) {
	r := s.record(u)
	isCurrent := r.output != nil && s.isFresh(u) && !s.isPossiblyStale(u)
	r.permits = append(r.permits, &permit{at: s.next(), needless: s.following && !s.choosing && isCurrent, inputs: s.noteInputs(u)})
}

// promise notes that a plan has named a step, which therefore may run and must run.
func (s *scenario) promise(u unit) {
	if st := s.step(u.kind()); st != nil {
		s.allowStep(u)
		if !st.dropped {
			s.record(u).promisedAt = s.clock
		}
	}
}

// withdrawPromises follows the cancellation of a pipeline's backfill or, without a name, of a bulk operation.
func (s *scenario) withdrawPromises(pipeline string) {
	for u, r := range s.records {
		if pipeline == "" || u.pipeline == pipeline {
			r.promisedAt = 0
		}
	}
}

// skip notes that a plan leaves a step out. The tree that the plan replaces must not start it either.
func (s *scenario) skip(u unit, replaced int64) {
	s.record(u).skippedAt = s.next()
	if j := s.stepIn(replaced, u.step); j != nil && j.startedAt == 0 {
		j.withdrawn = true
	}
}

// admit checks that something has asked for a program. Its job is the step, or one of the step's rows.
func (s *scenario) admit(j, owner *job, attempt int) {
	retry := j.retry
	j.retry = nil
	r := s.record(j.unit)
	switch {
	case owner.withdrawn:
		s.fail(skipsHold, "%v starts in tree %d, although a plan has replaced that tree and skipped the step", j.unit, j.Root)
	case retry != nil:
		owner.permit = &permit{at: cmp.Or(owner.permit, retry).at} // it goes on with the work that was asked for then
	case attempt > 1 && s.step(j.unit.kind()).twice, s.isResumedAfterShutdown(j):
	case j.started:
		s.fail(runsOnlyIfNamed, "job %d (%v) starts again without a retry", j.ID, j.unit)
	case owner.permit != nil: // another row, or the finalizer
	case owner.retry != nil:
		owner.permit = owner.retry
	case len(r.permits) == 0:
		s.fail(runsOnlyIfNamed, "%v starts in tree %d", j.unit, j.Root)
	default:
		owner.permit = r.permits[0]
		r.permits = r.permits[1:]
		if owner.permit.needless && s.hasSameInputs(j.unit) {
			s.fail(repeatsNothingFresh, "%v was fresh, and runs again in tree %d", r.output, j.Root)
		}
	}
	j.started = true
}

func (s *scenario) hasSameInputs(u unit) bool {
	output := s.record(u).output
	return output != nil && !slices.ContainsFunc(s.inputs(u), func(input unit) bool { return s.hasMissed(output, input) })
}

// expirePermits drops the unused permits once nothing is left that could use them. Otherwise a run that was cancelled long ago would
// cover for a later one that nobody asked for.
func (s *scenario) expirePermits() {
	for _, j := range s.jobsWhere((*job).isDead) {
		s.runRecord(j.unit.run).failedAt = s.clock
		j.retry = nil
		if j.isUndecided() { // a new question needs a new answer
			j.decidedAt = 0
		}
		if j.isRow() && j.isUndecided() {
			s.record(j.unit).askedAt = s.clock
		}
	}
	if s.anyJob((*job).isLive) || slices.Contains(slices.Collect(maps.Values(s.paused)), true) {
		return
	}
	for _, r := range s.records {
		r.permits = nil
	}
}
