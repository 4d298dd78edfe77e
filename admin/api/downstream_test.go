package api_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestDownstreamKeepsToItsDryRunAndTheCallersQueues(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	for _, name := range []string{"up", "down"} {
		step := object{"kind": "task", "queue": name, "key": "step"}
		if name == "down" {
			step["needs"] = []object{{"schedule": "up", "step": "step"}}
		}
		settings := object{"start": "2025-01-01", "params": []object{{"name": "day", "date": "-1d"}}}
		decode[object](f.post("/schedules", newSchedule(name, object{"kind": "task", "queue": name, "children": []object{step}}, settings)))
		decode[object](f.post("/schedules/"+name+"/trigger", object{"params": object{"day": "2025-03-02"}}))
		_, err := schedule.ForStore(f.Store, nil).RunDue(t.Context())
		require.NoError(t, err)
		f.FinishAll(f.Worker(), name)
	}
	const backfill, rerun = "/schedules/up/backfill", "/trees/rerun/downstream"
	limited := f.as(api.RoleOperator, "up")
	body := object{"periods": []string{"2025-03-02"}, "rerun": true, "dry_run": true}
	require.EqualValues(t, 1, decode[view.ScheduleBackfill](f.post(backfill, body)).Outdates)
	require.Zero(t, decode[view.ScheduleBackfill](limited.post(backfill, body)).Outdates)
	plan := decode[view.Downstream](f.post(backfill+"/downstream", body))
	require.Equal(t, []view.DownstreamStep{{Name: "step", Why: "needs"}}, plan.Runs[1].Steps)
	own := decode[view.Downstream](limited.post(backfill+"/downstream", body))
	require.Equal(t, plan.Runs[:1], own.Runs)
	require.Empty(t, own.LeftOut)

	root := plan.Runs[0].Tree
	f.as(api.RoleViewer).post(rerun, object{"tree": root}).requireProblem(403, "forbidden")
	f.as(api.RoleOperator, "down").post(rerun, object{"tree": root}).requireProblem(403, "outside-queues")
	limited.post(rerun, object{"tree": root, "skip": []string{"down:step"}}).requireProblem(422, "invalid-request")
	f.post(rerun, object{}).requireProblem(422, "invalid-request")
	f.post(rerun, object{"tree": root, "max_steps": 1}).requireProblem(409, "too-many-matches")
	require.EqualValues(t, 1, decode[view.Downstream](f.post(rerun, object{"tree": root, "skip": []string{"down:step,down:step"}, "dry_run": true})).Steps)
	b := decode[view.Downstream](f.post(rerun, object{"tree": root, "max_steps": 2})).Bulk
	require.True(t, b.Rerun.Downstream)
	require.EqualValues(t, 2, b.Matched)
}

func TestDownstreamIsBoundToItsDigestAndRerunsCanBeStrict(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	steps := []object{{"kind": "task", "key": "extract"}, {"kind": "task", "key": "load", "after": []string{"extract"}}, {"kind": "task", "key": "tidy"}}
	settings := object{"start": "2025-01-01", "params": []object{{"name": "day", "date": "-1d"}}}
	decode[object](f.post("/schedules", newSchedule("s", object{"kind": "task", "children": steps}, settings)))
	decode[object](f.post("/schedules/s/trigger", object{"params": object{"day": "2025-03-02"}}))
	f.FinishAll(f.Worker(), "default")
	root := f.QueryInt(`SELECT root_id FROM coppice.period_runs`)
	const repair = "/trees/rerun/downstream"
	for path, body := range map[string]object{
		fmt.Sprintf("/trees/%d/rerun", root): {},
		"/trees/rerun":                       {"where": []string{"schedule=s"}},
		repair:                               {"tree": root},
		"/schedules/s/backfill/downstream":   {"periods": []string{"2025-03-02"}, "rerun": true},
	} {
		body["skip"] = []string{"extract"}
		body["allow"] = []string{"absent"}
		f.post(path, body).requireProblem(422, "invalid-request")
		body["allow"] = []string{"absent_input"}
		body["strict"] = true
		f.post(path, body).requireProblem(409, "strict")
		body["strict"] = false
		body["dry_run"] = true
		require.Contains(t, fmt.Sprint(decode[object](f.post(path, body))["findings"]), "absent_input", path)
	}
	digest := decode[view.Downstream](f.post(repair, object{"tree": root, "from": "load", "dry_run": true})).PlanDigest
	f.post(repair, object{"tree": root, "from": "tidy", "plan_digest": digest}).requireProblem(409, "plan-changed")
	require.Zero(t, f.QueryInt(`SELECT (SELECT count(*) FROM coppice.jobs) + count(*) FROM coppice.rerun_bulks`))
	require.NotNil(t, decode[view.Downstream](f.post(repair, object{"tree": root, "from": "load", "plan_digest": digest, "strict": true})).Bulk)
}
