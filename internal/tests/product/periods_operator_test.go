package product

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const nightKind = "night"

type nightArgs struct{}

func (nightArgs) Kind() string { return nightKind }

func (s *season) addSchedule(name string) {
	l := &scheduleLedger{season: s, periods: map[periodKey]*ledgerPeriod{}, triggers: map[string]int{}}
	l.timetable.param = oneOf(s, schedule.Param{Date: "-1d"}, schedule.Param{Date: "0d"}, schedule.Param{Time: "-1h"})
	l.timetable.param.Name = periodParam
	l.timetable.chooseExpression(s.trial)
	l.timetable.chooseZone(s.trial)
	l.steps = []string{"extract", "load", "mail"}[oneOf(s, 0, 0, 1, 1, 1, 3):]
	if s.hasNeeds {
		l.steps = []string{"load", "mail"}
	}
	l.def.Name = name
	s.schedules = append(s.schedules, l)
}

func (l *scheduleLedger) create() {
	s := l.season
	name := l.def.Name
	if s.hasNeeds {
		l.chooseNeeds()
	}
	l.deadline = oneOf(s, 0, 5*time.Hour+15*time.Minute, 50*time.Hour+15*time.Minute)
	options := []tree.Option{tree.Queue(remoteQueue), tree.Deadline(l.deadline)}
	failsFast := len(l.steps) > 0 && s.chance(0.3)
	if failsFast {
		options = append(options, tree.OnDead(tree.Fail))
	}
	l.proceeds = s.chance(0.3)
	if len(l.steps) > 0 {
		options = append(options, tree.OnMissing(map[bool]tree.MissingPolicy{true: tree.MissingProceed, false: tree.MissingCancel}[l.proceeds]))
	}
	root := tree.New(nightArgs{}, options...)
	for i, step := range l.steps {
		needs := tree.Needs(mapped(l.needs[step], l.declared)...)
		root.Add(tree.New(nightArgs{}, tree.Queue(remoteQueue), tree.Key(step), tree.After(l.steps[max(i-1, 0):i]...), needs))
	}
	l.def = schedule.Definition{Name: name, Job: root, Params: []schedule.Param{l.timetable.param}, Pace: 1_000, ContinueOnFailure: s.chance(0.7)}
	s.logf("%s has the param %+v and the steps %q; deadline: %v, fails fast: %t, proceeds: %t, continues on failure: %t",
		name, l.timetable.param, l.steps, l.deadline, failsFast, l.proceeds, l.def.ContinueOnFailure)
	l.choosePolicies()
	s.check(s.scheduler.Create(s.ctx(), l.definition(), operator()))
}

func (l *scheduleLedger) choosePolicies() {
	l.def.Overlap = oneOf(l, schedule.OverlapSkip, schedule.OverlapQueue, schedule.OverlapWait, schedule.OverlapCancel, schedule.OverlapAllow)
	l.mayCancel = l.mayCancel || l.def.Overlap == schedule.OverlapCancel
	l.def.Missed = oneOf(l, schedule.MissedSkip, schedule.MissedLatest, schedule.MissedAll)
	l.def.Window = 0
	if l.def.Missed == schedule.MissedAll {
		l.def.Window = oneOf(l, 2*oneDay, 100*oneDay) + 15*time.Minute
	}
}

func (l *scheduleLedger) definition() schedule.Definition {
	d := l.def
	d.Cron = l.timetable.expression()
	d.Zone = l.timetable.zone.String()
	l.logf("%s is %q in %s; overlap: %s, missed: %s, window: %v", d.Name, d.Cron, d.Zone, d.Overlap, d.Missed, d.Window)
	return d
}

func (l *scheduleLedger) redefine() {
	l.check(l.scheduler.Update(l.ctx(), l.def.Name, func(d *schedule.Definition) error { *d = l.definition(); return nil }, operator()))
}

func (l *scheduleLedger) changePolicies() bool {
	l.choosePolicies()
	l.redefine()
	return true
}

func (l *scheduleLedger) changeTimetable() bool {
	if l.hasNeeds { // the ledger maps each need to its periods only once
		return false
	}
	old := l.timetable
	oneOf(l, l.timetable.chooseExpression, l.timetable.chooseZone)(l.trial)
	for value, waiting := range l.triggers {
		if waiting > 0 && l.sharesValue(value) { // see trigger
			l.timetable = old
		}
	}
	if old.expression() == l.timetable.expression() && old.zone.String() == l.timetable.zone.String() {
		return false
	}
	l.redefine()
	for _, key := range old.passedOver(&l.timetable, l.now) {
		l.logf("no tick will come for %v", key)
		l.count("period between two definitions")
		l.addTick(l.now, key)
	}
	l.losePendingTicks()
	return true
}

// losePendingTicks enters that a pause or a new timetable drops the ticks that are not queued. The record shows whether a tick is
// queued only if its period has had no other.
func (l *scheduleLedger) losePendingTicks() {
	for _, t := range l.ticks {
		mayBeQueued := t.queued || t.period.current != nil || (t.state == tickWaiting && len(t.period.ticks) > 1)
		if t.isOpen() && !mayBeQueued {
			t.lose()
		}
	}
}

