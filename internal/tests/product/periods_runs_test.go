package product

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/tree"
)

// rootStep stands for the root among a run's steps.
const rootStep = ""

// stepOutcome is what a handler or the operator has done with a step. A step that leaves without one was cancelled.
type stepOutcome string

const (
	stepCompleted  stepOutcome = "completed"
	stepByOperator stepOutcome = "completed by the operator"
	stepSkipped    stepOutcome = "skipped"
	stepDismissed  stepOutcome = "dismissed"
	stepDeleted    stepOutcome = "deleted"
)

func (o stepOutcome) isDone() bool {
	return o == stepCompleted || o == stepByOperator || o == stepSkipped
}

// ledgerRun is one tree of a period.
type ledgerRun struct {
	id       tree.ID
	schedule *scheduleLedger
	period   *ledgerPeriod
	isRepair bool // no regular tick started it
	hasPeers bool // it is one of several runs of a downstream repair

	jobs     map[string]seenJob // by step
	outcomes map[string]stepOutcome
	reused   map[string]bool
	decided  []string // the steps that the operator has dismissed or completed, and has not asked for since

	work         map[string]stepWork
	waived       map[neededStep]bool
	currentAt    int // when it last became current, on the season's count of events
	idleSince    time.Time
	waitingSince time.Time // when a scheduler first found it idle; zero: none has

	turnAt      time.Time // zero: it has been held since its insert
	agedAtStart time.Duration
	named       bool // the operator's present action names it
	compared    bool // the records of its steps were compared after its last change
}

func (r *ledgerRun) String() string { return fmt.Sprintf("tree %d (%v)", r.id, r.period.key) }

func (r *ledgerRun) has(step string) bool { return r.jobs[step].ID != 0 }

func (r *ledgerRun) isLive() bool { return r.has(rootStep) && !r.jobs[rootStep].Dead }

func (r *ledgerRun) isHeld() bool { return r.jobs[rootStep].Held }

func (r *ledgerRun) hasFailed() bool {
	return r.state() == schedule.RunStalled || r.state() == schedule.RunDead
}

func (r *ledgerRun) wentWrong() bool { return r.hasFailed() || r.state() == schedule.RunCancelled }

func (r *ledgerRun) isInProgress() bool {
	return r.isLive() && r.waitingSince.IsZero() && (!r.hasFailed() || !r.schedule.def.ContinueOnFailure)
}

func (r *ledgerRun) state() scheduletype.RunState {
	switch {
	case r.isLive() && slices.ContainsFunc(r.schedule.steps, func(step string) bool { return r.jobs[step].Dead }):
		return schedule.RunStalled
	case r.isLive():
		return schedule.RunRunning
	case r.has(rootStep), r.outcomes[rootStep] == stepDeleted:
		return schedule.RunDead
	case r.outcomes[rootStep].isDone():
		return schedule.RunCompleted
	}
	return schedule.RunCancelled
}

// needsDecision reports whether finishing the run could overrule the operator, or repeat work whose jobs are no longer stored.
func (r *ledgerRun) needsDecision() bool {
	outcomes := slices.Collect(maps.Values(r.outcomes))
	mayBeGone := r.schedule.aged-r.agedAtStart >= r.schedule.keepHistory || slices.Contains(outcomes, stepDeleted)
	return len(r.decided) > 0 || (mayBeGone && slices.Contains(outcomes, stepCompleted))
}

// skipsDecidedStep reports whether the run skips a step that the operator has decided about in any run of its period.
func (r *ledgerRun) skipsDecidedStep() bool {
	isSkipped := func(step string) bool { return r.outcomes[step] == stepSkipped }
	return slices.ContainsFunc(r.schedule.runs, func(other *ledgerRun) bool {
		return other.period == r.period && slices.ContainsFunc(other.decided, isSkipped)
	})
}

func (r *ledgerRun) isRetriedIn(jobs map[string]seenJob) bool {
	for step, j := range jobs {
		if !j.Dead && r.jobs[step].Dead {
			return true
		}
	}
	return false
}

// update enters the jobs that the run has now.
func (r *ledgerRun) update(jobs map[string]seenJob, retried bool) {
	defer func() { r.named = false }()
	if maps.Equal(r.jobs, jobs) && !retried {
		return
	}
	l := r.schedule
	p := r.period
	if retried {
		l.requiref(r.named || (!r.isReplaced() && !p.givenUp), "a retry by filter restores %v, which was replaced or given up", r)
		r.becomeCurrent()
	}
	before := *r
	r.jobs = jobs
	r.compared = false
	r.followNeeds(&before)
	if r.state() != before.state() || r.isHeld() != before.isHeld() || r.isIdle() != before.isIdle() {
		l.logf("  %v is %s, held: %t, idle: %t", r, r.state(), r.isHeld(), r.isIdle())
	}
	if before.isLive() && r.state() == schedule.RunCancelled && !r.named {
		before.checkCancelled()
	}
	if before.has(rootStep) && r.state() == schedule.RunCompleted && p.current.wentWrong() {
		p.current = r
	}
	if r.named && r == p.current && before.state() == schedule.RunRunning {
		r.goBackIfUnstarted()
	}
	r.enterState()
}

func (r *ledgerRun) isCancelledUnstarted() bool {
	hasStarted := func(step string) bool { return r.work[step].started > 0 && !r.reused[step] }
	return r.state() == schedule.RunCancelled && !hasStarted(rootStep) && !slices.ContainsFunc(r.schedule.steps, hasStarted)
}

