//go:build unix

package ledger

import (
	"encoding/json"
	"slices"
)

// deed is the work of a step or a row, as the outside world has seen it: a payment that the bank has made. A program does it when it
// completes. An interrupted one may have done it too, without leaving an output.
type deed struct {
	job     *job
	at      moment
	guarded bool // the job was asked for while its step was once-only
}

// isGuarded reports whether a job was made or retried since its file began to say "once".
func (s *scenario) isGuarded(j *job) bool {
	st := s.step(j.unit.kind())
	if st.chain && !j.isRow() { // only the step of its rows is once-only
		return false
	}
	return st.onceAt > 0 && max(s.stepOf(j).seenAt, j.retriedAt) > st.onceAt
}

// deedsLike returns the deeds that are the same work as a job's, and that were not undone.
func (s *scenario) deedsLike(j *job) []deed {
	deeds := slices.Concat(s.record(j.unit).deeds, s.deedsUnderOtherName(j))
	return filter(deeds, func(d deed) bool { return d.job.content() == j.content() })
}

// deedsUnderOtherName returns those of a renamed once-only step. In a tree that has both names, they are two steps.
func (s *scenario) deedsUnderOtherName(j *job) []deed {
	other := s.step(j.unit.kind()).otherName
	if other == "" || s.stepIn(j.Root, other) != nil {
		return nil
	}
	return filter(s.record(unit{j.unit.run, other}).deeds, func(d deed) bool { return d.guarded && s.stepIn(d.job.Root, j.unit.step) == nil })
}

// perform enters the deed of a program in the ledger, and checks property 4. A job that is not guarded may start at any time, so its deed
// counts against a program only if it came before that program's start. A decision covers only the deeds before it.
func (s *scenario) perform(j *job, e *execution) {
	r := s.record(j.unit)
	earlier := filter(s.deedsLike(j), func(d deed) bool { return (d.guarded || d.at < e.version) && d.at > j.decidedAt })
	switch {
	case len(earlier) == 0, !s.isGuarded(j):
	case r.repeatsUsed[j.content()] < r.repeats:
		r.repeatsUsed[j.content()]++
	default:
		s.fail(happensOnce, "job %d does %v, which job %d has done", j.ID, e, earlier[len(earlier)-1].job.ID)
	}
	r.deeds = append(r.deeds, deed{j, s.next(), s.isGuarded(j)})
}

// interrupt ends a program without an answer.
func (s *scenario) interrupt(j *job) {
	e := s.programs[j.ID].execution
	delete(s.programs, j.ID)
	if e != nil && s.isGuarded(j) {
		s.mayHavePerformed(j, e)
	}
}

// mayHavePerformed decides about a guarded program whose end is unclear. The first has done its work, the second has not, and so on.
func (s *scenario) mayHavePerformed(j *job, e *execution) {
	if s.unclearEnds++; s.unclearEnds%2 == 1 {
		s.logf(eventIndent+"%v has happened all the same", e)
		s.perform(j, e)
	}
}

// noteOverrides records what the operator has allowed to happen again: one more time for each step that a plan repeats, and whatever
// the undecided dead letters do that a retry names, or that it matches with --allow undecided.
func (s *scenario) noteOverrides(c commandLine, since moment) {
	decides := c.name() == "dlq retry" && (c.subject() != "" || c.has(allowUndecided))
	if decides && !s.following { // the advice must not talk an operator into a second payment
		for _, j := range filter(s.selectedBy(c), (*job).isUndecided) {
			j.decidedAt = s.next()
		}
	}
	named := c.values("--repeat")
	for u, r := range s.records {
		if r.wasAllowedAfter(since) && (slices.Contains(named, u.step) || slices.Contains(named, u.kind())) {
			r.repeats++
		}
	}
}

// noteOnceFindings takes back the promises for the steps of which a plan says that they will not run.
func (s *scenario) noteOnceFindings(out reply, since moment) {
	type stepRef struct{ Schedule, Period, Step string }
	var plan struct {
		Findings []struct {
			Code  string
			Count int
			Steps []stepRef
		}
	}
	_ = json.Unmarshal([]byte(out.stdout), &plan) // not every output is a plan
	var named []stepRef
	var hasMore bool // a long plan only counts the rest of its findings
	for _, f := range plan.Findings {
		if f.Code == "once_only" || f.Code == "undecided" {
			named = append(named, f.Steps...)
			hasMore = hasMore || (f.Count > 0 && f.Steps == nil)
		}
	}
	for u, r := range s.records {
		isNamed := slices.ContainsFunc(named, func(ref stepRef) bool {
			return ref.Schedule+":"+ref.Step == u.kind() && dateOf(ref.Period) == dateOf(u.period)
		})
		isCounted := hasMore && s.step(u.kind()).lastOnceAt > 0
		if (isNamed || isCounted) && r.promisedAt > since {
			r.promisedAt = 0
		}
	}
}
