package product

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/tree"
)

// scheduleLedger is what the outside world knows about a schedule: which ticks have come, what the operator has asked for, and what
// the handlers have done.
type scheduleLedger struct {
	*season
	def       schedule.Definition
	timetable timetable
	steps     []string // each needs the one before
	needs     map[string][]*ledgerNeed
	deadline  time.Duration
	proceeds  bool // its root goes on without steps that are dismissed or deleted
	paused    bool

	periods       map[periodKey]*ledgerPeriod
	ticks         []*ledgerTick
	listedMissing []periodKey // by the records that were last compared

	// A tree that none of these asks for, and no tick, is a fault.
	triggers map[string]int // by value
	rerun    *rerunRequest
	backfill *backfillRequest

	mayCancel bool // the policy is OverlapCancel, or a run may still be queued under it
	bulk      dlqtype.BulkID
	bulkRuns  []*ledgerRun // the trees of that bulk rerun
}

type ledgerPeriod struct {
	key     periodKey
	ticks   []*ledgerTick // several only after a change of the expression or zone
	newest  *ledgerRun
	current *ledgerRun // the last to be started or retried, or one that completed after that had gone wrong
	failed  bool       // a tick was lost or the current run went wrong, and no run has completed since
	unsure  bool       // its first run began before the ledger learned whether its tick was lost
	givenUp bool
	needed  map[string][]neededStep // by step
}

type ledgerTick struct {
	at     time.Time
	period *ledgerPeriod
	state  tickState
	queued bool // the record last showed it so
}

type tickState string

const (
	tickUnhandled tickState = "unhandled" // no scheduler has run since
	tickWaiting   tickState = "waiting"
	tickPaused    tickState = "paused"
	tickLost      tickState = "lost"
	tickStarted   tickState = "started"
)

func (t *ledgerTick) isOpen() bool { return t.state == tickUnhandled || t.state == tickWaiting }

func (t *ledgerTick) lose() {
	t.state = tickLost
	t.period.failed = t.period.failed || t.period.current == nil
}

func (p *ledgerPeriod) hasTick(states ...tickState) bool {
	return slices.ContainsFunc(p.ticks, func(t *ledgerTick) bool { return slices.Contains(states, t.state) })
}

func (p *ledgerPeriod) isMissing() bool {
	return !p.givenUp && (p.failed || (p.current == nil && p.hasTick(tickUnhandled)))
}

func (p *ledgerPeriod) isRunning() bool {
	return p.current != nil && p.current.state() == schedule.RunRunning
}

func (l *scheduleLedger) periodAt(key periodKey) *ledgerPeriod {
	if l.periods[key] == nil {
		l.periods[key] = &ledgerPeriod{key: key}
	}
	return l.periods[key]
}

func (l *scheduleLedger) periodKeys() []periodKey {
	return slices.SortedFunc(maps.Keys(l.periods), periodKey.compare)
}

func (l *scheduleLedger) missingKeys() []periodKey {
	return slices.DeleteFunc(l.periodKeys(), func(key periodKey) bool { return !l.periods[key].isMissing() })
}

func (l *scheduleLedger) runsThat(match func(*ledgerRun) bool) []*ledgerRun {
	return slices.DeleteFunc(slices.Clone(l.runs), func(r *ledgerRun) bool { return r.schedule != l || !match(r) })
}

func (l *scheduleLedger) hasLiveRun() bool { return len(l.runsThat((*ledgerRun).isLive)) > 0 }

// enterTime enters the ticks up to a time.
func (s *season) enterTime(to time.Time) {
	for _, l := range s.schedules {
		for _, at := range l.timetable.ticks(s.now, to) {
			t := l.addTick(at, l.timetable.periodOf(at))
			s.logf("%s ticks at %s for %v", l.def.Name, at.In(l.timetable.zone).Format(time.RFC3339), t.period.key)
		}
	}
	s.now = to
	s.logf("it is %s", to.Format(time.RFC3339))
}

func (l *scheduleLedger) addTick(at time.Time, key periodKey) *ledgerTick {
	t := &ledgerTick{at: at, period: l.periodAt(key), state: tickUnhandled}
	if l.paused {
		t.state = tickPaused
	}
	t.period.ticks = append(t.period.ticks, t)
	l.ticks = append(l.ticks, t)
	return t
}

