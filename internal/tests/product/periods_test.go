package product

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// seasonLength covers the changes of the clocks in all zones, from either of the first days.
const seasonLength = 62 * oneDay

// neededSeasonLength is shorter, because a season with needs has more schedules.
const neededSeasonLength = 14 * oneDay

func TestEveryPeriodIsAccountedFor(t *testing.T) {
	testspeed.Slow(t)
	db := testdb.New(t)
	search{usual: 2}.start(t, 10, func() func(*trial) {
		var sys *system
		return func(tr *trial) {
			if sys == nil {
				sys = newSystem(tr.t, db.URL, variant{})
				tr.check(sys.env.Pool().Exec(tr.ctx(), pgdb.Of(sys.store).SQL(logRootsSQL)))
			}
			s := &season{scenario: &scenario{system: sys, trial: tr}, db: pgdb.Of(sys.store), scheduler: sys.env.Scheduler()}
			s.play()
		}
	})
	db.AssertNoDeadlocks(t)
}

// season is some months in the life of schedules that share a clock, a scheduler and a worker.
type season struct {
	*scenario
	db        *pgdb.DB
	scheduler *schedule.Scheduler

	hasNeeds   bool
	racing     bool // the ledger has missed some changes, and so cannot tell their order
	downstream downstreamRequest

	now           time.Time
	schedulerDown bool
	workerDown    bool
	failureRate   float64 // of each attempt
	keepHistory   time.Duration
	aged          time.Duration // by how much the history has aged
	stored        string        // changes whenever a scheduler makes progress

	schedules []*scheduleLedger
	runs      []*ledgerRun // of all schedules, oldest first
}

func (s *season) play() {
	s.setUp()
	actions := s.actions()
	length := seasonLength
	if s.hasNeeds {
		actions = append(actions, s.needActions()...)
		length = neededSeasonLength
	}
	for _, a := range actions {
		s.events.expect(a.name)
	}
	for end := s.now.Add(length); s.now.Before(end); {
		s.perform(actions, 1, s.step)
	}
	s.makeUp()
	report, err := s.store.Check(s.ctx(), store.CheckOptions{Rows: 20, History: true})
	s.check(nil, err)
	s.requiref(report.OK(), "the invariants do not hold: %v", report)
	s.call(http.MethodDelete, "", nil, nil)
	s.env.Reset(s.t)
}

func (s *season) setUp() {
	s.now = time.Date(2026, oneOf(s, time.February, time.September), 10+s.intN(14), s.intN(24), 0, 0, 0, time.UTC).Add(offGrid)
	s.hasNeeds = s.seed%2 == 0
	if s.hasNeeds {
		s.now = s.now.AddDate(0, 0, 10+s.intN(30))
	}
	s.failureRate = oneOf(s, 0.05, 0.15, 0.3)
	s.keepHistory = oneOf(s, 0, oneDay, 7*oneDay, 7*oneDay, 7*oneDay)
	s.logf("it is %s, and the history is kept for %v", s.now.Format(time.RFC3339), s.keepHistory)
	s.check(s.store.SetHistoryRetention(s.ctx(), remoteQueue, &s.keepHistory, operator()))
	s.check(s.letters.KeepForEver(s.ctx(), operator(), remoteQueue))
	s.registerWorker()
	count := oneOf(s, 1, 1, 1, 1, 1, 2)
	if s.hasNeeds {
		count = oneOf(s, 2, 2, 3)
	}
	for i := range count {
		s.addSchedule(fmt.Sprint("nightly", i))
	}
	for _, l := range s.schedules {
		l.create()
	}
	s.exec(startClocksSQL, s.now)
	s.moveClock(s.now)
	s.runScheduler()
}

func (s *season) actions() []action {
	onSchedule := func(do func(*scheduleLedger) bool) func() bool {
		return func() bool { return do(oneOf(s, s.schedules...)) }
	}
	longestOutage := 9 * 24
	if s.hasNeeds {
		longestOutage = 3 * 24
	}
	return []action{
		{"hours pass", 22, func() bool { s.pass(time.Duration(1+s.intN(40)) * time.Hour); return true }},
		{"outage", 2, func() bool { s.outage(time.Duration(1+s.intN(longestOutage)) * time.Hour); return true }},
		{"scheduler stops or starts", 14, func() bool { return s.toggle("scheduler", &s.schedulerDown, 0.1) }},
		{"worker stops or starts", 8, func() bool { return s.toggle("worker", &s.workerDown, 0.4) }},
		{"one job runs", 8, s.runJob},
		{"pause or resume", 10, onSchedule((*scheduleLedger).pauseOrResume)},
		{"new expression or zone", 4, onSchedule((*scheduleLedger).changeTimetable)},
		{"new policies", 3, onSchedule((*scheduleLedger).changePolicies)},
		{"trigger", 3, onSchedule((*scheduleLedger).trigger)},
		{"backfill", 7, onSchedule((*scheduleLedger).startAnyBackfill)},
		{"backfill cancelled", 1, onSchedule((*scheduleLedger).cancelBackfill)},
		{"give up", 3, onSchedule((*scheduleLedger).giveUpAny)},
		{"rerun", 6, onSchedule((*scheduleLedger).rerunOne)},
		{"bulk rerun", 2, onSchedule((*scheduleLedger).rerunMany)},
		{"cancel", 3, s.cancelRun},
		{"retry by id", 4, s.onDeadLetter(s.retryByID)},
		{"retry by filter", 4, s.retryByFilter},
		{"dismiss", 3, s.onDeadLetter(s.dismissStep)},
		{"complete", 3, s.onDeadLetter(s.completeStep)},
		{"delete", 2, s.onDeadLetter(s.deleteStep)},
	}
}

