package api_test

import (
	"testing"

	"github.com/coppicehq/coppice/admin/api"
)

func TestANeedRevealsNoStepOutsideTheCallersQueues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	job := func(queue string, needs ...object) object {
		return object{"kind": "task", "queue": queue, "children": []object{{"kind": "load", "queue": queue, "needs": append([]object{}, needs...)}}}
	}
	needing := func(step string) object {
		return newSchedule("b", job("mine", object{"schedule": "a", "step": step}), object{})
	}
	decode[object](f.post("/schedules", newSchedule("a", job("theirs"), object{})))
	for _, step := range []string{"load", "unknown"} {
		f.as(api.RoleAdmin, "mine").post("/schedules", needing(step)).requireProblem(403, "outside-queues")
	}
	decode[object](f.as(api.RoleAdmin, "mine", "theirs").post("/schedules", needing("load")))
}
