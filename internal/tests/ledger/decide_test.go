//go:build unix

package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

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
	if s.insist(c).code == 0 {
		return true
	}
	if c.name() != "dlq retry" {
		return false
	}
	preview := s.call(c.with("--dry-run")...)
	return slices.ContainsFunc(afterTheLimit(c, preview.stdout+preview.stderr), func(forced commandLine) bool { return s.insist(forced).code == 0 })
}

// decideTogether answers the questions with two commands, as after an outage, and reports whether there were any. It leaves out those
// that must be taken in turn: a step above undecided rows, the second question about the same work, and the trees with an undo job.
func (s *scenario) decideTogether() bool {
	var asked []*job
	for _, j := range s.jobsWhere((*job).isUndecided) {
		hasRows := s.anyJob(func(row *job) bool { return row.Parent == j.ID && row.isUndecided() })
		hasTwin := slices.ContainsFunc(asked, func(other *job) bool { return other.unit == j.unit && other.content() == j.content() })
		if !hasRows && !hasTwin && !s.pipeline(j.Queue).undoes {
			asked = append(asked, j)
		}
	}
	hasHappened := func(j *job) bool { return len(s.deedsLike(j)) > 0 }
	if done := filter(asked, hasHappened); len(done) > 0 {
		s.operate(commandLine{"dlq", "complete", filterFor(done), fmt.Sprint("--result=", s.next()), "--why=it-happened"})
	}
	if open := filter(asked, func(j *job) bool { return j.isUndecided() && !hasHappened(j) }); len(open) > 0 {
		s.operate(commandLine{"dlq", "retry", filterFor(open), allowUndecided})
	}
	return len(asked) > 0
}

// filterFor returns a filter that matches just these jobs. Unlike a list of ids, it is no decision by itself.
func filterFor(jobs []*job) string {
	var ids []string
	for _, j := range jobs {
		ids = append(ids, fmt.Sprint(j.ID))
	}
	return "--where=id=[" + strings.Join(ids, ",") + "]"
}
