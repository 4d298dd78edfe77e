package schedule_test

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/tree"
)

func TestTicks(t *testing.T) { //nolint:tparallel // the scenarios share a database
	t.Parallel()
	scenarios(t, map[string]func(*fixture){
		"many processes insert a tick once": func(f *fixture) {
			f.create(schedule.Definition{Overlap: schedule.OverlapAllow, Job: tree.New(note{}).Add(tree.New(note{}), tree.New(note{}))})
			require.Zero(f.t, f.at(f.on(1).Add(-time.Hour)))
			for n := 1; n <= 3; n++ {
				f.travel(f.on(n))
				var started atomic.Int64
				var wg sync.WaitGroup
				for range 5 {
					s := f.process("")
					wg.Go(func() {
						n, err := s.RunDue(f.t.Context())
						assert.NoError(f.t, err)
						started.Add(int64(n))
					})
				}
				wg.Wait()
				require.EqualValues(f.t, 1, started.Load())
			}
			require.Equal(f.t, []int{1, 2, 3}, f.insertedDays())
			require.Len(f.t, column[int](f, `SELECT 1 FROM coppice.jobs WHERE meta ->> 'coppice.schedule' = 's'`), 9)
			s := f.get()
			require.Equal(f.t, []any{f.on(3), f.on(4), 10, int64(3)}, []any{s.Last.ScheduledAt, s.Next[0], len(s.Next), s.RunsStarted})
		},
		"a tick that cannot be recorded inserts nothing": func(f *fixture) {
			f.create(schedule.Definition{})
			f.exec(`ALTER TABLE coppice.schedule_runs ADD CONSTRAINT refuse CHECK (false)`)
			f.travel(f.on(1))
			_, err := f.RunDue(f.t.Context())
			f.exec(`ALTER TABLE coppice.schedule_runs DROP CONSTRAINT refuse`)
			require.ErrorContains(f.t, err, "refuse")
			require.Empty(f.t, f.insertedDays())
			require.Equal(f.t, 1, f.runDue(f.Scheduler))
		},
		"an error outlasts the tick that it cost, and no more": func(f *fixture) {
			f.create(schedule.Definition{Missed: schedule.MissedSkip, PauseOnFailure: true})
			f.at(f.on(1))
			f.exec(`UPDATE coppice.schedules SET error = 'over quota'`)
			f.at(f.on(2).Add(time.Hour))
			require.Equal(f.t, "over quota", f.get().Error)
			f.runDue(f.Scheduler)
			require.Empty(f.t, f.get().Error)
		},
		"parameters may be sent as text, as behind a pooler": func(f *fixture) {
			config := f.db.Pool.Config()
			config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeSimpleProtocol
			config.ConnConfig.RuntimeParams["datestyle"], config.ConnConfig.RuntimeParams["timezone"] = "German", "Asia/Kathmandu"
			pool, err := pgxpool.NewWithConfig(f.t.Context(), config)
			require.NoError(f.t, err)
			defer pool.Close()
			client, err := engine.NewClient(pool, engine.ClientConfig{})
			require.NoError(f.t, err)
			f.Scheduler, err = schedule.New(client, schedule.Config{Schedules: []schedule.Definition{f.version("it's")}})
			require.NoError(f.t, err)
			f.runDue(f.Scheduler)
			f.at(f.on(2))
			_, err = f.Backfill(f.t.Context(), "s", schedule.BackfillOptions{From: f.on(1), To: f.on(2)}, ann())
			require.NoError(f.t, err)
			f.runDue(f.Scheduler)
			f.requireRuns("1 missed", "2 running", "1 running")
			f.requireVersion("it's")
		},
		"the end is inclusive": func(f *fixture) {
			f.daily(schedule.Definition{})
			f.create(schedule.Definition{End: f.on(2), Overlap: schedule.OverlapAllow})
			require.Equal(f.t, []time.Time{f.on(1), f.on(2)}, f.get().Next)
			require.Equal(f.t, []int{1, 1, 0}, []int{f.at(f.on(1)), f.at(f.on(2)), f.at(f.on(9))})
			require.Equal(f.t, schedule.Ended, f.get().State)
			_, err := f.Update(f.t.Context(), "s", func(d *schedule.Definition) error { d.End = time.Time{}; return nil }, ann())
			require.NoError(f.t, err)
			require.Equal(f.t, f.on(10), f.get().Next[0], "ticks after the former end were never due")
		},
		"jitter delays the insert and not the scheduled time": func(f *fixture) {
			f.create(schedule.Definition{Jitter: 12 * time.Hour, Missed: schedule.MissedSkip})
			due := column[time.Time](f, `SELECT due_at FROM coppice.schedules`)[0]
			require.WithinRange(f.t, due, f.on(1).Add(time.Microsecond), f.on(1).Add(12*time.Hour))
			require.Equal(f.t, []int{0, 1}, []int{f.at(due.Add(-time.Minute)), f.at(due)})
			require.Equal(f.t, f.on(1), f.get().Last.ScheduledAt)
		},
		"missed ticks are skipped": func(f *fixture) {
			f.create(schedule.Definition{Missed: schedule.MissedSkip})
			f.travel(f.on(3).Add(time.Hour))
			require.True(f.t, f.get().Overdue)
			require.Zero(f.t, f.runDue(f.Scheduler))
			require.False(f.t, f.get().Overdue)
			require.Equal(f.t, 1, f.at(f.on(5)))
			f.requireRuns("1-4 missed", "5 running")
			require.EqualValues(f.t, 4, f.get().TicksMissed)
		},
		"the latest missed tick runs, within the window": func(f *fixture) {
			f.create(schedule.Definition{Window: 2 * time.Hour})
			f.at(f.on(3).Add(time.Hour))
			f.at(f.on(4).Add(3 * time.Hour))
			f.requireRuns("1-2 missed", "3 running", "4 missed")
		},
		"all missed ticks in the window run, paced": func(f *fixture) {
			f.create(schedule.Definition{Missed: schedule.MissedAll, Window: 3 * day, Pace: 0.01, Overlap: schedule.OverlapAllow})
			back := f.on(5).Add(time.Hour)
			require.Equal(f.t, []int{1, 0, 1, 1, 0}, []int{
				f.at(back), f.at(back.Add(time.Second)), f.at(back.Add(3 * time.Minute)),
				f.at(back.Add(time.Hour)), f.at(back.Add(2 * time.Hour)),
			})
			f.requireRuns("1-2 missed", "3 running", "4 running", "5 running")
		},
		"a paced backlog is lag, until a pause": func(f *fixture) {
			f.create(schedule.Definition{Missed: schedule.MissedAll, Window: 9 * day, Pace: 0.001, Overlap: schedule.OverlapAllow})
			f.at(f.on(3))
			f.requireLag(day)
			_, err := f.Pause(f.t.Context(), "s", ann())
			require.NoError(f.t, err)
			f.requireLag(0)
		},
		"missed ticks wait for each other instead of overlapping": func(f *fixture) {
			f.create(schedule.Definition{Missed: schedule.MissedAll, Window: 9 * day})
			require.Equal(f.t, []int{1, 0}, []int{f.at(f.on(2).Add(time.Hour)), f.at(f.on(2).Add(2 * time.Hour))})
			require.False(f.t, f.get().Overdue)
			f.requireLag(2 * time.Hour)
			f.endLast()
			f.runDue(f.Scheduler)
			f.requireLag(0)
			f.requireRuns("1 cancelled", "2 running")
		},
		"a held dedup key skips the tick": func(f *fixture) {
			f.create(schedule.Definition{Overlap: schedule.OverlapAllow, Job: tree.New(note{}).Add(tree.New(note{}, tree.Dedup("k")))})
			f.at(f.on(1))
			f.at(f.on(2))
			f.requireRuns("1 running", "2 duplicate")
		},
		"the record of runs is bounded": func(f *fixture) {
			f.create(schedule.Definition{})
			f.at(f.on(1))
			f.exec(`INSERT INTO coppice.schedule_runs (schedule, scheduled_at, through_at, ticks, cause, state, started_at, job_id)
				SELECT 's', now(), now(), 1, 'trigger', 'completed', now(), -n FROM generate_series(1, 150) n;
				INSERT INTO coppice.schedule_runs (schedule, scheduled_at, through_at, ticks, cause, state, reason)
				SELECT 's', now(), now(), 1, 'trigger', 'skipped', 'overlap' FROM generate_series(1, 150)`)
			require.Zero(f.t, f.at(f.on(2)))
			require.Equal(f.t, []string{"completed 100", "running 1", "skipped 100"},
				column[string](f, `SELECT state || ' ' || count(*) FROM coppice.schedule_runs GROUP BY state ORDER BY 1`))
		},
	})
}

