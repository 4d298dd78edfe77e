//go:build unix

package ledger

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

const allowUndecided = "--allow=undecided"

// selectedBy returns the dead letters that a command names, or that its filter matches. It returns none for a filter that the test
// does not evaluate, as the advice may use, and for the id of a tree that has only stalled.
func (s *scenario) selectedBy(c commandLine) []*job {
	if c[0] != "dlq" || c.has("--orphans") || c.has("--cause") {
		return nil
	}
	var listed []int64
	for _, condition := range c.values("--where") {
		if json.Unmarshal([]byte(strings.TrimPrefix(condition, "id=")), &listed) != nil {
			return nil
		}
	}
	queue, kind, root := cmp.Or(c.values("--queue")...), cmp.Or(c.values("--kind")...), number(cmp.Or(c.values("--tree")...))
	return s.jobsWhere(func(j *job) bool {
		switch {
		case !j.isDead():
			return false
		case c.subject() != "":
			return j.ID == number(c.subject())
		case listed != nil:
			return slices.Contains(listed, j.ID)
		case queue != "" || kind != "" || root != 0:
			return cmp.Or(queue, j.Queue) == j.Queue && cmp.Or(kind, j.Kind) == j.Kind && cmp.Or(root, j.Root) == j.Root
		default:
			return c.has("--all")
		}
	})
}

// checkRetry checks property 6 for a retry that has just returned. The ledger still has the jobs as they were before it.
func (s *scenario) checkRetry(c commandLine, r reply) {
	selected := s.selectedBy(c)
	stored := s.storedJobs()
	left := filter(selected, func(j *job) bool { return j.isStillDead(stored) })
	if undone := find(left, func(j *job) bool { return !s.mayStayDead(j) }); r.code == 0 && undone != nil {
		s.fail(successIsDone, "%v leaves job %d (%v) dead", c, undone.ID, undone.unit)
	}
	if c.subject() == "" { // whoever names an orphan expects it to run
		left = filter(left, func(j *job) bool { return !s.isOrphan(j) || j.isUndecided() })
	}
	var result struct{ Cancelled int }
	_ = json.Unmarshal([]byte(r.stdout), &result) // a refusal may have no output
	if r.code != 0 && len(selected) > 0 && len(left)+result.Cancelled+len(s.stopsOf(c)) == 0 {
		s.fail(doneIsSuccess, "%v exits with %d: %s", c, r.code, r.stdout)
	}
}

func (j *job) isStillDead(stored []columns) bool {
	return slices.ContainsFunc(stored, func(now columns) bool { return now.ID == j.ID && now.FailedAt.Equal(j.FailedAt) })
}

// isOrphan reports whether a job is below one that has ended.
func (s *scenario) isOrphan(j *job) bool {
	parent := s.jobs[j.Parent]
	return parent != nil && (!parent.isUnfinished() || s.isOrphan(parent))
}

// checkRerun checks property 6 for a command that asks for one tree or one period again: if it succeeds, it has named work there.
func (s *scenario) checkRerun(c commandLine, since moment) {
	var named func(run) bool
	period := cmp.Or(c.values("--period")...)
	switch j := s.jobs[number(c.subject())]; {
	case c.name() == "tree rerun" && j != nil:
		named = func(r run) bool { return r.pipeline == j.unit.pipeline && r.period == j.unit.period }
	case c.name() == "schedule backfill" && c.has("--rerun") && slices.Contains(s.pipeline(c[2]).periods, period):
		named = func(r run) bool { return r.pipeline == c[2] && r.period == period }
	default:
		return
	}
	for u, r := range s.records {
		if named(u.run) && (r.wasAllowedAfter(since) || r.skippedAt > since) {
			return
		}
	}
	s.fail(successIsDone, "%v repeats nothing of what it names", c)
}

// hasStarted reports whether a rerun or a backfill that has failed, because it leaves out some work, goes on with the rest.
func (r reply) hasStarted() bool {
	var result struct {
		Bulk  struct{ ID int64 }
		State string
		Ticks int
	}
	_ = json.Unmarshal([]byte(r.stdout), &result) // a refusal may have no output
	return result.Bulk.ID != 0 || (result.Ticks > 0 && result.State != "planned")
}

// reportsOmissions reports whether a bulk rerun or a pipeline's backfill is shown to have failed, because it has left out planned work.
func (s *scenario) reportsOmissions(pipeline string) bool {
	type operation struct{ Kind, Shortfall string }
	var bulks []operation
	s.query(&bulks, "bulk", "list")
	var shown struct {
		Schedule struct{ Backfill operation }
	}
	s.query(&shown, "schedule", "show", pipeline)
	return shown.Schedule.Backfill.Shortfall != "" || slices.ContainsFunc(bulks, func(b operation) bool { return b.Kind == "rerun" && b.Shortfall != "" })
}
