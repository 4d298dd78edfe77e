package schedule_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// behindSlowRun creates a schedule under OverlapWait, whose run of day 1 lasts until day n.
func (f *fixture) behindSlowRun(def schedule.Definition, n int) {
	def.Overlap = schedule.OverlapWait
	f.create(def)
	for i := range n {
		f.at(f.on(i + 1))
	}
}

// endInTurn cancels one run after another, and returns them. It fails if two could work at once.
func (f *fixture) endInTurn() (ended []tree.ID) {
	f.t.Helper()
	for {
		f.runDue(f.Scheduler)
		roots := column[tree.ID](f, `SELECT DISTINCT root_id FROM coppice.jobs WHERE state = 'ready' AND NOT held`)
		if len(roots) == 0 {
			return ended
		}
		require.Len(f.t, roots, 1)
		_, err := f.client.Cancel(f.t.Context(), roots[0], engine.ScopeTree, ann())
		require.NoError(f.t, err)
		ended = append(ended, roots[0])
	}
}

func (f *fixture) redefineWith(edit func(*schedule.Definition)) {
	f.t.Helper()
	_, err := f.Update(f.t.Context(), "s", func(def *schedule.Definition) error {
		edit(def)
		return nil
	}, ann())
	require.NoError(f.t, err)
}

func (f *fixture) triggerUnder(policy schedule.OverlapPolicy) scheduletype.RunState {
	f.t.Helper()
	run, err := f.TriggerWith(f.t.Context(), "s", schedule.TriggerOptions{Overlap: policy}, ann())
	require.NoError(f.t, err)
	return run.State
}

func TestOverlapWaitRunsEveryTickInOrder(t *testing.T) { //nolint:tparallel // the scenarios share one database
	testspeed.Slow(t)
	t.Parallel()
	scenarios(t, map[string]func(*fixture){
		"a waiting tick is not missed": func(f *fixture) {
			f.behindSlowRun(schedule.Definition{Missed: schedule.MissedSkip, Window: time.Hour}, 5)
			f.requireLag(3 * day)
			require.False(f.t, f.get().Overdue)
			require.Contains(f.t, f.status(), "4 ticks not run")
			f.endInTurn()
			require.Equal(f.t, []int{1, 2, 3, 4, 5}, f.insertedDays())
			f.requireLag(0)
		},
		"by default an outage loses nothing": func(f *fixture) {
			f.behindSlowRun(schedule.Definition{}, 1)
			for i := range 3 {
				f.at(f.on(4).Add(time.Duration(i+1) * time.Hour))
			}
			f.endInTurn()
			require.Equal(f.t, []int{1, 2, 3, 4}, f.insertedDays())
		},
		"another policy applies to the outage only": func(f *fixture) {
			f.behindSlowRun(schedule.Definition{Missed: schedule.MissedLatest}, 3)
			f.at(f.on(6))
			f.requireRuns("1 running", "2 queued", "3 queued", "4-5 missed", "6 queued")
		},
		"a pause holds the backlog, but no trigger": func(f *fixture) {
			f.behindSlowRun(schedule.Definition{PauseOnFailure: true}, 3)
			f.kill(f.get().Last.JobID)
			require.Zero(f.t, f.at(f.on(4)))
			require.Equal(f.t, schedule.RunRunning, f.triggerUnder(""))
			require.Len(f.t, f.endInTurn(), 1)
			_, err := f.Resume(f.t.Context(), "s", ann())
			require.NoError(f.t, err)
			f.endInTurn()
			f.requireRuns("1 dead", "2 cancelled", "3 cancelled", "trigger cancelled", "4 paused")
		},
		"triggers wait too, and one that cancels replaces none": func(f *fixture) {
			f.behindSlowRun(schedule.Definition{}, 2)
			require.Equal(f.t, schedule.RunQueued, f.triggerUnder(""))
			f.triggerUnder(schedule.OverlapCancel)
			f.runDue(f.Scheduler)
			f.requireRuns("1 cancelled", "2 queued", "trigger queued", "trigger running")
			require.Len(f.t, f.endInTurn(), 3)
		},
		"a backfill passes a paused backlog, and repeats none of it": func(f *fixture) {
			f.behindSlowRun(schedule.Definition{Missed: schedule.MissedSkip, Params: []schedule.Param{{Name: "day", Date: "0d"}}}, 1)
			f.at(f.on(3))
			_, err := f.Pause(f.t.Context(), "s", ann())
			require.NoError(f.t, err)
			_, err = f.Backfill(f.t.Context(), "s", schedule.BackfillOptions{From: f.on(1), To: f.on(3)}, ann())
			require.NoError(f.t, err)
			f.endInTurn()
			require.Zero(f.t, f.at(f.on(3).Add(time.Hour)))
			require.Equal(f.t, []int{1, 2}, f.insertedDays())
			_, err = f.Resume(f.t.Context(), "s", ann())
			require.NoError(f.t, err)
			f.endInTurn()
			require.Equal(f.t, []int{1, 2, 3}, f.insertedDays())
		},
		"a new expression keeps the backlog": func(f *fixture) {
			f.behindSlowRun(schedule.Definition{}, 3)
			f.redefineWith(func(def *schedule.Definition) { def.Cron = "0 3 * * *" })
			f.endInTurn()
			require.Equal(f.t, []int{1, 2, 3}, f.insertedDays())
		},
		"new bounds or another policy drop it": func(f *fixture) {
			f.behindSlowRun(schedule.Definition{}, 3)
			f.redefineWith(func(def *schedule.Definition) { def.Start = f.on(3) })
			f.requireRuns("1 running", "2 overlap", "3 queued")
			f.redefineWith(func(def *schedule.Definition) { def.Overlap = schedule.OverlapSkip })
			f.requireRuns("1 running", "2 overlap", "3 overlap")
		},
		"ticks stay pending behind a full backlog": func(f *fixture) {
			f.behindSlowRun(schedule.Definition{}, 1)
			f.exec(`INSERT INTO coppice.schedule_runs (schedule, scheduled_at, through_at, ticks, cause, state, on_overlap)
				SELECT 's', now(), now(), 1, 'trigger', 'queued', 'wait' FROM generate_series(1, 1000)`)
			f.at(f.on(2))
			require.Equal(f.t, f.on(2), f.get().Next[0])
			require.Equal(f.t, schedule.RunSkipped, f.triggerUnder(""))
			f.endLast()
			f.runDue(f.Scheduler)
			require.Equal(f.t, f.on(3), f.get().Next[0])
			require.Zero(f.t, f.get().TicksMissed)
		},
	})
}
