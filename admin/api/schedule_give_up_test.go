package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
)

func TestMissingPeriodsAreListedGivenUpAndBackfilled(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	settings := object{"cron": "@daily", "zone": "UTC", "missed": "skip", "params": []object{{"name": "day", "date": "-1d"}}}
	decode[object](f.post("/schedules", newSchedule("s", object{"kind": "k"}, settings)))
	f.Exec(`UPDATE coppice.schedules SET start_at = NULL, paused_at = NULL, cursor_at = '2025-03-01T12:00Z', due_at = '2025-03-02', end_at = '2025-03-05T12:00Z'`)
	list := func(query string) []string {
		page := decode[struct {
			Periods []view.SchedulePeriod
			Next    string
		}](f.as(api.RoleViewer).get("/schedules/s/periods?" + query))
		return view.List(page.Periods, func(p view.SchedulePeriod) string { return p.Period + " " + p.State })
	}
	require.Equal(t, []string{"2025-03-04 skipped"}, list("missing=true&limit=1"))

	request := object{"periods": []string{"2025-03-02"}, "reason": "closed"}
	f.as(api.RoleViewer).post("/schedules/s/give-up", request).requireProblem(403, "forbidden")
	f.as(api.RoleAdmin, "other").post("/schedules/s/give-up", request).requireProblem(403, "outside-queues")
	f.as(api.RoleAdmin, "other").get("/schedules/s/periods").requireProblem(403, "outside-queues")
	f.post("/schedules/s/give-up", object{"missing": true}).requireProblem(422, "invalid-request")
	require.EqualValues(t, 1, decode[view.ScheduleGiveUp](f.as(api.RoleOperator).post("/schedules/s/give-up", request)).Count)
	require.Equal(t, []string{"2025-03-04 skipped", "2025-03-02 given_up"}, list("period=2025-03-02&period=2025-03-04"))

	for _, bad := range []object{{}, {"missing": true, "periods": []string{}}, {"missing": true, "periods": []string{""}}} {
		f.post("/schedules/s/backfill", bad).requireProblem(422, "invalid-request")
	}
	f.post("/schedules/s/backfill", object{"missing": true, "max_ticks": 2}).requireProblem(409, "wrong-schedule-state")
	plan := decode[view.ScheduleBackfill](f.post("/schedules/s/backfill", object{"missing": true, "max_ticks": 3}))
	require.Equal(t, []string{"2025-03-01", "2025-03-03..2025-03-04"}, plan.Periods)
}