// goBackIfUnstarted returns a good period to its earlier run, if the operator has cancelled its repeat before that did anything.
// In two cases that depends on more than the ledger knows, so it takes the record's word: the rest of a downstream repair may still be
// to come, or the earlier run was cancelled too, and may have work that a backfill can continue.
func (r *ledgerRun) goBackIfUnstarted() {
	p := r.period
	if !r.isRepair || !r.isCancelledUnstarted() {
		return
	}
	others := r.schedule.runsThat(func(other *ledgerRun) bool { return other.period == p && !other.isCancelledUnstarted() })
	if len(others) == 0 {
		return
	}
	last := slices.MaxFunc(others, func(a, b *ledgerRun) int { return a.currentAt - b.currentAt })
	goesBack := !p.failed && !last.wentWrong()
	if (goesBack && r.hasPeers) || last.state() == schedule.RunCancelled {
		goesBack = last.isCurrentInRecord()
	}
	if goesBack {
		p.current = last
		p.failed = last.wentWrong()
	}
}

func (r *ledgerRun) isCurrentInRecord() (is bool) {
	l := r.schedule
	const text = `SELECT EXISTS (SELECT FROM {s}.periods WHERE root_id = $1)`
	l.check(nil, l.env.Pool().QueryRow(l.ctx(), l.db.SQL(text), int64(r.id)).Scan(&is))
	return is
}

func (r *ledgerRun) becomeCurrent() {
	r.schedule.serial++
	r.currentAt = r.schedule.serial
	r.period.current = r
}

// enterState applies the definition of a missing period: its latest run failed or was cancelled, until a run completes.
func (r *ledgerRun) enterState() {
	if r.turnAt.IsZero() && !r.isHeld() {
		r.turnAt = r.schedule.now
	}
	p := r.period
	if r != p.current || r.state() == schedule.RunRunning {
		return
	}
	p.failed = r.wentWrong()
	p.givenUp = p.givenUp && p.failed
	p.unsure = false
}

// checkCancelled requires a cause for a cancellation that the operator did not ask for. r is the run as it was before.
func (r *ledgerRun) checkCancelled() {
	l := r.schedule
	switch {
	case r.hasFailed() && (r.id != r.period.current.id || r.id != r.period.newest.id):
		l.count("stalled run replaced")
	case r.isHeld():
		l.requiref(false, "%v is cancelled while it waits for its turn", r)
	case l.deadline > 0 && l.now.Sub(r.turnAt) > l.deadline && r.isInProgress():
		l.count("cancelled by its deadline")
	default:
		l.requiref(l.mayCancel && r.isInProgress(), "%v is cancelled without a cause", r)
		l.count("cancelled by a later run")
	}
}

// checkTurn requires that the runs that wait take their turns by period.
func (r *ledgerRun) checkTurn() {
	for _, other := range r.schedule.runsThat((*ledgerRun).isHeld) {
		inOrder := r.period.key.compare(other.period.key) <= 0
		r.schedule.requiref(inOrder || r.schedule.def.Overlap == schedule.OverlapAllow, "%v has its turn before %v", r, other)
	}
}

// checkStepStarts requires that a step completes once in a run, and only after the steps that it needs.
func (r *ledgerRun) checkStepStarts(step string) {
	l := r.schedule
	l.requiref(r.outcomes[step] == "", "step %q of %v runs, although it is %s", step, r, r.outcomes[step])
	for _, needed := range l.steps {
		if needed == step {
			break
		}
		goesOnWithout := step == rootStep && l.proceeds && !r.has(needed)
		l.requiref(r.outcomes[needed].isDone() || goesOnWithout, "step %q of %v runs without %q", step, r, needed)
	}
	r.enterStart(step)
}

// inherit compares the steps of a new run with what the operator asked for, which is to repeat some and to skip one. The other steps
// keep what they achieved in the source, which may be nil.
func (r *ledgerRun) inherit(source *ledgerRun, repeat []string, skip string) {
	l := r.schedule
	if source == nil {
		source = &ledgerRun{}
	}
	for _, step := range l.steps {
		was := source.outcomes[step]
		asked := slices.Contains(repeat, step)
		switch {
		case r.has(step):
			l.requiref(step != skip, "%v does not skip %q", r, step)
			l.requiref(was != stepDismissed && (asked || !was.isDone()), "%v repeats %q unasked, which was %s", r, step, was)
			continue
		case step == skip && (asked || !was.isDone()):
			r.outcomes[step] = stepSkipped
			l.count("step skipped")
		default:
			l.requiref(!asked || was != stepCompleted, "%v does not repeat %q", r, step)
			r.outcomes[step] = was
			r.reused[step] = true
			r.work[step] = source.work[step]
			l.count("step reused")
		}
		if slices.Contains(source.decided, step) {
			r.decided = append(r.decided, step)
		}
	}
}

// isReplaced reports whether a retry by filter must prefer another run. A cancelled run replaces none, because no retry can finish it.
func (r *ledgerRun) isReplaced() bool {
	p := r.period
	if r == p.current || r == p.newest {
		return false
	}
	return slices.ContainsFunc(r.schedule.runs, func(other *ledgerRun) bool {
		return other.period == p && (other == p.current || other.id > r.id) && other.state() != schedule.RunCancelled
	})
}
