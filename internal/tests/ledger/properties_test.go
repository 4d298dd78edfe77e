//go:build unix

package ledger

import (
	"fmt"
	"slices"
	"strings"
)

// rule is a part of a property, worded as its breach. A reduced script must break the same rule as the original.
type rule string

const (
	nothingAbsent       rule = "property 1, an output is absent under a clean status"
	nothingStale        rule = "property 1, an output is older than its inputs under a clean status"
	nothingLacking      rule = "property 1, an output was made without its input under a clean status"
	otherParamsNoted    rule = "property 1, an input ran again with other params and the status says nothing"
	freshNotOutdated    rule = "property 1, fresh work is called outdated"
	runsOnlyIfNamed     rule = "property 2, a step runs that no plan named"
	skipsHold           rule = "property 2, a step runs that a plan skipped"
	namedWorkRuns       rule = "property 2, a step that a plan named does not run"
	waitsForAReason     rule = "property 2, a step is said to wait for work that is fresh"
	adviceEnds          rule = "property 3, the advice does not reach a clean status"
	repeatsNothingFresh rule = "property 3, the advice repeats fresh work"
	happensOnce         rule = "property 4, once-only work happens again"
	doubtAsks           rule = "property 5, once-only work that may have happened does not ask"
	notDoneIsBelieved   rule = "property 5, a job asks although its program has said that the work was not done"
	successIsDone       rule = "property 6, a command exits with 0 and leaves selected work undone"
	doneIsSuccess       rule = "property 6, a command fails although it has done the selected work"
	inputsAreCurrent    rule = "property 7, an action runs a step on an input that was already outdated"
	oneRunAtATime       rule = "property 7, an action adds a second unfinished run of a period"
	adviceIsNotStopped  rule = "property 3, the advice is stopped"
	scriptApplies       rule = "a saved script does not go as it is written"
	seesItsParams       rule = "a program does not see the params of its run"
	invariantsHold      rule = "an invariant is broken"
	commandsWork        rule = "a command fails"
	comesToRest         rule = "the system does not come to rest"
)

type breach struct {
	rule   rule
	detail string
}

// maxAdvice is far more commands than a scenario has periods, so only advice that goes round in circles reaches it.
const maxAdvice = 40

// judge removes every obstacle, follows the advice until the status is clean, and compares that status with the ledger.
func (s *scenario) judge() {
	s.logf("  everything is fixed, lifted and answered")
	clear(s.broken)
	for _, kind := range s.droppedKinds() {
		s.step(kind).dropped = false
		s.step(kind).addedAt = s.next()
		s.edited = true
	}
	if s.edited {
		s.deploy()
	}
	s.lift()
	s.following = true
	defer func() { s.following = false }()
	tried := map[string]int{}
	for range maxAdvice {
		s.finishRequestedWork()
		if s.decide() {
			s.finishRequestedWork()
		}
		status := s.call("status", "--strict")
		s.logf("  $ coppice status --strict")
		s.logOutput(status.stdout)
		s.checkOutdated(status.stdout)
		if status.code == 0 && !s.anyJob((*job).isLive) {
			s.checkOutputs(status.stdout)
			s.checkPromises()
			return
		}
		if !s.anyJob((*job).isLive) && s.call("status", "--exit-code").code == 0 {
			s.logf("  coppice status --exit-code passes")
			s.checkOutputs(status.stdout)
		}
		s.followAdvice(status.stdout, tried)
	}
	s.fail(adviceEnds, "it has not after %d commands", maxAdvice)
}

// finishRequestedWork answers the signals, and waits for the bulk operations. On a busy machine an operation can lose a turn to a lock,
// which looks like rest. With every obstacle removed, it must end.
func (s *scenario) finishRequestedWork() {
	s.await("the end of the bulk operations", func() bool {
		s.answerSignals()
		isOpen := s.activity().BulkOpen
		if isOpen {
			s.work()
		}
		return !isOpen
	})
}

func (s *scenario) waitingSignals() []*job {
	steps := s.jobsWhere(func(j *job) bool { return j.isLive() && j.isStep() && s.step(j.unit.kind()).signal })
	if len(steps) == 0 {
		return nil
	}
	type signal struct{ Job int64 }
	var waiting []signal
	s.query(&waiting, "signal", "list")
	return filter(steps, func(j *job) bool { return slices.Contains(waiting, signal{j.ID}) })
}

