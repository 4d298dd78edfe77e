//go:build unix

package ledger

import (
	"fmt"
	"slices"
	"strings"
)

// This file has every exception to the properties. Some are part of them: the operator's own decisions and pauses, false conditions,
// expired results, and steps that were added later. Each of the others quotes the manual.

// mayBeAbsent excuses a unit without an output under a clean status.
func (s *scenario) mayBeAbsent(u unit) bool {
	switch {
	case s.isLeftOut(u), s.hasLostItsCondition(u):
		return true
	case !s.runRecord(u.run).ticked: // a pause, or a run with other params
		return true
	default:
		// schedules.md: "A schedule without a date or time param has no missing periods, because any run is assumed to do the work
		// of earlier ones."
		return s.pipeline(u.pipeline).calendar == ticks
	}
}

// isLeftOut reports whether a decision, a false condition or a changed file has kept a step from running.
func (s *scenario) isLeftOut(u unit) bool {
	decided := s.record(u).skippedAt > 0 || s.runRecord(u.run).abandonedAt > 0
	return decided || s.isSwitchedOff(u) || s.wasAddedLater(u)
}

// mayLack excuses an output that was made without one of its inputs.
func (s *scenario) mayLack(e *execution, input unit) bool {
	u := e.job.unit
	switch {
	case s.record(u).waivedAt > 0, s.runRecord(input.run).abandonedAt > 0: // decisions
		return true
	case s.isSwitchedOff(u), s.isConditional(input) && s.record(input).firstSkip > 0: // false conditions
		return true
	case s.step(input.kind()).optional: // pipeline-file.md, of a dead optional step: "Later steps see it as skipped."
		return true
	case s.isOnceAndExpired(input): // once.md: the skipped job "has that job's result while the history stores it"
		return s.record(u).mayLack
	case s.record(input).skippedAt > 0, s.wasAddedLater(input):
		// schedules.md: a step starts once its needs "have completed or been skipped". Within a run, a step then goes without a
		// result that it is written to read. That is the operator's decision only if they have allowed it.
		return input.run != u.run || s.record(u).mayLack
	default:
		return false
	}
}

// isOnceAndExpired reports whether a once-only step has completed, and its result is no longer stored. The file need not say "once"
// any more. once.md: "Retries and reruns of the trees that had it still are" checked.
func (s *scenario) isOnceAndExpired(u unit) bool {
	output := s.record(u).output
	return s.step(u.kind()).lastOnceAt > 0 && output != nil && output.job.Place == gone
}

// hasLostItsCondition reports whether a step is on a branch whose condition is such a step, and the operator has allowed that. once.md, of the
// expired result: "those that name it in `if` are skipped".
func (s *scenario) hasLostItsCondition(u unit) bool {
	st := s.step(u.kind())
	if st.condition != "" && s.isOnceAndExpired(unit{u.run, st.condition}) {
		return s.record(u).mayLack
	}
	return slices.ContainsFunc(st.dependencies(), func(name string) bool { return s.hasLostItsCondition(unit{u.run, name}) })
}

// mayBeStale excuses an output that is older than its inputs. A skip or an acceptance covers the work that had been asked for by
// then, and no later change.
func (s *scenario) mayBeStale(u unit, reason staleness) bool {
	r, askedAt := s.record(u), reason.cause.askedAt()
	switch {
	case max(r.skippedAt, r.acceptedAt) > askedAt, s.runRecord(u.run).abandonedAt > r.output.version: // decisions
		return true
	case reason.cause.job.unit.run == u.run && r.skippedAt > reason.cause.firstAskedAt():
		// The input may finish only after its tree has completed. standing.md: if you skip a step whose "Input in the same run is
		// repeated", the status has "A note".
		return true
	case s.pipeline(u.pipeline).calendar == ticks && s.runRecord(u.run).cancelledAt > askedAt:
		// schedules.md, of such a schedule: "a cancellation by an operator or a handler are decisions, so they do not count."
		return true
	default:
		wasOutOfFile := s.step(u.kind()).addedAt > r.output.since // since its work began
		return s.hasLostItsCondition(u) || wasOutOfFile
	}
}

