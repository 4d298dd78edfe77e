package api_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	rows "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestGridAndListReadTheRecordOfPeriods(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	const q = "sales"
	job := func(steps ...object) object { return object{"kind": "pipeline:sales", "queue": q, "children": steps} }
	decode[object](f.post("/schedules", object{
		"name": q, "cron": "@daily", "zone": "Asia/Tokyo", "params": []object{{"name": "day", "date": "-1d"}},
		"job": job(stepOf(q, "fetch"), stepOf(q, "load"), stepOf("bank", "pay")),
	}))
	day := f.schedule(q).Schedule.DefaultDates["day"]
	root := decode[view.ScheduleTrigger](f.post("/schedules/sales/trigger", object{})).Run.Job
	f.Kill(f.Worker(), q, 2)
	f.CompleteNext(f.Worker(), "bank", 1)
	decode[object](f.post("/dead-letters/complete", object{"ids": []any{root + 1}, "result": 1, "reason": "done by hand"}))
	decode[object](f.post("/dead-letters/dismiss", object{"ids": []any{root + 2}, "reason": "not needed"}))
	f.finishRuns(q)

	for _, expired := range []bool{false, true} {
		grid := f.grid("/schedules/sales/grid")
		require.Equal(t, []string{"trigger completed sales day=" + day + " fetch:completed load:cancelled pay:completed"}, gridLines(grid))
		run := grid.Runs[0]
		assert.Equal(t, []any{"Asia/Tokyo", "day", day, expired}, []any{grid.Zone, grid.PeriodParam, run.Period, run.Expired})
		assert.Equal(t, []string{"completed", "dismissed", ""}, view.List(run.Cells, func(c view.GridCell) string { return c.Operator }))
		assert.Positive(t, *run.Cells[2].Seconds)
		f.Exec(`DELETE FROM coppice.history; DELETE FROM coppice.schedule_runs`)
	}

	// The periods of an outage are missing both before and after a scheduler returns.
	require.NoError(t, rows.SkipTime(t.Context(), pgdb.Of(f.Store), 4*24*time.Hour))
	limited := f.as(api.RoleViewer, q)
	type list struct{ Schedules []view.Schedule }
	for range 2 {
		var periods []string
		var missing int64
		for cursor, more := "", true; more; more = cursor != "" {
			page := f.grid("/schedules/sales/grid?limit=1" + cursor)
			periods = append([]string{page.Runs[0].Period}, periods...)
			if page.Runs[0].Missing {
				missing++
			}
			if cursor = page.Next; cursor != "" {
				cursor = "&cursor=" + cursor
			}
		}
		s := decode[list](f.get("/schedules?missing=true&search=BANK")).Schedules[0]
		assert.Equal(t, periods, view.List(s.Recent, func(p view.RecentPeriod) string { return p.Period }))
		assert.GreaterOrEqual(t, missing, int64(3))
		assert.Equal(t, []int64{missing, missing}, []int64{s.MissingPeriods, decode[view.Status](f.get("/status")).MissingPeriods})
		assert.Empty(t, decode[list](limited.get("/schedules?missing=true")).Schedules)
		assert.Zero(t, decode[view.Status](limited.get("/status")).MissingPeriods)
		_, err := schedule.ForStore(f.Store, nil).RunDue(t.Context())
		require.NoError(t, err)
	}
	assert.Empty(t, decode[list](f.get("/schedules?search=%25")).Schedules)

	f.CompleteNext(f.Worker(), "bank", 1)
	f.finishRuns(q)
	latest := f.grid("/schedules/sales/grid").Runs[0]
	decode[object](f.post(fmt.Sprint("/trees/", latest.Job, "/rerun"), object{"skip": []string{"pay"}}))
	f.finishRuns(q)
	for range 2 {
		rerun := f.grid("/schedules/sales/grid").Runs[1]
		assert.Equal(t, []any{true, latest.Period, "skipped"}, []any{rerun.Rerun, rerun.Period, rerun.Cells[2].Operator})
		f.Exec(`DELETE FROM coppice.history`)
	}
	decode[object](f.post("/schedules/sales", object{"job": job(stepOf(q, "fetch"), stepOf(q, "load"))}))
	assert.Equal(t, []string{"fetch", "load"}, limited.grid("/schedules/sales/grid").Steps, "pay ran in another queue")
}
