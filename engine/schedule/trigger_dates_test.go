package schedule_test

import (
	"testing"
	"time"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

func TestATriggerCountsForAPastDayUnlessItIsGivenAnotherDate(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	feedScenarios(t, map[string]func(*feeds){
		"the day stays missing, and its dependents wait": func(f *feeds) {
			b := &backfills{fixture: f.fixture}
			b.addParam(schedule.Param{Name: "due", Date: "+7d"})
			f.firstNight(sumOfLoad)
			value := f.get().Recent[0].Value
			f.succeeds(f.client.Store().Cancel(f.t.Context(), f.newest("pipeline:s"), store.ScopeBranch, ann()))
			f.at(march(2, 1))
			trigger := func(given map[string]string) {
				f.succeeds(f.TriggerWith(f.t.Context(), "s", schedule.TriggerOptions{Params: given}, ann()))
				f.complete("load mail pipeline:s")
			}

			trigger(map[string]string{"day": value, "due": march(9, 0).Format(time.DateOnly)})
			b.requireMissingDays(value[8:])
			f.requireUnblocked()

			trigger(map[string]string{"day": value})
			b.requireMissingDays()
			f.requireUnblocked("sum")
		},
	})
}
