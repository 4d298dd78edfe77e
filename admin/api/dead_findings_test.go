package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/tree"
)

func TestRetryReportsFindingsAndReleasesWithinTheQueues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, name := range []string{"source", "report"} {
		step := object{"kind": "task", "key": "step", "queue": name}
		if name == "report" {
			step["needs"] = []object{{"schedule": "source", "step": "step"}}
		}
		settings := object{"start": "2025-01-01", "params": []object{{"name": "day", "date": "-1d"}}}
		decode[object](f.post("/schedules", newSchedule(name, object{"kind": "task", "queue": name, "children": []object{step}}, settings)))
		decode[object](f.post("/schedules/"+name+"/trigger", object{"params": object{"day": "2025-03-05"}}))
	}
	ids := []tree.ID{f.KillWithError(f.Worker(), "source", "failed")}
	_, err := schedule.ForStore(f.Store, nil).RunDue(t.Context())
	require.NoError(t, err)

	complete := object{"ids": ids, "result": 1, "dry_run": true, "strict": true}
	require.Equal(t, "report:step for 2025-03-05", decode[view.Decision](f.post("/dead-letters/complete", complete)).Releases[0].String())
	limited := decode[view.Retry](f.as(api.RoleOperator, "source").post("/dead-letters/plan", object{"ids": ids}))
	require.Equal(t, []tree.StepRef{{Schedule: "(hidden)"}}, limited.Releases)

	decode[object](f.post("/schedules/source/pause", object{}))
	all := object{"all": true}
	plan := decode[view.Retry](f.post("/dead-letters/plan", object{"filter": all}))
	require.Equal(t, tree.FindingPaused, plan.Findings[0].Code)
	f.post("/dead-letters/retry", object{"filter": all, "strict": true}).requireProblem(409, "strict")
	f.post("/dead-letters/edit", object{"ids": ids, "priority": 3, "retry": object{"strict": true}}).requireProblem(409, "strict")
	require.Equal(t, plan.Outlook, decode[view.Retry](f.post("/dead-letters/retry", object{"filter": all})).Outlook)
}