func (l *scheduleLedger) pauseOrResume() bool {
	if !l.toggle("schedule "+l.def.Name, &l.paused, 0.15) {
		return false
	}
	if !l.paused {
		l.check(l.scheduler.Resume(l.ctx(), l.def.Name, operator()))
		return true
	}
	l.check(l.scheduler.Pause(l.ctx(), l.def.Name, operator()))
	l.losePendingTicks()
	for _, t := range l.ticks {
		if t.isOpen() && t.queued && l.def.Overlap != schedule.OverlapWait {
			if l.hasNeeds && l.isStillQueued(t) { // it came while late runs were catching up
				t.state = tickWaiting
			} else {
				t.lose() // it was due before the pause
			}
		}
	}
	return true
}

func (l *scheduleLedger) isStillQueued(t *ledgerTick) bool {
	runs, err := l.scheduler.Runs(l.ctx(), l.def.Name, 0)
	l.check(nil, err)
	return slices.ContainsFunc(runs, func(r schedule.Run) bool { return r.State == schedule.RunQueued && r.ScheduledAt.Equal(t.at) })
}

// recentOf chooses among the last items, so that actions meet on the same periods.
func recentOf[T any](s *trial, items []T) T {
	return oneOf(s, items[max(len(items)-oneOf(s, 2, 6, 30), 0):]...)
}

func (l *scheduleLedger) trigger() bool {
	options := schedule.TriggerOptions{Overlap: schedule.OverlapAllow}
	value := l.timetable.valueAt(l.now)
	// After a change of zone, a time may no longer be a whole hour, and a trigger would cut it.
	if len(l.periods) > 0 && l.timetable.param.Date != "" && l.chance(0.7) {
		value = recentOf(l.trial, l.periodKeys()).value
		options = schedule.TriggerOptions{Params: map[string]string{periodParam: value}}
	} else if ticks := l.timetable.ticks(l.now.Add(-4*oneDay), l.now); len(ticks) > 0 && l.chance(0.5) {
		value = l.timetable.valueAt(oneOf(l, ticks...))
		options.Params = map[string]string{periodParam: value}
	}
	options.Allow = allStops()
	if l.sharesValue(value) { // the run would have no period, which the ledger cannot follow
		return false
	}
	run, err := l.scheduler.TriggerWith(l.ctx(), l.def.Name, options, operator())
	l.check(nil, err)
	l.logf("trigger %s with %+v: %s", l.def.Name, options, run.State)
	if run.State != schedule.RunSkipped {
		l.triggers[value]++
	}
	return true
}

// sharesValue reports whether several ticks have a value, or had it under an earlier timetable.
func (l *scheduleLedger) sharesValue(value string) bool {
	return len(l.timetable.hours) > 1 || slices.ContainsFunc(l.periodKeys(), func(k periodKey) bool { return k.value == value && k.position > 0 })
}

// maybeStep returns a step with the probability p, and otherwise "".
func (l *scheduleLedger) maybeStep(p float64) string {
	if len(l.steps) == 0 || !l.chance(p) {
		return ""
	}
	return oneOf(l, l.steps...)
}

// rerunRequest is a rerun that the operator is making.
type rerunRequest struct {
	from, skip string
	replace    bool
	sources    []*ledgerRun
	started    []*ledgerRun
}

func (l *scheduleLedger) askRerun(sources ...*ledgerRun) *rerunRequest {
	q := &rerunRequest{from: l.maybeStep(0.6), skip: l.maybeStep(0.3), replace: l.chance(0.6), sources: sources}
	l.logf("rerun %v from %q, skip %q, replace: %t", sources, q.from, q.skip, q.replace)
	return q
}

func (q *rerunRequest) skipped() []string {
	return slices.DeleteFunc([]string{q.skip}, func(step string) bool { return step == "" })
}

func (q *rerunRequest) enter(r, source *ledgerRun) {
	l := r.schedule
	l.requiref(slices.Contains(q.sources, source), "nobody asked for tree %d", r.id)
	r.period = source.period
	twice := slices.ContainsFunc(q.started, func(other *ledgerRun) bool { return other.period == r.period })
	l.requiref(!twice, "one rerun repeats %v twice", r.period.key)
	if source.isLive() {
		l.requiref(q.replace && source.hasFailed(), "%v is rerun while it is live", source)
		l.count("rerun with replace")
	}
	// An earlier step that is unfinished runs too, and so do the steps after it.
	from := slices.IndexFunc(l.steps, func(step string) bool {
		return q.from == "" || step == q.from || (!source.outcomes[step].isDone() && (r.has(step) || step == q.skip))
	})
	r.inherit(source, l.steps[max(from, 0):], q.skip)
	q.started = append(q.started, r)
}

