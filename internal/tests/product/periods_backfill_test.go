package product

import (
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
)

// backfillRequest is a backfill in progress.
type backfillRequest struct {
	schedule.BackfillOptions
	selected []periodKey // and not yet started
	owed     []periodKey // those of them that it must run
	last     periodKey
}

func (l *scheduleLedger) askBackfill(o schedule.BackfillOptions, selected []periodKey) *backfillRequest {
	q := &backfillRequest{BackfillOptions: o, selected: selected}
	for _, key := range selected {
		if q.mustRun(l.periodOrEmpty(key)) {
			q.owed = append(q.owed, key)
		}
	}
	return q
}

func (l *scheduleLedger) periodOrEmpty(key periodKey) *ledgerPeriod {
	if p := l.periods[key]; p != nil {
		return p
	}
	return &ledgerPeriod{key: key}
}

// objection says why the backfill must not run a period that it selects, or is empty.
func (q *backfillRequest) objection(p *ledgerPeriod) string {
	r := p.current
	switch {
	case p.givenUp && q.Periods != p.key.value:
		return "it is given up"
	case r == nil:
		return ""
	case q.Rerun && slices.ContainsFunc(r.decided, func(step string) bool { return step == rootStep || step != q.Skip }):
		return "the operator has decided about one of its steps"
	case q.Rerun && !q.Missing:
		return ""
	case !r.wentWrong() || !q.From.IsZero():
		return "it has run"
	case !q.Rerun && r.outcomes[rootStep] == stepDismissed:
		return "it is dismissed"
	}
	return ""
}

func (q *backfillRequest) mustRun(p *ledgerPeriod) bool {
	r := p.current
	switch {
	case q.objection(p) != "":
		return false
	case r == nil:
		return !p.hasTick(tickWaiting)
	case q.Rerun:
		return len(r.decided) == 0 && !r.skipsDecidedStep()
	case len(r.schedule.runsThat(func(other *ledgerRun) bool { return other != r && other.period == p && other.hasFailed() })) > 0:
		return false // a retry may finish that other run; the end of the season checks that one of the two commands does
	}
	return !r.has(rootStep) && !r.needsDecision() // otherwise a retry can finish it
}

func (q *backfillRequest) enter(r *ledgerRun, key periodKey) {
	l := r.schedule
	i := slices.Index(q.selected, key)
	l.requiref(i >= 0, "the backfill runs %v, which it did not select or has already run", key)
	l.requiref(q.last.compare(key) < 0, "the backfill runs %v after %v", key, q.last)
	q.selected = slices.Delete(q.selected, i, i+1)
	q.last = key
	r.period = l.periodAt(key)
	l.requiref(q.objection(r.period) == "", "the backfill runs %v, although %s", key, q.objection(r.period))
	var repeat []string
	if q.Rerun {
		repeat = l.steps
	}
	r.inherit(r.period.current, repeat, q.Skip)
}

// updateOwed releases the backfill from the periods that it has started, or that it may leave out if their turn comes now.
func (l *scheduleLedger) updateOwed() {
	if q := l.backfill; q != nil {
		q.owed = slices.DeleteFunc(q.owed, func(key periodKey) bool { return !slices.Contains(q.selected, key) || !q.mustRun(l.periodOrEmpty(key)) })
	}
}

// choosePeriods returns one period or a range of them, as text and as the keys of their records and present ticks.
func (l *scheduleLedger) choosePeriods() (text string, selected []periodKey) {
	keys := l.periodKeys()
	i := slices.Index(keys, recentOf(l.trial, keys))
	from := keys[max(i-l.intN(4), 0)].value
	to := keys[i].value
	text = to
	if from != to {
		text = from + ".." + to
	}
	keys = append(keys, mapped(l.timetable.ticks(l.now.Add(-2*seasonLength), l.now), l.timetable.periodOf)...)
	keys = slices.DeleteFunc(keys, func(key periodKey) bool { return key.value < from || key.value > to })
	slices.SortFunc(keys, periodKey.compare)
	return text, slices.Compact(keys)
}

