package schedule_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestBackfillOfMissingPeriods(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	missing := schedule.BackfillOptions{Missing: true}
	backfillScenarios(t, map[string]func(*backfills){
		"with a retry it makes up every night, and repeats no step": func(b *backfills) {
			b.runNight(1)
			b.runNight(4, "mail")
			b.loseNight(5)
			b.at(march(6, 4))
			b.passDeadlines()
			b.requireMissingDays("02", "03", "04", "05", "06")
			plan := b.begin(missing)
			require.Equal(b.t, []string{"2099-03-02..2099-03-03,2099-03-05..2099-03-06", "2099-03-04", "2099-03-05"},
				[]string{plan.Periods, plan.Retryable, plan.Continued})
			b.requireWork("load 02", "mail 02", "load 03", "mail 03", "mail 05", "load 06", "mail 06")
			b.retryDeadLetters()
			require.Zero(b.t, b.begin(missing).Ticks)
			b.requireWork("mail 04")
			b.requireMissingDays()
		},
		"a run that continues gets the current deadline": func(b *backfills) {
			b.loseNight(1)
			b.redefine(func(def *schedule.Definition) { def.Document = loadAndThen("mail", "9h") })
			b.begin(missing)
			b.runDue(b.Scheduler)
			require.Equal(b.t, "09:00:00", b.jobs.QueryText(`SELECT (deadline_at - created_at)::text FROM coppice.jobs WHERE parent_id IS NULL`))
		},
		"work that cannot be reused is repeated only on request": func(b *backfills) {
			b.loseNight(1)
			b.at(march(2, 4))
			b.passDeadlines()
			b.forgetJobs()
			b.loseNight(3)
			b.redefine(func(def *schedule.Definition) { def.Document = loadAndThen("send", "1h") })
			require.Equal(b.t, "2099-03-01,2099-03-03", b.begin(missing).PartlyDone)
			b.requireWork("load 02", "send 02")
			b.begin(schedule.BackfillOptions{Missing: true, Rerun: true})
			b.requireWork("load 01", "send 01", "load 03", "send 03")
		},
		"it runs no more than its plan, and nothing that was settled since": func(b *backfills) {
			b.at(march(3, 12))
			_, err := b.Backfill(b.t.Context(), "s", schedule.BackfillOptions{Missing: true, MaxTicks: 2}, ann())
			require.ErrorIs(b.t, err, schedule.ErrConflict)
			b.begin(missing)
			b.giveUpDays("2099-03-01")
			b.triggerMarch("s", 3, "")
			b.at(march(4, 12))
			b.requireWork("load 03", "mail 03", "load 02", "mail 02")
			b.requireMissingDays("04")
			progress := b.get().Backfill
			require.Equal(b.t, []any{"2099-03-02", int64(1), int64(2)}, []any{progress.Periods, progress.Done, progress.Omitted})
			require.NotZero(b.t, progress.FinishedAt)
		},
		"ticks that no scheduler has seen count too, and the latest runs once": func(b *backfills) {
			b.redefine(func(def *schedule.Definition) {
				def.Missed = schedule.MissedLatest
				def.Overlap = schedule.OverlapAllow
			})
			b.travel(march(3, 12))
			b.requireMissingDays("01", "02", "03")
			require.Equal(b.t, rows.GiveUpResult{Count: 2, Periods: "2099-03-01..2099-03-02", Pending: "2099-03-03"}, b.giveUpDays("2099-03-01..2099-03-09"))
			require.Equal(b.t, "2099-03-03", b.begin(missing).Periods)
			b.requireWork("load 03", "mail 03")
		},
		"a period keeps its value under another expression, zone and offset": func(b *backfills) {
			b.at(march(2, 12))
			b.redefine(func(def *schedule.Definition) {
				def.Cron = "0 0 1 1 *"
				def.Zone = "Pacific/Honolulu"
			})
			b.begin(missing)
			b.redefine(func(def *schedule.Definition) { def.Params[0].Date = "-1mo" })
			b.requireWork("load 01", "mail 01", "load 02", "mail 02")
			b.requireMissingDays()
		},
		"of the ticks that share a value, only the missing one runs": func(b *backfills) {
			b.redefine(func(def *schedule.Definition) { def.Cron = "0 4,6 * * *" })
			b.runNight(1)
			b.at(march(1, 12))
			b.begin(missing)
			b.requireWork("load 01", "mail 01")
			require.Equal(b.t, march(1, 6), b.get().Last.ScheduledAt)
			b.requireMissingDays()
		},
	})
}

