//go:build unix

package ledger

import (
	"cmp"
	"encoding/json"
	"fmt"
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
	since := s.step(j.unit.kind()).onceAt
	made := j.seenAt
	if j.isRow() {
		made = s.jobs[j.Parent].seenAt
	}
	return since > 0 && max(made, j.retriedAt) > since
}

// deedsLike returns the deeds that are the same work as a job's, and that were not undone.
func (s *scenario) deedsLike(j *job) []deed {
	return filter(s.record(j.unit).deeds, func(d deed) bool { return d.job.content() == j.content() })
}

// perform enters the deed of a program in the ledger, and checks property 4. A job that is not guarded may start at any time, so its deed
// counts against a program only if it came before that program's start.
func (s *scenario) perform(j *job, e *execution) {
	r := s.record(j.unit)
	earlier := filter(s.deedsLike(j), func(d deed) bool { return d.guarded || d.at < e.version })
	switch {
	case len(earlier) == 0, !s.isGuarded(j), j.overridden:
	case r.repeatsUsed[j.content()] < r.repeats:
		r.repeatsUsed[j.content()]++
	default:
		s.fail(happensOnce, "job %d does %v, which job %d has done", j.ID, e, earlier[len(earlier)-1].job.ID)
	}
	j.overridden = false
	r.deeds = append(r.deeds, deed{j, s.clock, s.isGuarded(j)})
}

// interrupt ends a program without an answer. Of the guarded ones, the first has done its work, the second has not, and so on.
func (s *scenario) interrupt(j *job) {
	e := s.programs[j.ID].execution
	delete(s.programs, j.ID)
	if e == nil || !s.isGuarded(j) {
		return
	}
	if s.interruptions++; s.interruptions%2 == 1 {
		s.logf(eventIndent+"%v has happened all the same", e)
		s.perform(j, e)
	}
}

// noteOverrides records what the operator has allowed to happen again: one more time for each step that a plan repeats, and whatever
// the undecided dead letter of a retry by id does.
func (s *scenario) noteOverrides(c commandLine, since moment) {
	if j := s.jobs[number(c.subject())]; c.name() == "dlq retry" && j != nil {
		j.overridden = j.isUndecided() && !s.following // the advice must not talk an operator into a second payment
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

// decide does what an operator does with the undecided dead letters: asks the bank, and then completes each or retries it by its id.
// It reports whether one was accepted. One that is refused is left to the advice.
func (s *scenario) decide() bool {
	refused := map[*job]bool{}
	decisions := 0
	for decisions < maxAdvice {
		j := cmp.Or(s.jobsWhere(func(j *job) bool { return j.isUndecided() && !refused[j] && !s.isUndoneAndReplaced(j) })...)
		if j == nil {
			return decisions > 0
		}
		c := commandLine{"dlq", "retry", fmt.Sprint(j.ID)}
		switch {
		case s.pipeline(j.Queue).undoes && !s.jobs[j.Root].isLive(): // a tree that reuses work is not undone, and stalls like any other
			c = s.decisionAfterAnUndo(j)
		case len(s.deedsLike(j)) > 0:
			c = commandLine{"dlq", "complete", fmt.Sprint(j.ID), fmt.Sprint("--result=", s.next()), "--why=it-happened"}
		}
		if !s.acceptsDecision(c) {
			refused[j] = true
		} else {
			decisions++
			clear(refused) // a step can be decided once its rows are
		}
	}
	s.fail(adviceEnds, "dead letters are still undecided after %d decisions", maxAdvice)
	return true
}

// acceptsDecision runs the command of a decision, and forces it if it is a retry that has reached the limit of retries.
func (s *scenario) acceptsDecision(c commandLine) bool {
	if s.operate(c).code == 0 {
		return true
	}
	if c.name() != "dlq retry" {
		return false
	}
	preview := s.call(c.with("--dry-run")...)
	return slices.ContainsFunc(afterTheLimit(c, preview.stdout+preview.stderr), func(forced commandLine) bool { return s.operate(forced).code == 0 })
}
