package schedule_test

import (
	"testing"
	"time"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
)

func TestNeedsFindPastPeriodsInTheRecords(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const chained = `{"kind": "sum", "needs": [{"previous": true}]}`
	dropParams := func(f *feeds, name string) {
		f.succeeds(f.Update(f.t.Context(), name, func(def *schedule.Definition) error { def.Params = nil; return nil }, ann()))
	}
	twoNights := func(f *feeds) { // the second has not completed
		f.pipeline("down", chained)
		dropParams(f, "down")
		f.at(march(1, 4))
		f.complete("sum pipeline:down")
		f.at(march(2, 4))
		f.travel(march(2, 12))
	}
	movedTo := func(expression string, next time.Time) func(*feeds) {
		return func(f *feeds) {
			twoNights(f)
			f.moveCron("down", expression)
			f.at(next)
			f.requireUnblocked("sum")
			f.complete("sum sum")
		}
	}
	feedScenarios(t, map[string]func(*feeds){
		"an hour later":   movedTo("0 5 * * *", march(3, 5)),
		"an hour earlier": movedTo("0 3 * * *", march(3, 3)),
		"every hour":      movedTo("@hourly", march(2, 13)),
		"a step waits already, and a trigger is no predecessor": func(f *feeds) {
			twoNights(f)
			f.succeeds(f.TriggerWith(f.t.Context(), "down", schedule.TriggerOptions{}, ann()))
			f.jobs.MustCancel(f.newest("sum"), store.ScopeTree)
			f.at(march(3, 4))
			f.travel(march(3, 12))
			f.moveCron("down", "0 5 * * *")
			f.requireUnblocked("sum")
			f.complete("sum sum")
		},
		"a check frees a step that waits for a tick that never existed": func(f *feeds) {
			twoNights(f)
			f.moveCron("down", "0 5 * * *")
			f.at(march(3, 5))
			f.exec(`UPDATE coppice.need_edges SET starts_at = $1, tick = $1 WHERE job_id = $2`, march(2, 5), int64(f.newest("sum")))
			f.complete("sum pipeline:down")
			f.requireUnblocked()
			f.exec(`INSERT INTO coppice.need_checks (upstream) VALUES ('down')`) // as the migration from 0.5.0 does
			f.at(march(4, 5))
			f.complete("sum sum")
		},
		"the day before had no tick": func(f *feeds) {
			f.firstNight(chained)
			f.moveCron("down", "0 4 1 * *")
			f.travel(march(3, 12))
			f.moveCron("down", "0 4 * * *")
			f.at(march(4, 4))
			f.requireUnblocked("sum")
			f.complete("sum sum")
		},
		"another schedule's tick moves": func(f *feeds) {
			dropParams(f, "s")
			f.firstNight(sumOfLoad)
			f.travel(march(1, 12))
			f.moveCron("s", "0 3 * * *")
			f.requireEdges("2099-03-01T04:00:00Z")
			f.complete("load sum")
		},
		"a day had fewer ticks": func(f *feeds) {
			f.firstNight(sumOfLoad)
			f.travel(march(2, 0).Add(-time.Minute))
			f.moveCron("s", "@hourly")
			f.requireEdges("2099-03-01")
			f.complete("load sum")
		},
		"a day had more ticks": func(f *feeds) {
			f.moveCron("s", "0 4,5 * * *")
			f.firstNight(sumOfLoad)
			f.at(march(1, 5))
			f.travel(march(1, 12))
			f.moveCron("s", "0 4 * * *")
			f.complete("load")
			f.requireUnblocked()
			f.complete("load sum")
		},
	})
}