func TestBackfillReadsTheRecord(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	backfillScenarios(t, map[string]func(*backfills){
		"a dismissal outlasts the history": func(b *backfills) {
			b.dismissRun(b.runNight(1, "mail"))
			b.runAll()
			b.runNight(2)
			b.forgetJobs()
			o := ticksOfDays(1, 2)
			o.Rerun = true
			require.Equal(b.t, "2099-03-01", b.begin(o).WithheldPeriods)
			b.requireWork("load 02", "mail 02")
			require.Zero(b.t, b.begin(schedule.BackfillOptions{Missing: true}).Ticks)
		},
		"the time moves from 04:00 to 03:00": func(b *backfills) {
			b.runNight(1)
			b.runNight(3)
			b.redefine(func(def *schedule.Definition) { def.Cron = "0 3 * * *" })
			require.Equal(b.t, "2099-03-02", b.begin(ticksOfDays(2, 3)).Periods)
			b.requireWork("load 02", "mail 02")
		},
		"one that is stored with only a cursor finishes": func(b *backfills) {
			b.runNight(2)
			b.runNight(4)
			b.begin(ticksOfDays(1, 4))
			b.exec(`UPDATE coppice.schedules SET backfill = (backfill::jsonb - 'plan' - 'periods' || '{"cursor": "2099-02-28T00:00:00Z"}')::json`)
			b.requireWork("load 01", "mail 01", "load 03", "mail 03")
			require.NotZero(b.t, b.get().Backfill.FinishedAt)
		},
		"a skipped step does not run, even after a cancellation": func(b *backfills) {
			b.runNight(1)
			b.runNight(2)
			b.begin(schedule.BackfillOptions{Periods: "2099-03-01..2099-03-02", Rerun: true, Skip: "mail"})
			b.runDue(b.Scheduler)
			b.passDeadlines()
			b.requireWork("load 02")
			b.begin(schedule.BackfillOptions{Missing: true})
			b.requireWork("load 01")
			b.requireMissingDays()
		},
		"it ends if the step to skip is renamed": func(b *backfills) {
			b.at(march(1, 12))
			b.begin(schedule.BackfillOptions{Missing: true, Skip: "mail"})
			b.redefine(func(def *schedule.Definition) { def.Document = loadAndThen("send", "1h") })
			b.requireWork()
			require.Contains(b.t, b.get().Backfill.Warning, `cannot skip "mail"`)
			b.runNight(2)
		},
		"a date means all hours of that day in the zone": func(b *backfills) {
			b.redefine(func(def *schedule.Definition) {
				def.Cron = "@hourly"
				def.Zone = "Europe/Berlin"
				def.Params = []schedule.Param{{Name: "hour", Time: "-1h"}}
				def.Start = march(28, 0)
			})
			b.at(march(30, 12).Add(time.Hour / 2))
			plan := b.begin(schedule.BackfillOptions{Periods: "2099-03-30T05, 2099-03-29"})
			require.Equal(b.t, "2099-03-29T00:00:00+01:00..2099-03-29T23:00:00+02:00,2099-03-30T05:00:00+02:00", plan.Periods)
			require.EqualValues(b.t, 23+1, plan.Ticks)
		},
		"bad options are refused": func(b *backfills) {
			b.at(march(2, 12))
			for want, o := range map[string]schedule.BackfillOptions{
				"a date that exists":                  {Periods: "2099-02-30"},
				`invalid period ""`:                   {Periods: "2099-03-01,"},
				"ends before its start":               {Periods: "2099-03-02..2099-03-01"},
				`no tick for the period "2099-03-09"`: {Periods: "2099-03-01,2099-03-09"},
				"the steps are load, mail":            {Missing: true, Skip: "mial"},
			} {
				_, err := b.Backfill(b.t.Context(), "s", o, ann())
				require.ErrorIs(b.t, err, schedule.ErrInvalid)
				require.ErrorContains(b.t, err, want)
			}
			b.redefine(func(def *schedule.Definition) { def.Start = march(2, 0) })
			require.Equal(b.t, "2099-03-01", b.begin(schedule.BackfillOptions{Missing: true, DryRun: true}).OutOfBounds)
			b.redefine(func(def *schedule.Definition) { def.Params = nil })
			_, err := b.Backfill(b.t.Context(), "s", schedule.BackfillOptions{Missing: true}, ann())
			require.ErrorContains(b.t, err, "no date or time param")
		},
	})
}

func TestGivingPeriodsUp(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	backfillScenarios(t, map[string]func(*backfills){
		"it needs a reason, and only an explicit run overrides it": func(b *backfills) {
			b.runNight(1)
			failed := b.runNight(3, "mail")
			_, err := b.giveUp("s", rows.GiveUpOptions{Missing: true}, ann())
			require.ErrorContains(b.t, err, "needs a reason")
			_, err = b.giveUp("s", rows.GiveUpOptions{Missing: true, MaxPeriods: 1}, storetest.Actor())
			require.ErrorIs(b.t, err, schedule.ErrConflict)
			plan, err := b.giveUp("s", rows.GiveUpOptions{Missing: true, DryRun: true}, ann())
			require.NoError(b.t, err)
			require.Equal(b.t, rows.GiveUpResult{Count: 2, Periods: "2099-03-02..2099-03-03", FailedRuns: []tree.ID{failed}}, plan)
			require.Equal(b.t, plan, b.giveUpDays("2099-03-01..2099-03-31"))
			require.Contains(b.t, b.audited(), "schedule_give_up")
			b.requireMissingDays()

			require.Zero(b.t, b.begin(ticksOfDays(1, 3)).Ticks)
			require.Equal(b.t, plan.Periods, b.begin(schedule.BackfillOptions{Periods: plan.Periods, Rerun: true}).GivenUp)
			b.begin(schedule.BackfillOptions{Periods: "2099-03-02"})
			b.requireWork("load 02", "mail 02")

			var listed []string
			for o := (schedule.PeriodOptions{Limit: 1}); listed == nil || o.After != ""; {
				var page []schedule.Period
				page, o.After, err = b.Periods(b.t.Context(), "s", o)
				require.NoError(b.t, err)
				listed = append(listed, page[0].Value+" "+string(page[0].State)+" "+page[0].Note)
			}
			require.Equal(b.t, []string{"2099-03-03 stalled the input was wrong", "2099-03-02 completed ", "2099-03-01 completed "}, listed)
		},
	})
}
