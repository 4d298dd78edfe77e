package product

import (
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Schedules inserts a tree every hour and on request. Its jobs know their tick, and its runs overlap only if allowed.
func (s features) Schedules() feature {
	name, scheduler := fmt.Sprint("hourly-", s.seed), s.env.Scheduler()
	overlap := oneOf(s.scenario, schedule.OverlapSkip, schedule.OverlapQueue, schedule.OverlapCancel, schedule.OverlapAllow)
	var root *plan
	ticks := map[*job]time.Time{}
	trigger := atMost(3, func(*job) bool {
		run, err := scheduler.Trigger(s.ctx(), name, "", operator())
		s.check(nil, err)
		s.logf("trigger the schedule: %s", run.State)
		return run.JobID != 0
	})
	inOtherRun := func(j *job) func(*job) bool {
		return func(other *job) bool {
			return j.root().plan == root && other.root().plan == root && other.root() != j.root()
		}
	}
	retried := func(j *job) bool { return first(j.root().branch(), func(j *job) bool { return j.restored }) != nil }
	// A retried run starts early if it is released, or if another waits behind it in a group.
	mayStartEarly := func(j *job) bool {
		grouped := slices.ContainsFunc(root.branch(), func(p *plan) bool { return p.fields["group"] != nil })
		return retried(j) && (j.root().released || grouped)
	}
	// The undo job of a retried run may itself be held until the current run has ended.
	waitsForTurn := func(undo *job) bool {
		row, err := s.store.Job(s.ctx(), undo.id)
		s.check(nil, err)
		return row.Held && row.State != tree.Running && (undo.restored || retried(undo.failed))
	}
	return feature{
		events: []string{"scheduled by " + string(schedule.CauseTick)},
		setUp: func() {
			root = s.newTree()
			s.logf("schedule with overlap %s%v", overlap, root)
			now, err := deadletter.Now(s.ctx(), pgdb.Of(s.store))
			s.check(nil, err)
			cron := fmt.Sprintf("%d * * * *", now.UTC().Add(30*time.Minute).Minute())
			s.check(scheduler.Create(s.ctx(), schedule.Definition{Name: name, Cron: cron, Overlap: overlap, Job: root.node()}, operator()))
		},
		actions: []action{{"trigger", 3, func() bool { return trigger(nil) }}},
		afterAction: func() { // a waiting tick would otherwise start by the real clock
			s.check(scheduler.RunDue(s.ctx()))
			s.observe()
		},
		onStart: func(a *attempt) {
			j := a.job
			if j.origin.plan != root {
				return
			}
			others := slices.DeleteFunc(s.runningBeside(inOtherRun(j)), mayStartEarly)
			if len(others) > 0 && overlap != schedule.OverlapAllow && !mayStartEarly(j) {
				s.violatef("%v overlaps %v of another run", j, others)
			}
			undo := first(s.jobs, func(u *job) bool {
				return u.live() && u.failed != nil && u.failed.undoJob() == u && inOtherRun(j)(u.failed) && !waitsForTurn(u)
			})
			if undo != nil && overlap != schedule.OverlapAllow && !mayStartEarly(j) && !mayStartEarly(undo.failed) && !undo.released {
				s.breachf(noMixing, "%v runs beside %v, which undoes another run of its schedule", j, undo)
			}
			if a.info == nil {
				return
			}
			tick, err := schedule.TickOf(s.ctx(), a.info)
			want, known := ticks[j.origin]
			if err != nil || tick.Schedule != name || known && !tick.Time.Equal(want) {
				s.violatef("%v has lost its tick: %v, %v", j, tick, err)
			}
			ticks[j.origin] = tick.Time
			s.count("scheduled by " + string(tick.Cause))
		},
		reasons: map[store.Because]func(*job, store.Obstacle) bool{
			store.BecauseHeld: func(j *job, _ store.Obstacle) bool {
				return overlap != schedule.OverlapAllow && retried(j) && first(s.where((*job).live), inOtherRun(j)) != nil
			},
		},
		windDown: func() { s.check(scheduler.Pause(s.ctx(), name, operator())) },
		tearDown: func() { s.check(nil, scheduler.Delete(s.ctx(), name, operator())) },
	}
}