// mayBeOutdatedInput excuses an input of which no plan can know that it stays outdated: its repeat is skipped by a false condition, or it is
// once-only and its repeat is undecided. once.md: the skipped job "has that job's result while the history stores it". Nor can it know that
// the file makes it once-only afterwards, which once.md applies also "in a run that has yet to start the step".
func (s *scenario) mayBeOutdatedInput(input unit, plannedAt moment) bool {
	becameOnceOnly := s.step(input.kind()).lastOnceAt > plannedAt
	return becameOnceOnly || s.isSwitchedOff(input) || s.anyJob(func(j *job) bool { return j.unit == input && j.isUndecided() })
}

// mayStayDead excuses a selected dead letter that a retry leaves behind although it exits with 0: an orphan, or one whose work a person has
// given up or replaced.
func (s *scenario) mayStayDead(j *job) bool {
	return s.isOrphan(j) || s.runRecord(j.unit.run).abandonedAt > 0 || !s.isLatest(j)
}

// mayNotRun excuses a step that a plan has named in vain.
func (s *scenario) mayNotRun(u unit) bool {
	r := s.record(u)
	whole := s.runRecord(u.run)
	switch {
	case max(r.skippedAt, whole.abandonedAt, whole.cancelledAt, s.step(u.kind()).addedAt, s.step(u.kind()).lastOnceAt) > r.promisedAt: // later decisions and files
		return true
	case whole.failedAt > r.promisedAt: // a dead letter has reported the reason
		return true
	default:
		return s.isConditional(u) && r.firstSkip > 0
	}
}

// isNoInputYet reports whether a job does not depend on what today's file gives it as an input.
func (s *scenario) isNoInputYet(j *job, input unit) bool {
	switch {
	case input.run == j.unit.run:
		// pipeline-file.md: "A live run, or the rerun of an old run, keeps its steps, dependencies, conditions, attempts and params
		// when the file changes."
		return s.stepIn(j.Root, input.step) == nil
	case input.pipeline == j.unit.pipeline:
		// schedules.md, of previous: "This step in the period before, unless this is the first period or the step is new."
		return !s.anyJob(func(other *job) bool { return other.unit.kind() == input.kind() && other.unit.period <= input.period })
	default:
		return false
	}
}

// isResumedAfterShutdown reports whether a job may start again without using an attempt. pipeline-file.md makes a dead letter only
// of "A step, row, child or failure job with one attempt", so for other jobs this is a further attempt.
func (s *scenario) isResumedAfterShutdown(j *job) bool {
	hasMore := s.step(j.unit.kind()).twice || s.pipeline(j.unit.pipeline).undoes
	return hasMore && j.started && s.restartedAt > j.startedAt
}

// afterTheFix returns what an operator does once the cause of the listed dead letters is fixed, which the status cannot know.
// running-again.md: "Find the dead letter with `coppice dlq list`, fix the cause of its error, and retry it".
func afterTheFix(list commandLine) commandLine {
	return commandLine{"dlq", "retry", "--all"}.with(list[2:]...)
}

// afterTheLimit returns what the same operator does if a retry is refused with the advice to force it. dead-letters.md: "A job that has
// died again after each of five retries is refused [...] Edit the job, or pass `--again`".
func afterTheLimit(c commandLine, output string) []commandLine {
	if c.name() != "dlq retry" || !strings.Contains(output, "(use --again)") {
		return nil
	}
	return []commandLine{c.with("--again")}
}

// isSwitchedOff reports whether a condition now skips a step. pipeline-file.md: "A step with `if` is skipped if the named step has
// no result, or [...] `false`", and "A step whose dependencies are all on skipped branches is skipped too".
func (s *scenario) isSwitchedOff(u unit) bool {
	st := s.step(u.kind())
	if st.condition != "" && !s.isTrue(unit{u.run, st.condition}) {
		return true
	}
	isOn := func(name string) bool { return !s.isSwitchedOff(unit{u.run, name}) }
	dependencies := filter(st.dependencies(), func(name string) bool { return !s.wasAddedLater(unit{u.run, name}) })
	return len(dependencies) > 0 && !slices.ContainsFunc(dependencies, isOn)
}

func (s *scenario) isTrue(u unit) bool {
	r := s.record(u)
	if r.output == nil || r.output.isFalse {
		return false
	}
	return r.skippedAt < r.output.askedAt() && r.touchedAt == r.output.completedAt && !s.isSwitchedOff(u)
}