// step performs an action. It compares the record with the ledger before a scheduler could correct it, and again afterward.
func (s *season) step(do func() bool) bool {
	if !do() {
		return false
	}
	s.look()
	s.compare()
	s.runScheduler()
	for _, l := range s.schedules {
		l.compareCounts()
		l.compareBulk()
		l.compareOutdated()
	}
	return true
}

func (s *season) toggle(name string, down *bool, chanceToStop float64) bool {
	if !*down && !s.chance(chanceToStop) {
		return false
	}
	*down = !*down
	s.logf("the %s is down: %t", name, *down)
	return true
}

// makeUp ends all faults, and then does what the manual tells an operator to do about missing periods.
func (s *season) makeUp() {
	s.logf("all faults are fixed")
	s.failureRate = 0
	s.schedulerDown = false
	s.workerDown = false
	for _, l := range s.schedules {
		s.step(func() bool { return l.paused && l.pauseOrResume() })
	}
	s.runScheduler()
	s.runAllJobs()
	s.compareStatus()
	s.step(func() bool {
		s.command("dlq", "retry", "--queue", remoteQueue, "--again", "--yes", "--allow", allStopsText())
		return true
	})
	s.runAllJobs()
	// A retry by filter leaves a run that was replaced or given up. If that has stalled, it holds up the others. If it is current
	// again, because the operator has retried it by id, the refusal says to do so once more.
	for _, r := range s.runs {
		if r.state() == schedule.RunStalled && (r != r.period.current || r.period.givenUp) {
			s.step(func() bool { return s.cancelTree(r) })
		}
		for _, step := range append([]string{rootStep}, r.schedule.steps...) {
			if r.jobs[step].Dead && r == r.period.current && r != r.period.newest && !r.period.givenUp {
				s.step(func() bool { return s.retryByID(r, r.jobs[step]) })
			}
		}
	}
	s.finishWork()
	for _, l := range s.schedules {
		l.makeUpMissing()
	}
	s.repairOutdated()
	s.requiref(!slices.ContainsFunc(s.runs, (*ledgerRun).isLive), "a run still waits after the repair")
	s.compareStatus()
	s.compareSteps(s.runs)
}

func (l *scheduleLedger) makeUpMissing() {
	l.compareCounts()
	l.requiref(l.backfill == nil && !l.hasLiveRun(), "%s still has work after the retry", l.def.Name)
	l.step(func() bool {
		l.backfill = l.askBackfill(schedule.BackfillOptions{Missing: true, Allow: allStopsText()}, l.missingKeys())
		out := l.command("schedule", "backfill", l.def.Name, "--missing", "--yes", "--allow", allStopsText())
		// A period that is partly done fails the command. Whether one was left out rightly is checked below.
		l.requiref(out.code == 0 || strings.Contains(out.stderr, "(partly_done)"), "the backfill failed")
		return true
	})
	l.finishWork()
	for _, key := range l.missingKeys() {
		r := l.periods[key].current
		l.requiref(r != nil && r.needsDecision(), "%v is still missing, although nothing keeps it from running", key)
		l.count("given up in the end")
	}
	l.step(func() bool { return l.giveUp(rows.GiveUpOptions{Missing: true}, l.missingKeys()) })
	for _, p := range l.periods {
		completed := p.current != nil && p.current.state() == schedule.RunCompleted
		onlyPaused := p.current == nil && !p.hasTick(tickUnhandled, tickWaiting, tickLost)
		l.requiref(completed || p.givenUp || onlyPaused, "%v has neither completed nor been given up", p.key)
	}
}

// requiref stops the scenario unless ok holds.
func (s *season) requiref(ok bool, format string, a ...any) {
	if !ok {
		s.violatef(format, a...)
		s.stopIfFailed()
	}
}

func (s *season) runOf(root tree.ID) *ledgerRun {
	if i := slices.IndexFunc(s.runs, func(r *ledgerRun) bool { return r.id == root }); i >= 0 {
		return s.runs[i]
	}
	return nil
}
