package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// runTooEarly triggers March 2 on that day. Its tick is on March 3.
func (b *backfills) runTooEarly(failing ...string) {
	b.runNight(2)
	b.succeeds(b.TriggerWith(b.t.Context(), "s", schedule.TriggerOptions{Params: map[string]string{"day": "2099-03-02"}}, ann()))
	b.runAll(failing...)
}

func TestAnEarlierRecordDoesNotMisleadATick(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	dayAfterScenarios(t, map[string]func(*backfills){
		"the tick after an early run is missed": func(b *backfills) {
			b.runTooEarly()
			b.at(march(3, 9))
			b.requireMissingDays("02")
			b.begin(schedule.BackfillOptions{Missing: true})
			b.requireWork("load 02", "mail 02")
			b.requireMissingDays()
		},
		"a month is missed whose first day had run": func(b *backfills) {
			b.runNight(2)
			b.redefine(func(def *schedule.Definition) { def.Cron = "0 4 1 * *" })
			b.changeOffset("-1mo")
			b.at(march(32, 9))
			b.requireMissingDays("01")
		},
		"the second tick in a new zone is missed": func(b *backfills) {
			b.runNight(2)
			b.redefine(func(def *schedule.Definition) { def.Zone = "Pacific/Honolulu" })
			b.at(march(2, 20))
			b.requireMissingDays()
		},
		"the tick after a timely trigger is missed": func(b *backfills) {
			b.at(march(2, 2))
			b.triggerUnder(schedule.OverlapSkip)
			b.requireWork("load 01", "mail 01")
			b.at(march(2, 9))
			b.requireMissingDays()
		},
		"an early run was given up, and the tick fails": func(b *backfills) {
			b.runTooEarly("load")
			b.giveUpDays("2099-03-02")
			b.runNight(3, "load")
			b.requireMissingDays("02")
		},
		"a day was given up, and its tick moves": func(b *backfills) {
			b.at(march(2, 5))
			b.giveUpDays("2099-03-01")
			b.requireRunsAtSix(0)
			b.requireMissingDays()
		},
		"missing days do not run as months": func(b *backfills) {
			b.runNight(2)
			b.at(march(4, 9))
			b.redefine(func(def *schedule.Definition) {
				def.Cron = "0 4 1 * *"
				def.Params[0] = schedule.Param{Name: "day", Time: "-1mo"}
			})
			plan := b.begin(schedule.BackfillOptions{Missing: true})
			require.Zero(b.t, plan.Ticks)
			require.Contains(b.t, plan.Warning, "leaves out 2 missing periods")
			b.giveUpDays("2099-03-02")
			b.requireMissingDays("03")
		},
	})
}

// startTooEarly is like runTooEarly, but runs no job of the trigger.
func (b *backfills) startTooEarly() {
	b.runNight(2)
	b.triggerDay("02")
}

func (b *backfills) triggerDay(day string) {
	b.succeeds(b.TriggerWith(b.t.Context(), "s", schedule.TriggerOptions{Params: map[string]string{"day": "2099-03-" + day}}, ann()))
}

// requireMadeUp checks that a day is the only missing one, and that a backfill runs all its steps.
func (b *backfills) requireMadeUp(day string) {
	b.t.Helper()
	b.requireMissingDays(day)
	b.begin(schedule.BackfillOptions{Missing: true})
	b.requireWork("load "+day, "mail "+day)
	b.requireMissingDays()
}

func TestEarlyWorkDoesNotHideALostTick(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	dayAfterScenarios(t, map[string]func(*backfills){
		"the early run was a tick": func(b *backfills) {
			b.changeOffset("0d")
			b.runNight(2)
			b.changeOffset("-1d")
			b.at(march(3, 9))
			b.requireMadeUp("02")
		},
		"the definition has changed, and the history has expired": func(b *backfills) {
			b.runTooEarly()
			b.forgetJobs()
			b.changeExpression("0 6 * * *")
			b.at(march(3, 9))
			b.requireMadeUp("02")
		},
		"it was early in both zones": func(b *backfills) {
			b.runTooEarly()
			b.redefine(func(def *schedule.Definition) { def.Zone = "Europe/Berlin" })
			b.at(march(3, 9))
			b.requireMadeUp("02")
		},
		"ticks work on their own day": func(b *backfills) {
			b.changeOffset("0d")
			b.runNight(2)
			b.triggerDay("03")
			b.runAll()
			b.at(march(3, 9))
			b.requireMadeUp("03")
		},
		"the tick comes during the run": func(b *backfills) {
			b.startTooEarly()
			b.settleNext()
			b.at(march(3, 4))
			b.requireWork("mail 02")
			b.requireMadeUp("02")
		},
		"the tick was queued": func(b *backfills) {
			b.runTooEarly()
			b.redefine(func(def *schedule.Definition) { def.Overlap = schedule.OverlapWait })
			b.triggerDay("01")
			b.at(march(3, 4))
			b.redefine(func(def *schedule.Definition) { def.Overlap = schedule.OverlapSkip })
			b.requireWork("load 01", "mail 01")
			b.requireMadeUp("02")
		},
		"a retry finishes the early work": func(b *backfills) {
			b.runTooEarly("mail")
			b.at(march(3, 9))
			b.retryDeadLetters()
			b.requireWork("mail 02")
			b.requireMadeUp("02")
		},
		"a backfill replaces the stalled run": func(b *backfills) {
			b.runTooEarly("mail")
			b.at(march(3, 9))
			b.requireMadeUp("02")
		},
		"the run was cancelled": func(b *backfills) {
			b.startTooEarly()
			b.settleNext()
			b.passDeadlines()
			b.at(march(3, 9))
			b.requireMadeUp("02")
		},
		"the run did nothing, and was given up": func(b *backfills) {
			b.runTooEarly("load")
			b.giveUpDays("2099-03-02")
			b.at(march(3, 9))
			b.requireMissingDays("02")
			b.retryDeadLetters()
			b.requireWork("load 02", "mail 02")
			b.requireMissingDays()
		},
	})
}

func TestAnEarlyTriggerCountsIfItsWorkWasInTime(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	dayAfterScenarios(t, map[string]func(*backfills){
		"no job began before the tick": func(b *backfills) {
			b.startTooEarly()
			b.at(march(3, 4))
			b.requireWork("load 02", "mail 02")
			b.requireMissingDays()
		},
		"its steps began after midnight": func(b *backfills) {
			b.runTooEarly()
			b.forgetJobs()
			b.exec(`UPDATE coppice.period_steps SET started_at = '2099-03-03 01:00Z'`)
			b.at(march(3, 9))
			b.requireMissingDays()
		},
	})
}