func (s *scenario) isConditional(u unit) bool {
	st := s.step(u.kind())
	return st.condition != "" || slices.ContainsFunc(st.after, func(name string) bool { return s.isConditional(unit{u.run, name}) })
}

func (s *scenario) wasAddedLater(u unit) bool {
	return slices.ContainsFunc(s.trees(u.pipeline, u.period), func(tree *job) bool {
		return tree.seenAt < s.step(u.kind()).addedAt && s.stepIn(tree.ID, u.step) == nil
	})
}

// allowInPendingRuns lets a new step join the runs that were asked for before it existed, and that may have no tree yet.
// schedules.md: "Triggers and backfills use the current definition".
func (s *scenario) allowInPendingRuns(p *pipeline, name string) {
	for _, u := range sortedUnits(s.records) {
		if u.pipeline != p.name {
			continue
		}
		if added := s.record(unit{u.run, name}); len(s.record(u).permits) > len(added.permits) {
			added.permits = slices.Clone(s.record(u).permits)
		}
	}
}

// keepSkips extends the operator's skips to the backfill that finishes their run. schedules.md: "An unfinished run's skipped steps stay
// skipped, unless you pass `--rerun` without `--missing`".
func (s *scenario) keepSkips(r run) {
	latest := find(s.trees(r.pipeline, r.period), func(j *job) bool { return j.unit.run == r })
	if latest == nil || latest.State == "completed" {
		return
	}
	for _, u := range filter(s.unitsOf(r), func(u unit) bool { return s.record(u).skippedAt > 0 }) {
		if j := s.stepIn(latest.ID, u.step); j != nil && j.Skipped {
			s.skip(u, 0)
		}
	}
}

// afterGivingUp returns the commands that complete the operator's own decisions. The help of "schedule give-up" says: "A failed run
// keeps its dead letters until you dismiss them, but a retry by filter leaves them out".
func (s *scenario) afterGivingUp() (commands []commandLine) {
	for _, j := range s.jobsWhere(func(j *job) bool { return j.isDead() && s.runRecord(j.unit.run).abandonedAt > 0 }) {
		commands = append(commands, commandLine{"dlq", "dismiss", fmt.Sprint(j.ID), "--why=decided"})
	}
	return commands
}

// afterAnUndo returns the commands that repeat the undone runs. failure-jobs.md: "An undone tree is not retried by default, because
// a retry would not repeat the completed steps. Use `coppice tree rerun`".
func (s *scenario) afterAnUndo() (commands []commandLine) {
	for _, j := range s.jobsWhere(func(j *job) bool { return j.isTree() && j.isDead() && s.pipeline(j.Queue).undoes }) {
		if s.isLatest(j) {
			commands = append(commands, commandLine{"tree", "rerun", fmt.Sprint(j.ID)})
		}
	}
	return commands
}

// decisionAfterAnUndo returns the command that decides about the once-only steps of an undone tree. once.md: "So rerun the
// tree with `--skip STEP` for each such step whose work stands, and `--repeat STEP` for the others".
func (s *scenario) decisionAfterAnUndo(j *job) commandLine {
	c := commandLine{"tree", "rerun", fmt.Sprint(j.Root), "--allow=absent_input"}
	for _, u := range s.unitsOf(j.unit.run) {
		switch {
		case s.stepIn(j.Root, u.step) == nil, s.step(u.kind()).signal:
		case s.step(u.kind()).onceAt > 0 && len(s.record(u).deeds) > 0:
			c = c.with("--skip=" + u.step)
		default:
			c = c.with("--repeat=" + u.step)
		}
	}
	return c
}

// isUndoneAndReplaced reports whether such a rerun has left nothing to decide about a dead letter.
func (s *scenario) isUndoneAndReplaced(j *job) bool {
	return s.pipeline(j.Queue).undoes && !s.isLatest(j)
}

// countsAsCurrent reports whether a step has skipped the once-only work of one of its rows with several steps. once.md: "A repeat of the outer
// step counts as current although it skips them".
func (s *scenario) countsAsCurrent(row *execution, step *job) bool {
	st := s.step(step.unit.kind())
	return st.chain && st.lastOnceAt > 0 && row.job != step
}
