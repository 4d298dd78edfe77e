package api_test

import (
	"testing"

	"github.com/coppicehq/coppice/admin/api"
)

func TestAFailedPeriodInAnotherQueueIsOutOfReach(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	settings := object{"start": "2025-01-01", "params": []object{{"name": "day", "date": "-1d"}}}
	decode[object](f.post("/schedules", newSchedule("s", object{"kind": "task", "queue": "old"}, settings)))
	decode[object](f.post("/schedules/s/trigger", object{"params": object{"day": "2025-03-02"}}))
	f.KillWithError(f.Worker(), "old", "failed")
	decode[object](f.post("/schedules/s", object{"job": object{"kind": "task", "queue": "new"}}))

	for path, request := range map[string]object{
		"/schedules/s/backfill": {"missing": true, "rerun": true},
		"/schedules/s/give-up":  {"missing": true, "reason": "closed"},
	} {
		f.as(api.RoleOperator, "new").post(path, request).requireProblem(403, "outside-queues")
		request["dry_run"] = true
		decode[object](f.as(api.RoleOperator, "new", "old").post(path, request))
	}
	decode[object](f.as(api.RoleOperator, "new").post("/schedules/s/backfill", object{"periods": []string{"2025-03-03"}}))
}
