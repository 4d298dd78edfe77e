package product

import (
	"errors"
	"net/http"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (s *season) needActions() []action {
	return []action{
		{"waive", 3, s.waiveAny},
		{"waive what cannot come", 12, func() bool { return s.waiveLost(false) }},
		{"rerun races a release", 20, s.raceRelease},
		{"rerun downstream", 8, s.rerunDownstream},
	}
}

// shownOutdated returns the steps that the grid of the schedule shows as outdated.
func (l *scheduleLedger) shownOutdated() map[tree.ID][]string {
	shown := map[tree.ID][]string{}
	var grid struct {
		Runs []struct {
			Cells []struct{ Needs tree.StepNeeds }
		}
	}
	refusal := l.request(http.MethodGet, "/schedules/"+l.def.Name+"/grid?limit=100", nil, &grid)
	l.requiref(refusal == "", "the grid is refused: %s", refusal)
	for _, run := range grid.Runs {
		for _, cell := range run.Cells {
			if cell.Needs.Outdated {
				shown[cell.Needs.Tree] = append(shown[cell.Needs.Tree], cell.Needs.Step)
			}
		}
	}
	return shown
}

func (s *season) idleRuns() []*ledgerRun {
	return slices.DeleteFunc(slices.Clone(s.runs), func(r *ledgerRun) bool { return r.waitingSince.IsZero() || len(r.unmet(r.nextStep())) == 0 })
}

// waive waives what the run's next step needs of one value.
func (r *ledgerRun) waive(n neededStep) {
	l := r.schedule
	step := r.nextStep()
	options := waits.WaiveOptions{Job: r.jobs[step].ID, Schedule: n.upstream.def.Name, Periods: n.key.value}
	got, err := storetest.Waive(l.ctx(), l.db, options, decider())
	l.check(nil, err)
	l.logf("waive %v in step %q of %v", n, step, r)
	want := slices.DeleteFunc(r.unmet(step), func(other neededStep) bool { return other.upstream != n.upstream || other.key.value != n.key.value })
	l.requiref(got.Needs == 1 || n.mayBeFirst(), "it waives %v instead of %v", got.Waived, want)
	for _, other := range want {
		r.waived[other] = got.Needs > 0
	}
}

func (s *season) waiveAny() bool {
	idle := s.idleRuns()
	if len(idle) == 0 {
		return false
	}
	r := oneOf(s, idle...)
	r.waive(oneOf(s, r.unmet(r.nextStep())...))
	return true
}

// waiveLost waives the needs for whose periods no run is live or about to start, so that it resolves no deadlock. Until the end of the
// season, it spares those that a tick or a retry may meet.
func (s *season) waiveLost(atEnd bool) (waived bool) {
	for _, r := range s.idleRuns() {
		for _, n := range r.unmet(r.nextStep()) {
			p := n.period()
			backfill := n.upstream.backfill
			isComing := p.isRunning() || (p.current == nil && p.hasTick(tickWaiting)) || (backfill != nil && slices.Contains(backfill.owed, n.key))
			mayCome := n.key.value >= n.upstream.timetable.valueAt(s.now) || (p.current != nil && p.current.hasFailed())
			if !r.waived[n] && (n.isOutdated() || (!isComing && (atEnd || !mayCome))) {
				r.waive(n)
				waived = waived || r.waived[n]
			}
		}
	}
	return waived
}

// finishWork runs all jobs, and waives the needs that nothing will meet.
func (s *season) finishWork() {
	for more := true; more; more = s.step(func() bool { return s.waiveLost(true) }) {
		s.runAllJobs()
	}
}

func (s *season) release() { s.check(nil, (&rows.Runner{DB: s.db}).ReleaseNeeds(s.ctx())) }

// releasable returns a completed run that a step needs, which has not started although it has all that it needs.
func (s *season) releasable() *ledgerRun {
	for _, r := range s.runs {
		if r.state() != schedule.RunRunning || len(r.unmet(r.nextStep())) > 0 {
			continue
		}
		for _, n := range r.needed(r.nextStep()) {
			if source := n.period().current; source != nil && source.state() == schedule.RunCompleted {
				return source
			}
		}
	}
	return nil
}

// raceRelease reruns a run while a step that needs it is released and claimed. The seed decides which of those two the rerun waits for,
// and whether they wait for it. The step must then wait for the new run, or else become outdated.
func (s *season) raceRelease() bool {
	if s.schedulerDown {
		return false
	}
	if s.releasable() == nil && !s.hasReadyJob() {
		s.moveClock(s.nextTick(s.now.Add(oneDay - offGrid)))
		s.runScheduler()
		s.moveClock(s.now.Add(offGrid))
	}
	source := s.releasable()
	for source == nil && s.runJob() {
		source = s.releasable()
	}
	if source == nil {
		s.runScheduler()
		return false
	}
	q := &rerunRequest{sources: []*ledgerRun{source}}
	begins := s.intN(3)
	overlaps := s.chance(0.6)
	s.logf("rerun %v after %d of a release and a claim; at the same time: %t", source, begins, overlaps)
	var rerunning sync.WaitGroup
	var rerunErr error
	var claimed []claimedJob
	for i, part := range []func(){s.release, func() { claimed = s.claimJob() }, rerunning.Wait} {
		if i == begins {
			rerunning.Go(func() {
				_, rerunErr = s.store.RerunTree(s.ctx(), source.id, store.RerunOptions{Allow: allStops()}, operator())
			})
		}
		if !overlaps {
			rerunning.Wait()
		}
		part()
	}
	if !errors.Is(rerunErr, store.ErrRerunRefused) && !errors.Is(rerunErr, store.ErrNotFound) {
		s.check(nil, rerunErr)
	}
	s.exec(`UPDATE {s}.need_checks SET due_at = now()`) // a release that met a lock is tried again later
	s.release()
	mayBeFirst := len(claimed) > 0 && (overlaps || begins == 2) && s.startJob(claimed[0])
	s.racing = true
	source.schedule.lookAfterRerun(q)
	s.racing = false
	for _, j := range claimed {
		s.requiref(mayBeFirst || s.startJob(j), "job %d belongs to no run", j.ID)
		s.settleJob(j)
	}
	return true
}
