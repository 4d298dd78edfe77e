//go:build unix

package ledger

import (
	"encoding/json"
	"slices"
	"strings"
)

// allows reports whether a command overrides the stops with a code.
func (c commandLine) allows(code string) bool {
	return slices.Contains(strings.Split(strings.Join(c.values("--allow"), ","), ","), code)
}

// stops returns the codes of the findings that have stopped some of a command's work.
func (r reply) stops() (codes []string) {
	var plan struct {
		Findings []struct {
			Code  string
			Stops bool
		}
	}
	_ = json.Unmarshal([]byte(r.stdout), &plan) // not every output is a plan
	for _, f := range plan.Findings {
		if f.Stops && !slices.Contains(codes, f.Code) {
			codes = append(codes, f.Code)
		}
	}
	return codes
}

// stopsOf is the same for a command that has just run, whose output may be a bulk operation instead of its plan.
func (s *scenario) stopsOf(c commandLine) []string {
	if s.lastReply.code == 0 {
		return nil
	}
	if codes := s.lastReply.stops(); len(codes) > 0 || !c.runsWork() {
		return codes
	}
	return s.call(c.with("--json", "--dry-run")...).stops()
}

func (c commandLine) runsWork() bool {
	return slices.Contains([]string{"dlq retry", "tree rerun", "schedule backfill", "schedule trigger"}, c.name()) && !c.has("--cancel")
}

func allowFlag(codes []string) string { return "--allow=" + strings.Join(codes, ",") }

// insist runs a command as the careful operator, who has read its stops and allows them.
func (s *scenario) insist(c commandLine) reply {
	r := s.operate(c)
	if codes := s.stopsOf(c); len(codes) > 0 {
		return s.operate(c.with(allowFlag(codes)))
	}
	return r
}

// inputsThen is what the inputs of a step were when an action asked for it.
type inputsThen struct {
	action   commandLine
	at       moment
	outputs  map[unit]*execution
	outdated map[unit]bool
}

// noteInputs returns the inputs of a step that the current command asks for, or nil if that may run it on outdated ones. So may a tick, and a run
// with other params, which only may be the same work as another.
func (s *scenario) noteInputs(u unit) *inputsThen {
	if s.acting == nil || s.acting.allows("outdated_input") || s.step(u.kind()) == nil || u.mode != usualMode {
		return nil
	}
	then := &inputsThen{s.acting, s.clock, map[unit]*execution{}, map[unit]bool{}}
	for _, input := range s.inputs(u) {
		then.outputs[input] = s.record(input).output
		then.outdated[input] = len(s.stale(input)) > 0
	}
	return then
}

// noteRetriedInputs does that for the dead steps of a tree that is retried, and for those that wait for them.
func (s *scenario) noteRetriedInputs(root int64) {
	var waitsForRetry func(*job) bool
	waitsForRetry = func(j *job) bool {
		if j == nil || !j.isUnfinished() {
			return false
		}
		isRetried := s.anyJob(func(other *job) bool { return other.unit == j.unit && other.Root == root && other.isRestored })
		return isRetried || slices.ContainsFunc(s.step(j.unit.kind()).dependencies(), func(name string) bool { return waitsForRetry(s.stepIn(root, name)) })
	}
	for _, j := range s.jobsWhere(func(j *job) bool { return j.Root == root && j.isStep() && waitsForRetry(j) }) {
		j.inputs = s.noteInputs(j.unit)
	}
}

// checkInputs checks the first half of property 7 for a program that starts.
func (s *scenario) checkInputs(e *execution, then *inputsThen) {
	if then == nil {
		return
	}
	for _, input := range sortedUnits(e.reads) {
		read, latest := e.reads[input], then.outputs[input]
		switch {
		case read == nil, latest == nil, s.mayBeOutdatedInput(input, then.at):
		case read == latest && then.outdated[input] && len(s.stale(input)) > 0: // and nobody has accepted that since
			s.fail(inputsAreCurrent, "%v runs %v, although %s", then.action, e, s.stale(input)[0].why)
		case read.completedAt < latest.completedAt:
			s.fail(inputsAreCurrent, "%v runs %v on %v, although that was already v%d", then.action, e, read, latest.version)
		}
	}
}

// checkRunsUnderWay checks the second half. A run with a dead letter does not go on by itself, and a held one waits for its turn.
func (s *scenario) checkRunsUnderWay() {
	if s.mayOverlap {
		return
	}
	underWay := map[run]*job{}
	for _, root := range s.jobsWhere(func(j *job) bool { return j.isTree() && j.isLive() && !j.Held }) {
		if s.anyJob(func(j *job) bool { return j.Root == root.ID && j.isDead() }) {
			continue
		}
		if first := underWay[root.unit.run]; first != nil {
			s.fail(oneRunAtATime, "trees %d and %d both do %v", first.ID, root.ID, root.unit)
		}
		underWay[root.unit.run] = root
	}
}