func (l *scheduleLedger) startAnyBackfill() bool {
	if l.backfill != nil || len(l.periods) == 0 {
		return false
	}
	o := schedule.BackfillOptions{Rerun: l.chance(0.4), Skip: l.maybeStep(0.25), Allow: allStopsText()}
	var selected []periodKey
	switch l.intN(3) {
	case 0:
		o.Missing = true
		selected = slices.Clone(l.listedMissing)
	case 1:
		o.Periods, selected = l.choosePeriods()
	default:
		o.To = l.now.Add(-time.Duration(l.intN(12)) * oneDay)
		o.From = o.To.Add(-time.Duration(1+l.intN(3)) * oneDay)
		selected = mapped(l.timetable.ticks(o.From, o.To), l.timetable.periodOf)
	}
	l.logf("backfill %s with %+v, which selects %v", l.def.Name, o, selected)
	q := l.askBackfill(o, selected)
	plan, err := l.scheduler.Backfill(l.ctx(), l.def.Name, o, operator())
	l.check(nil, err)
	l.logf("it runs %q, and leaves %q to a retry; withheld: %q, partly done: %q", plan.Periods, plan.Retryable, plan.WithheldPeriods, plan.PartlyDone)
	allowed := slices.DeleteFunc(slices.Clone(selected), func(key periodKey) bool { return q.objection(l.periodOrEmpty(key)) != "" })
	l.requiref(len(q.owed) <= int(plan.Ticks) && int(plan.Ticks) <= len(allowed), "the plan counts %d, but must run %v and may run %v",
		plan.Ticks, q.owed, allowed)
	if plan.Withheld > 0 {
		l.count("period withheld")
	}
	if plan.Ticks > 0 {
		l.backfill = q
	}
	return plan.Ticks > 0
}

func (l *scheduleLedger) cancelBackfill() bool {
	if l.backfill == nil {
		return false
	}
	l.logf("cancel the backfill of %s", l.def.Name)
	l.check(l.scheduler.CancelBackfill(l.ctx(), l.def.Name, operator()))
	l.backfill = nil
	return true
}

func (l *scheduleLedger) giveUpAny() bool {
	if len(l.missingKeys()) == 0 {
		return false
	}
	if l.chance(0.3) {
		return l.giveUp(rows.GiveUpOptions{Missing: true}, l.periodKeys())
	}
	text, selected := l.choosePeriods()
	return l.giveUp(rows.GiveUpOptions{Periods: text}, selected)
}

// giveUp gives up those of the selected periods that are missing, unless they are running or their ticks will still start.
func (l *scheduleLedger) giveUp(o rows.GiveUpOptions, selected []periodKey) bool {
	got, err := rows.GiveUp(l.ctx(), l.db, l.def.Name, o, decider())
	l.check(nil, err)
	l.logf("give up %+v of %s: %+v", o, l.def.Name, got)
	var want []periodKey
	isDropped := func(t *ledgerTick) bool { return t.isOpen() && !t.queued && t.period.current == nil && l.isTooLate(t) }
	for _, p := range mapped(selected, l.periodOrEmpty) {
		if slices.Contains(l.listedMissing, p.key) && !p.isRunning() && (p.failed || slices.ContainsFunc(p.ticks, isDropped)) {
			p.givenUp = true
			want = append(want, p.key)
		}
	}
	l.requiref(int(got.Count) == len(want), "it should have given up %v", want)
	if l.backfill != nil { // the later decision holds, even if the backfill has named the period alone
		l.backfill.owed = slices.DeleteFunc(l.backfill.owed, func(key periodKey) bool { return slices.Contains(want, key) })
	}
	for _, t := range l.ticks {
		if len(want) > 0 && isDropped(t) && slices.Contains(l.listedMissing, t.period.key) {
			t.lose()
		}
	}
	return len(want) > 0
}
