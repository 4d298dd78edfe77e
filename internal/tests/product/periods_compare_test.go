package product

import (
	"net/http"
	"slices"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// compare requires that the records of all periods, and of the steps that have changed, agree with the ledger.
func (s *season) compare() {
	for _, l := range s.schedules {
		l.compareRecords(false)
	}
	s.compareSteps(slices.DeleteFunc(slices.Clone(s.runs), func(r *ledgerRun) bool { return r.compared }))
}

// compareRecords compares the schedule's periods. handled means that a scheduler has just done all that it could.
func (l *scheduleLedger) compareRecords(handled bool) {
	list, _, err := l.scheduler.Periods(l.ctx(), l.def.Name, schedule.PeriodOptions{Limit: store.MaxPage})
	l.check(nil, err)
	records := map[periodKey]schedule.Period{}
	l.listedMissing = nil
	for _, got := range list {
		key := periodKey{valueInUTC(got.Value), got.Position}
		l.requiref(l.periods[key] != nil && records[key].State == "", "%v has a record too many: %+v", key, got)
		records[key] = got
		if got.Missing {
			l.listedMissing = append(l.listedMissing, key)
		}
	}
	for _, t := range l.ticks {
		if t.isOpen() && t.period.current == nil {
			l.followTick(t, records[t.period.key], handled)
		}
	}
	for _, p := range l.periods {
		l.comparePeriod(p, records[p.key])
	}
	l.updateOwed()
	if handled {
		isBusy := len(l.runsThat((*ledgerRun).isInProgress)) > 0
		l.mayCancel = l.def.Overlap == schedule.OverlapCancel || (l.mayCancel && isBusy)
	}
}

// followTick learns whether a tick that has not started waits or is lost, and requires that the policies allow that.
func (l *scheduleLedger) followTick(t *ledgerTick, got schedule.Period, handled bool) {
	key := t.period.key
	if t.queued && got.State == schedule.RunSkipped {
		l.requiref(l.def.Overlap != schedule.OverlapWait, "the tick of %v no longer waits", key)
		t.lose()
		return
	}
	if !handled {
		return
	}
	isBlocked := len(l.runsThat((*ledgerRun).isInProgress)) > 0 && l.def.Overlap != schedule.OverlapAllow
	switch {
	case got.State != schedule.RunSkipped:
		isEarlier := func(r *ledgerRun) bool { return r.isIdle() && r.period.key.compare(key) < 0 }
		keepsOrder := l.def.Overlap == schedule.OverlapWait && len(l.runsThat(isEarlier)) > 0
		l.requiref(isBlocked || l.paused || keepsOrder, "the tick of %v waits for nothing", key)
		t.state = tickWaiting
		t.queued = got.State == schedule.RunQueued
		l.requiref(t.queued || l.def.Missed == schedule.MissedAll, "the tick of %v has no record", key)
	case isBlocked && (len(t.period.ticks) > 1 || t.period.givenUp): // the record may be that of an earlier tick
		t.state = tickWaiting
	case t.period.givenUp && len(t.period.ticks) > 1:
		t.lose()
	default:
		l.requiref(l.isTooLate(t) || (isBlocked && l.def.Overlap != schedule.OverlapWait), "the tick of %v is skipped without a cause", key)
		l.count("tick skipped: " + string(got.Reason))
		t.lose()
	}
}

// isTooLate reports whether the policy for missed ticks drops a tick.
func (l *scheduleLedger) isTooLate(t *ledgerTick) bool {
	switch l.def.Missed {
	case schedule.MissedSkip:
		return l.now.After(t.at)
	case schedule.MissedLatest:
		return t != l.ticks[len(l.ticks)-1]
	}
	return l.now.Sub(t.at) > l.def.Window
}

func (l *scheduleLedger) comparePeriod(p *ledgerPeriod, got schedule.Period) {
	var root tree.ID
	states := []scheduletype.RunState{schedule.RunSkipped}
	unsure := p.unsure
	switch {
	case p.current != nil:
		root = p.current.id
		states[0] = p.current.state()
	case p.hasTick(tickWaiting): // it counts as missing once it has no scheduler either
		states = append(states, schedule.RunQueued, "")
		unsure = !p.failed && got.State == schedule.RunSkipped
		if got.State == schedule.RunQueued && !p.failed {
			unsure = !got.Missing
		}
	case l.paused && !p.hasTick(tickLost, tickUnhandled): // a pause is recorded at its end
		states = append(states, "")
	}
	agrees := got.JobID == root && slices.Contains(states, got.State) && (got.Missing == p.isMissing() || unsure) &&
		(got.Note == decider().Reason) == p.givenUp
	if !agrees {
		l.requiref(false, "%v of %s is %q with tree %d, missing: %t, given up: %t; its record is %+v",
			p.key, l.def.Name, states, root, p.isMissing(), p.givenUp, got)
	}
}

// compareSteps compares the steps of those of the runs that are current.
func (s *season) compareSteps(runs []*ledgerRun) {
	runs = slices.DeleteFunc(slices.Clone(runs), func(r *ledgerRun) bool { return r != r.period.current })
	if len(runs) == 0 {
		return
	}
	records, err := period.Steps(s.ctx(), s.db, s.db.Autocommit(), mapped(runs, func(r *ledgerRun) tree.ID { return r.id }))
	s.check(nil, err)
	for _, r := range runs {
		for _, step := range r.schedule.steps {
			i := slices.IndexFunc(records, func(got period.Step) bool { return got.Root == r.id && got.Name == step })
			s.requiref(i >= 0, "step %q of %v has no record", step, r)
			got := records[i]
			agrees := got.State == r.stepState(step)
			if got.State == period.Completed {
				agrees = agrees && got.ByOperator == (r.outcomes[step] == stepByOperator) && got.Reused == r.reused[step] && !got.EndedAt.IsZero()
			}
			s.requiref(agrees, "step %q of %v is %s (%s, reused: %t); its record is %+v",
				step, r, r.stepState(step), r.outcomes[step], r.reused[step], got)
		}
		r.compared = true
	}
}

func (r *ledgerRun) stepState(step string) period.State {
	switch outcome := r.outcomes[step]; {
	case r.jobs[step].Dead, outcome == stepDeleted:
		return period.Dead
	case r.has(step):
		return period.Pending
	case outcome == stepSkipped:
		return period.Skipped
	case outcome == stepDismissed:
		return period.Dismissed
	case outcome.isDone():
		return period.Completed
	}
	return period.Cancelled
}

// compareCounts compares what the list of schedules shows.
func (l *scheduleLedger) compareCounts() {
	got, err := l.scheduler.Get(l.ctx(), l.def.Name)
	l.check(nil, err)
	failed := l.runsThat(func(r *ledgerRun) bool { return r == r.period.current && r.hasFailed() && !r.period.givenUp })
	l.requiref(int(got.MissingPeriods) == len(l.listedMissing) && int(got.FailedPeriods) == len(failed),
		"%s counts %d missing and %d failed periods, but has %v and %v", l.def.Name, got.MissingPeriods, got.FailedPeriods, l.listedMissing, failed)
	if l.backfill != nil && (got.Backfill == nil || !got.Backfill.FinishedAt.IsZero()) {
		l.requiref(len(l.backfill.owed) == 0, "the backfill has left out %v: %+v", l.backfill.owed, got.Backfill)
		l.backfill = nil
	}
}

func (s *season) compareStatus() {
	s.compare()
	missing := 0
	for _, l := range s.schedules {
		missing += len(l.listedMissing)
	}
	var status struct {
		Missing int `json:"missing_periods"`
	}
	s.request(http.MethodGet, "/status", nil, &status)
	s.requiref(status.Missing == missing, "the status counts %d missing periods instead of %d", status.Missing, missing)
}

// compareBulk compares the outcomes of the latest bulk rerun.
func (l *scheduleLedger) compareBulk() {
	if len(l.bulkRuns) == 0 {
		return
	}
	want := map[scheduletype.RunState]int64{}
	for _, r := range l.bulkRuns {
		want[r.state()]++
	}
	b, err := l.letters.Bulk(l.ctx(), l.bulk)
	l.check(nil, err)
	got := b.Rerun.Outcomes
	l.requiref(got.Completed == want[schedule.RunCompleted] && got.Cancelled == want[schedule.RunCancelled] &&
		got.Live == want[schedule.RunRunning] && got.Failed == want[schedule.RunStalled]+want[schedule.RunDead],
		"the bulk rerun reports %+v instead of %v", got, want)
	if got.Live == 0 {
		l.bulkRuns = nil
	}
}