// lookAfterRerun enters the trees of a rerun, and reports whether there are any.
func (l *scheduleLedger) lookAfterRerun(q *rerunRequest) bool {
	l.rerun = q
	l.look()
	l.rerun = nil
	return len(q.started) > 0
}

func (l *scheduleLedger) rerunOne() bool {
	runs := l.runsThat(oneOf(l, (*ledgerRun).wentWrong, func(r *ledgerRun) bool { return !r.isLive() }))
	if len(runs) == 0 {
		return false
	}
	q := l.askRerun(recentOf(l.trial, runs))
	_, err := l.store.RerunTree(l.ctx(), q.sources[0].id, store.RerunOptions{
		FromKey: q.from, Skip: q.skipped(), Replace: q.replace, Allow: allStops(),
	}, operator())
	if errors.Is(err, store.ErrRerunRefused) || errors.Is(err, store.ErrNotFound) {
		l.logf("refused: %v", err)
		return false
	}
	l.check(nil, err)
	return l.lookAfterRerun(q)
}

func (l *scheduleLedger) rerunMany() bool {
	runs := l.runsThat(func(*ledgerRun) bool { return true })
	if len(runs) < 4 {
		return false
	}
	q := l.askRerun(runs[len(runs)-4:]...)
	b, err := l.store.StartRerunBulk(l.ctx(), store.RerunBulkSpec{
		Where: []string{"schedule=" + l.def.Name, fmt.Sprint("id>=", int64(q.sources[0].id))}, RerunOptions: store.RerunOptions{FromKey: q.from, Skip: q.skipped(), Replace: q.replace, Allow: allStops()},
	}, operator())
	l.check(nil, err)
	l.check(l.letters.Run(l.ctx(), b.ID, nil))
	started := l.lookAfterRerun(q)
	l.bulk = b.ID
	l.bulkRuns = q.started
	return started
}

func (s *season) cancelRun() bool {
	live := oneOf(s, s.schedules...).runsThat((*ledgerRun).isLive)
	return len(live) > 0 && s.cancelTree(oneOf(s, live...))
}

func (s *season) cancelTree(r *ledgerRun) bool {
	s.logf("cancel %v", r)
	r.named = true
	s.check(s.client.Cancel(s.ctx(), r.id, store.ScopeTree, operator()))
	return true
}

// onDeadLetter returns an action that applies do to a dead letter.
func (s *season) onDeadLetter(do func(*ledgerRun, seenJob) bool) func() bool {
	return func() bool {
		var dead []seenJob
		for _, r := range s.runs {
			for _, step := range append([]string{rootStep}, r.schedule.steps...) {
				if r.jobs[step].Dead {
					dead = append(dead, r.jobs[step])
				}
			}
		}
		if len(dead) == 0 {
			return false
		}
		j := recentOf(s.trial, dead)
		r := s.runOf(j.Root)
		r.named = do(r, j)
		s.finishTerminations()
		return r.named
	}
}

func (s *season) retryByID(r *ledgerRun, j seenJob) bool {
	got, err := s.letters.Retry(s.ctx(), operator(), dlq.Options{Again: true, Allow: allStops()}, j.ID)
	s.check(nil, err)
	s.logf("retry %q of %v: refused %v", j.Key, r, got.Refused)
	return got.Jobs > 0
}

func (s *season) retryByFilter() bool {
	if !slices.ContainsFunc(s.runs, (*ledgerRun).hasFailed) {
		return false
	}
	s.logf("retry all dead letters")
	spec := dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{All: true}, Options: dlq.Options{Again: true, Allow: allStops()}}
	b, err := s.letters.Start(s.ctx(), operator(), spec)
	s.check(nil, err)
	s.check(s.letters.Run(s.ctx(), b.ID, nil))
	return true
}

func (s *season) dismissStep(r *ledgerRun, j seenJob) bool {
	got, err := s.letters.Dismiss(s.ctx(), decider(), dlq.Decision{Filter: dlq.Filter{IDs: []tree.ID{j.ID}}})
	s.check(nil, err)
	return got.Changed > 0 && r.enterDecision(j.Key, stepDismissed)
}

func (s *season) completeStep(r *ledgerRun, j seenJob) bool {
	got, err := s.letters.Complete(s.ctx(), decider(), dlq.Decision{Filter: dlq.Filter{IDs: []tree.ID{j.ID}}}, json.RawMessage("1"))
	s.check(nil, err)
	return got.Changed > 0 && r.enterDecision(j.Key, stepByOperator)
}

func (s *season) deleteStep(r *ledgerRun, j seenJob) bool {
	got, err := s.letters.Delete(s.ctx(), operator(), j.ID)
	s.check(nil, err)
	return got.Entries > 0 && r.enterDecision(j.Key, stepDeleted)
}

func (r *ledgerRun) enterDecision(step string, outcome stepOutcome) bool {
	r.schedule.logf("step %q of %v is %s", step, r, outcome)
	r.outcomes[step] = outcome
	if outcome == stepByOperator {
		r.enterCompletion(step)
	}
	if outcome != stepDeleted {
		r.decided = append(r.decided, step)
	}
	return true
}