// enterJobs updates the known runs, and enters the new ones.
func (s *season) enterJobs(roots []newRoot, jobs []seenJob) {
	byRoot := map[tree.ID]map[string]seenJob{}
	for _, j := range jobs {
		if byRoot[j.Root] == nil {
			byRoot[j.Root] = map[string]seenJob{}
		}
		byRoot[j.Root][j.Key] = j
	}
	known := s.runs
	for _, r := range known {
		if !r.waitingSince.IsZero() && len(r.unmet(r.nextStep())) == 0 { // it may have been released, and wait again by now
			r.waitingSince = s.now
		}
	}
	for _, root := range roots {
		for _, l := range s.schedules {
			if l.def.Name == root.Meta[schedule.MetaName] && s.runOf(root.ID) == nil {
				l.enterRun(root, byRoot[root.ID])
			}
		}
	}
	var turns, resumed []*ledgerRun
	for _, r := range known {
		// A retried root that lacks a required step is cancelled at once.
		retried := r.isRetriedIn(byRoot[r.id]) || slices.ContainsFunc(roots, func(root newRoot) bool { return root.ID == r.id })
		waited := r.isHeld() || (retried && !r.isInProgress())
		waitedForNeeds := !r.waitingSince.IsZero()
		r.update(byRoot[r.id], retried)
		if waited && r.isLive() && !r.isHeld() && !r.isIdle() {
			turns = append(turns, r)
		}
		if waitedForNeeds && r.isWorking() {
			resumed = append(resumed, r)
		}
	}
	for _, r := range resumed {
		r.checkLateTurn()
	}
	if s.racing {
		return
	}
	turns = append(turns, resumed...)
	for _, r := range turns {
		r.checkTurn()
	}
}

// enterRun finds out who has asked for a new tree, and makes it the current run of its period.
func (l *scheduleLedger) enterRun(root newRoot, jobs map[string]seenJob) {
	r := &ledgerRun{id: root.ID, schedule: l, jobs: jobs, outcomes: map[string]stepOutcome{}, reused: map[string]bool{}, agedAtStart: l.aged}
	r.work = map[string]stepWork{}
	r.waived = map[neededStep]bool{}
	r.idleSince = l.now
	value := valueInUTC(root.Args[periodParam])
	cause := scheduletype.Cause(root.Meta[schedule.MetaCause])
	var source tree.ID
	_, _ = fmt.Sscan(root.Meta["coppice.rerun_of"], &source) // most trees have none
	r.isRepair = cause != schedule.CauseTick || source != 0
	l.logf("  tree %d of %s starts for %s (%s at %s, rerun of %d)", r.id, l.def.Name, value, cause, root.Meta[schedule.MetaTime], source)
	switch {
	case l.downstream != nil:
		l.downstream.enter(r, l.chosenPeriod(r, value))
	case l.rerun != nil:
		l.rerun.enter(r, l.runOf(source))
	case cause == schedule.CauseBackfill || source != 0:
		l.requiref(l.backfill != nil, "nobody asked for tree %d", r.id)
		l.backfill.enter(r, l.chosenPeriod(r, value))
	case cause == schedule.CauseTrigger:
		l.enterTrigger(r, value)
	default:
		l.enterTick(r, root.Meta[schedule.MetaTime])
	}
	p := r.period
	l.requiref(value == p.key.value, "%v runs with the param %s", r, value)
	p.unsure = p.unsure || (p.current == nil && p.hasTick(tickUnhandled, tickWaiting))
	p.newest = r
	r.becomeCurrent()
	l.runs = append(l.runs, r)
	r.enterState()
}

// chosenPeriod returns the period of a run that no tick has started. A handler sees only the value, so if several periods share that,
// Coppice chooses among them. The callers check its choice.
func (l *scheduleLedger) chosenPeriod(r *ledgerRun, value string) periodKey {
	recorded, err := period.OfTrees(l.ctx(), l.db, l.db.Autocommit(), []tree.ID{r.id})
	l.check(nil, err)
	return periodKey{value, recorded[r.id].Position}
}

func (l *scheduleLedger) enterTrigger(r *ledgerRun, value string) {
	l.requiref(l.triggers[value] > 0, "nobody asked for tree %d", r.id)
	l.triggers[value]--
	key := l.chosenPeriod(r, value)
	l.requiref(key.position == 0 || l.periods[key] != nil, "a trigger runs %v, which has had no tick", key)
	r.period = l.periodAt(key)
	for _, p := range l.periods {
		needsRun := p.key.value == value && p.failed && !p.givenUp && !p.isRunning()
		l.requiref(!needsRun || r.period.isMissing(), "a trigger repeats %v, although %v is missing", key, p.key)
	}
}

func (l *scheduleLedger) enterTick(r *ledgerRun, at string) {
	i := slices.IndexFunc(l.ticks, func(t *ledgerTick) bool { return t.at.Format(time.RFC3339) == at })
	l.requiref(i >= 0, "tree %d runs for %s, which is no tick", r.id, at)
	t := l.ticks[i]
	l.requiref(t.isOpen(), "tree %d runs for a tick that is %s", r.id, t.state)
	overtaken := slices.ContainsFunc(l.ticks[i:], func(later *ledgerTick) bool { return later.state == tickStarted })
	l.requiref(!overtaken, "tree %d starts after a later tick", r.id)
	t.state = tickStarted
	r.period = t.period
	if r.period.givenUp { // that was decided about an earlier run or tick
		r.period.givenUp = false
		r.period.unsure = true
	}
	l.count("tick under overlap " + string(l.def.Overlap))
}
