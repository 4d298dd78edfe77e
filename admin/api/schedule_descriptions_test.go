package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
)

func TestDescriptionsAreKeptUntilARequestNamesThem(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	settings := object{"description": "a", "step_descriptions": object{"load": "b"}, "params": []object{{"name": "p", "default": "", "description": "c"}}}
	decode[object](f.post("/schedules", newSchedule("s", object{"kind": "k", "children": []object{{"kind": "load"}}}, settings)))
	update := func(body object) []string {
		s := decode[view.ScheduleChange](f.post("/schedules/s", body)).Schedule
		return []string{s.Description, s.StepDescriptions["load"], s.Params[0].Description}
	}
	require.Equal(t, []string{"a", "b", "c"}, update(object{"overlap": "allow"}))
	require.Equal(t, []string{"", "", "c"}, update(object{"description": "", "step_descriptions": object{}}))
	f.post("/schedules/s", object{"step_descriptions": object{"other": "b"}}).requireProblem(422, "invalid-request")
}
