package api_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestNeedsRevealAndChangeNothingOutsideTheQueues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	roots := map[string]tree.ID{}
	upstream := ""
	for _, name := range []string{"source", "middle", "report"} {
		step := object{"kind": "task", "key": "step", "queue": name}
		if upstream != "" {
			step["needs"] = []object{{"schedule": upstream, "step": "step", "from": "-2d"}}
		}
		settings := object{"start": "2025-01-01", "params": []object{{"name": "day", "date": "-1d"}}}
		decode[object](f.post("/schedules", newSchedule(name, object{"kind": "task", "queue": name, "children": []object{step}}, settings)))
		roots[name] = decode[view.ScheduleTrigger](f.post("/schedules/"+name+"/trigger", object{"params": object{"day": "2025-03-05"}})).Run.Job
		upstream = name
	}
	f.post("/needs/waive", object{"job": roots["report"] + 1, "dry_run": true}).requireProblem(409, "wrong-schedule-state") // no scheduler has run
	dead := f.KillWithError(f.Worker(), "source", "failed")
	_, err := schedule.ForStore(f.Store, nil).RunDue(t.Context())
	require.NoError(t, err)

	letter := fmt.Sprint("/dead-letters/", dead)
	require.Equal(t, 2, decode[view.Job](f.get(letter)).Needs.Blocks.Steps)
	require.Equal(t, []string{"middle"}, decode[view.Job](f.as(api.RoleViewer, "source", "middle").get(letter)).Needs.Blocks.Names)
	ends := f.as(api.RoleOperator, "source", "report")
	require.Nil(t, decode[view.Job](ends.get(letter)).Needs, "no count passes through other queues")
	for _, path := range []string{"/status", "/schedules/source", "/schedules/report/grid", fmt.Sprint("/trees/", roots["report"])} {
		require.Contains(t, fmt.Sprint(decode[object](f.get(path))), "middle", path)
		require.NotContains(t, fmt.Sprint(decode[object](ends.get(path))), "middle", path)
	}
	step := roots["report"] + 1
	seen := decode[view.Job](ends.get(fmt.Sprint("/jobs/", step))).Needs
	require.Equal(t, "hidden", seen.Cause.Because)
	require.Equal(t, []tree.NeededStep{{StepRef: tree.StepRef{Schedule: "(hidden)"}, State: "waiting"}}, seen.Needs)

	const waive = "/needs/waive"
	f.as(api.RoleViewer).post(waive, object{"job": step, "reason": "x"}).requireProblem(403, "forbidden")
	f.post(waive, object{"job": step}).requireProblem(422, "invalid-request")
	f.post(waive, object{"reason": "x"}).requireProblem(422, "invalid-request")
	f.post(waive, object{"job": step, "reason": "x", "max_needs": 2}).requireProblem(409, "wrong-schedule-state")
	ends.post(waive, object{"schedule": "middle", "reason": "x"}).requireProblem(403, "outside-queues")
	ends.post(waive, object{"job": roots["middle"] + 1, "reason": "x"}).requireProblem(403, "outside-queues")
	require.Zero(t, decode[view.Waiver](ends.post(waive, object{"schedule": "source", "reason": "x"})).Needs)
	require.Equal(t, 1, decode[view.Waiver](ends.post(waive, object{"job": step, "reason": "x"})).Needs, "the three periods count as one")
	for name, want := range map[string]int{"source": 3, "middle": 0} {
		left, err := storetest.Waive(t.Context(), pgdb.Of(f.Store), waits.WaiveOptions{Schedule: name, DryRun: true}, schedule.By{})
		require.NoError(t, err)
		require.Equal(t, want, left.Needs, name)
	}
}