func (s *scenario) answerSignals() {
	for waiting := s.waitingSignals(); len(waiting) > 0; waiting = s.waitingSignals() {
		c := commandLine{"signal", "send", fmt.Sprint(waiting[0].ID), fmt.Sprint("--payload=", s.next())}
		if r := s.operate(c); r.code != 0 {
			s.fail(commandsWork, "%v: %s", c, r.stderr)
		}
	}
}

// checkOutdated requires that no period has more outdated steps than steps that are not fresh.
func (s *scenario) checkOutdated(status string) {
	if !strings.Contains(status, "outdated") {
		return
	}
	for _, p := range s.pipelines {
		var periods []struct {
			Period   string
			Outdated int
		}
		s.query(&periods, "schedule", "periods", p.name)
		for _, period := range periods {
			suspects := filter(sortedUnits(s.records), func(u unit) bool {
				return u.pipeline == p.name && u.period == p.named(period.Period) && !s.isFresh(u)
			})
			if period.Outdated > len(suspects) {
				s.fail(freshNotOutdated, "%s %s has %d outdated steps, but all are fresh except %v", p.name, period.Period, period.Outdated, suspects)
			}
		}
	}
}

// checkWaiver requires that the reason for an advised waiver is true: some step lacks fresh work of the periods that it names.
func (s *scenario) checkWaiver(c commandLine) {
	if c.subject() == "" || c.has("--outdated") || slices.Contains(c.values("--period"), "none") {
		return
	}
	p := s.pipeline(c.subject())
	periods := p.periods
	if named := c.values("--period"); len(named) > 0 {
		periods = p.within(strings.Split(strings.Join(named, ","), ","))
	}
	isLacking := func(input unit) bool {
		isNamed := input.pipeline == p.name && slices.Contains(periods, input.period)
		return isNamed && (s.record(input).output == nil || !s.isFresh(input))
	}
	if len(periods) > 0 && !s.anyJob(func(j *job) bool { return isLiveStep(j) && slices.ContainsFunc(s.needed(j.unit), isLacking) }) {
		s.fail(waitsForAReason, "the status advises %v", c)
	}
}

func (s *scenario) checkOutputs(status string) {
	for _, u := range filter(sortedUnits(s.records), func(u unit) bool { return u.mode == usualMode }) {
		e := s.record(u).output
		if e == nil {
			if !s.mayBeAbsent(u) {
				s.fail(nothingAbsent, "%v", u)
			}
			continue
		}
		for _, reason := range s.stale(u) {
			s.fail(nothingStale, "%s", reason.why)
		}
		for _, input := range sortedUnits(e.reads) {
			if e.reads[input] == nil && !s.mayLack(e, input) {
				s.fail(nothingLacking, "%v lacked %v", e, input)
			}
			s.checkOtherParams(status, e, input)
		}
	}
}

// checkOtherParams handles an input that has since run with other params. Nobody but its author knows whether that has replaced the
// data, so a note is enough.
func (s *scenario) checkOtherParams(status string, e *execution, input unit) {
	other := s.record(unit{run{input.pipeline, input.period, otherMode}, input.step}).output
	if other == nil || other.completedAt < e.version || input.run == e.job.unit.run {
		return
	}
	noted := strings.Contains(status, "possibly outdated") && strings.Contains(status, input.pipeline)
	if !noted && !s.mayBeStale(e.job.unit, staleness{cause: other}) {
		s.fail(otherParamsNoted, "%v ran before %v", e, other)
	}
}

func (s *scenario) checkPromises() {
	for _, u := range sortedUnits(s.records) {
		r := s.record(u)
		if r.promisedAt > r.touchedAt && !s.mayNotRun(u) && !s.reportsOmissions(u.pipeline) {
			s.fail(namedWorkRuns, "%v", u)
		}
		r.promisedAt = 0
	}
}

func (s *scenario) checkInvariants() {
	report := decode[struct {
		Checked  int
		Findings []any
	}](s, s.call("doctor", "--history", "--json"))
	if report.Checked == 0 || len(report.Findings) > 0 {
		s.fail(invariantsHold, "of %d that were checked: %v", report.Checked, report.Findings)
	}
}