func TestOverlap(t *testing.T) { //nolint:tparallel // the scenarios share a database
	t.Parallel()
	pipeline := func() *tree.Node { return tree.New(note{}, tree.KeepFor(0)).Add(tree.New(note{})) }
	scenarios(t, map[string]func(*fixture){
		"a stalled tree is in progress": func(f *fixture) {
			f.create(schedule.Definition{Job: pipeline()})
			f.at(f.on(1))
			f.kill(f.get().Last.JobID + 1)
			f.at(f.on(2))
			f.at(f.on(3))
			f.requireRuns("1 stalled", "2-3 overlap")
		},
		"a stalled tree that holds up ticks is logged once": func(f *fixture) {
			var log strings.Builder
			var err error
			f.Scheduler, err = schedule.New(f.client, schedule.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			require.NoError(f.t, err)
			f.create(schedule.Definition{Job: pipeline(), Missed: schedule.MissedAll, Window: 9 * day})
			f.at(f.on(1))
			f.kill(f.get().Last.JobID + 1)
			f.at(f.on(2).Add(time.Hour))
			f.at(f.on(3).Add(time.Hour))
			f.requireRuns("1 stalled")
			require.Equal(f.t, 1, strings.Count(log.String(), "until its stalled tree is retried or cancelled"), log.String())
			require.Contains(f.t, log.String(), "root_id="+f.get().Last.JobID.String())
		},
		"a dead root is not, until it is retried": func(f *fixture) {
			f.create(schedule.Definition{})
			f.at(f.on(1))
			first := f.get().Last.JobID
			f.kill(first)
			f.at(f.on(2))
			f.endLast()
			f.requireRuns("1 dead", "2 cancelled")
			_, err := dlq.New(f.client.Store()).Retry(f.t.Context(), ann(), dlq.Options{}, first)
			require.NoError(f.t, err)
			f.at(f.on(3))
			f.requireRuns("1 running", "2 cancelled", "3 overlap")
		},
		"one tick is queued": func(f *fixture) {
			f.create(schedule.Definition{Overlap: schedule.OverlapQueue, Job: pipeline()})
			for n := 1; n <= 4; n++ {
				f.at(f.on(n))
			}
			f.requireRuns("1 running", "2 queued", "3-4 overlap")
			f.endLast()
			f.runDue(f.Scheduler)
			f.requireRuns("1 ended", "2 running", "3-4 overlap")
			require.Equal(f.t, []int{2}, f.insertedDays())
		},
		"the previous tree is cancelled first": func(f *fixture) {
			f.create(schedule.Definition{Overlap: schedule.OverlapCancel, Job: tree.New(note{}).Add(tree.New(note{}), tree.New(note{}))})
			f.at(f.on(1))
			f.kill(f.get().Last.JobID + 1)
			f.at(f.on(2))
			f.requireRuns("1 cancelled", "2 queued")
			f.runDue(f.Scheduler)
			f.requireRuns("1 cancelled", "2 running")
		},
		"a trigger follows the policy or its own": func(f *fixture) {
			f.create(schedule.Definition{Paused: true})
			var states []scheduletype.RunState
			for _, overlap := range []schedule.OverlapPolicy{"", "", schedule.OverlapAllow, schedule.OverlapQueue, schedule.OverlapCancel} {
				run, err := f.Trigger(f.t.Context(), "s", overlap, ann())
				require.NoError(f.t, err)
				states = append(states, run.State)
			}
			require.Equal(f.t, []scheduletype.RunState{"running", "skipped", "running", "queued", "queued"}, states)
			f.runDue(f.Scheduler)
			f.requireRuns("trigger cancelled", "trigger overlap", "trigger cancelled", "trigger overlap", "trigger running")
		},
		"a pause skips its ticks and the queued one": func(f *fixture) {
			f.create(schedule.Definition{Overlap: schedule.OverlapQueue})
			f.at(f.on(1))
			f.at(f.on(2))
			s, err := f.Pause(f.t.Context(), "s", schedule.By{Actor: "ann", Reason: "maintenance"})
			require.NoError(f.t, err)
			require.Equal(f.t, []any{schedule.Paused, "ann", "maintenance"}, []any{s.State, s.PausedBy, s.Note})
			f.endLast()
			require.Zero(f.t, f.at(f.on(4).Add(time.Hour)))
			require.False(f.t, f.get().Overdue)
			_, err = f.Resume(f.t.Context(), "s", ann())
			require.NoError(f.t, err)
			require.Equal(f.t, []int{0, 1}, []int{f.runDue(f.Scheduler), f.at(f.on(5))})
			f.requireRuns("1 cancelled", "2-4 paused", "5 running")
			require.Equal(f.t, []string{"schedule_create", "schedule_pause", "schedule_resume"}, f.audited())
		},
		"a failure pauses the schedule once, without a history": func(f *fixture) {
			f.create(schedule.Definition{PauseOnFailure: true, Overlap: schedule.OverlapAllow, Job: pipeline()})
			f.at(f.on(1))
			f.endLast()
			for n, state := range []string{"dead", "stalled"} {
				require.Equal(f.t, 1, f.at(f.on(2+2*n)))
				f.kill(f.get().Last.JobID + tree.ID(n))
				require.Zero(f.t, f.at(f.on(3+2*n)))
				require.Contains(f.t, f.get().Note, "is "+state)
				_, err := f.Resume(f.t.Context(), "s", ann())
				require.NoError(f.t, err)
			}
			f.at(f.on(6))
			f.requireRuns("1 ended", "2 dead", "3 paused", "4 stalled", "5 paused", "6 running")
		},
	})
}

func TestBackfill(t *testing.T) { //nolint:tparallel // the scenarios share a database
	t.Parallel()
	backfill := func(f *fixture, o schedule.BackfillOptions) schedule.Backfill {
		b, err := f.Backfill(f.t.Context(), "s", o, ann())
		require.NoError(f.t, err)
		return b
	}
	scenarios(t, map[string]func(*fixture){
		"it counts first, and runs no tick twice": func(f *fixture) {
			f.create(schedule.Definition{Overlap: schedule.OverlapAllow})
			f.at(f.on(2))
			f.at(f.on(5))
			f.exec(`DELETE FROM coppice.schedule_runs`) // as if they had been pruned
			o := schedule.BackfillOptions{From: f.on(1), To: f.on(99), Pace: 0.01, DryRun: true}
			b := backfill(f, o)
			require.Equal(f.t, []int64{3, 2}, []int64{b.Ticks, b.AlreadyRun})
			require.Nil(f.t, f.get().Backfill)
			o.DryRun = false
			backfill(f, o)
			_, err := f.Backfill(f.t.Context(), "s", o, ann())
			require.ErrorIs(f.t, err, schedule.ErrConflict)
			for n := range 4 {
				f.Scheduler = f.process("")
				require.Equal(f.t, []int{min(1, 3-n), 0}, []int{f.at(f.on(5).Add(time.Duration(n+1) * time.Hour)), f.runDue(f.Scheduler)})
			}
			require.Equal(f.t, []int{2, 5, 1, 3, 4}, f.insertedDays())
			require.EqualValues(f.t, 3, f.get().Backfill.Done)
			require.NotZero(f.t, f.get().Backfill.FinishedAt)
			require.Zero(f.t, backfill(f, o).Ticks)
			o.Rerun = true
			_, err = f.Backfill(f.t.Context(), "s", o, ann())
			require.ErrorIs(f.t, err, tree.ErrStopped, "the runs have not ended")
			o.Allow = "pending"
			require.EqualValues(f.t, 5, backfill(f, o).Ticks)
		},
		"a tick that it ran first does not run again": func(f *fixture) {
			f.create(schedule.Definition{Overlap: schedule.OverlapAllow, Missed: schedule.MissedAll, Window: 9 * day, Pace: 0.001})
			f.travel(f.on(4).Add(time.Hour))
			backfill(f, schedule.BackfillOptions{From: f.on(1), To: f.on(4), Pace: 1000})
			for n := range 8 {
				f.at(f.on(4).Add(time.Hour + time.Duration(n+1)*10*time.Minute))
			}
			require.Equal(f.t, []int{1, 2, 3, 4}, slices.Sorted(slices.Values(f.insertedDays())))
		},
		"its runs do not overlap, and a regular tick goes first": func(f *fixture) {
			f.create(schedule.Definition{Missed: schedule.MissedSkip})
			f.at(f.on(2).Add(time.Hour))
			backfill(f, schedule.BackfillOptions{From: f.on(1), To: f.on(2)})
			require.Equal(f.t, []int{1, 0}, []int{f.runDue(f.Scheduler), f.at(f.on(3))})
			for range 2 {
				f.endLast()
				require.Equal(f.t, 1, f.runDue(f.Scheduler))
			}
			require.Equal(f.t, []int{1, 3, 2}, f.insertedDays())
		},
		"it runs in a paused schedule, and a later pause holds it": func(f *fixture) {
			f.create(schedule.Definition{Paused: true, Overlap: schedule.OverlapAllow, Pace: 0.01})
			f.travel(f.on(5))
			backfill(f, schedule.BackfillOptions{From: f.on(1), To: f.on(4)})
			require.Equal(f.t, 1, f.runDue(f.Scheduler))
			_, err := f.Pause(f.t.Context(), "s", ann())
			require.NoError(f.t, err)
			require.Zero(f.t, f.at(f.on(5).Add(time.Hour)))
			_, err = f.Resume(f.t.Context(), "s", ann())
			require.NoError(f.t, err)
			require.Equal(f.t, 1, f.runDue(f.Scheduler))
			b, err := f.CancelBackfill(f.t.Context(), "s", ann())
			require.NoError(f.t, err)
			require.Equal(f.t, []any{true, int64(2), 0}, []any{b.Cancelled, b.Done, f.at(f.on(5).Add(2 * time.Hour))})
			require.Subset(f.t, f.audited(), []string{"schedule_backfill", "schedule_backfill_cancel"})
		},
		"bad ranges are refused": func(f *fixture) {
			_, err := f.Create(f.t.Context(), schedule.Definition{Name: "s", Cron: "@every 1s", Job: tree.New(note{})}, ann())
			require.NoError(f.t, err)
			now := time.Now()
			for want, o := range map[string]schedule.BackfillOptions{
				"needs a start":    {To: now},
				"before its start": {From: now, To: now.Add(-day)},
				"in the future":    {From: now.Add(day), To: now.Add(2 * day)},
				"more than 100000": {From: now.Add(-2 * day), To: now},
				"invalid pace":     {From: now.Add(-day), To: now, Pace: -1},
			} {
				_, err := f.Backfill(f.t.Context(), "s", o, ann())
				require.ErrorIs(f.t, err, schedule.ErrInvalid)
				require.ErrorContains(f.t, err, want)
			}
		},
	})
}
