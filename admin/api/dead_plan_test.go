package api_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestPlanAndEditDeadLetters(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	mail := func(queue, key string) *tree.Node {
		return tree.New(storetest.Task{}, tree.Queue(queue), tree.Dedup(key))
	}
	w, ids := f.Worker(), f.MustInsert(mail("mail", "a"), mail("mail", "b"), mail("private", "c"))
	f.Kill(w, "mail", 2)
	f.Kill(w, "private", 1)
	f.Exec(`UPDATE coppice.dead_jobs SET args = '{"z":12345678901234567890,"to":"secret"}'`)
	f.MustInsert(mail("new", "a"))
	f.Exec(`INSERT INTO coppice.queues (name, hidden) VALUES ('private', true) ON CONFLICT (name) DO UPDATE SET hidden = true`)

	all := object{"all": true}
	plan := decode[view.Retry](f.as(api.RoleViewer).post("/dead-letters/plan", object{"filter": all}))
	require.Equal(t, 3, plan.Jobs)
	require.Len(t, plan.Warnings, 1)
	require.Equal(t, []string{"skip_superseded"}, plan.Warnings[0].Options)
	plan = decode[view.Retry](f.post("/dead-letters/plan", object{"filter": all, "skip_superseded": true}))
	require.Equal(t, [3]int{2, 1, 0}, [3]int{plan.Jobs, plan.Skipped, len(plan.Warnings)})

	f.Exec(`UPDATE coppice.dead_jobs SET kind = 'other' WHERE queue = 'private'`)
	f.Exec(storetest.RecountDeadSQL)
	canary := decode[view.Retry](f.post("/dead-letters/retry", object{"filter": all, "canary": object{"trees": 1}, "dry_run": true})).Canary
	require.Equal(t, []string{"other"}, canary.MissedKinds)
	require.Equal(t, "(hidden)", canary.Missed[0].Error)
	rest := decode[view.Retry](f.post("/dead-letters/plan", object{"filter": object{"exclude_cause": canary.Missed[0].ID}}))
	require.Equal(t, 2, rest.Jobs)

	for _, guess := range []string{"secret", "wrong"} {
		answer := f.post("/dead-letters/edit", object{"ids": ids[2:], "args": object{"to": guess}, "dry_run": true})
		require.Equal(t, []dlqtype.FieldChange{{Field: "args", Before: `"(hidden)"`, After: `"(hidden)"`}},
			decode[view.Edit](answer).Diffs[0].Changes)
	}
	f.post("/dead-letters/edit", object{"filter": all, "fields": []object{{"path": "to.x", "value": nil}}}).
		requireProblem(http.StatusUnprocessableEntity, "invalid-request")
	f.post("/dead-letters/edit", object{"ids": []tree.ID{ids[0], 99}, "priority": 1}).requireProblem(http.StatusNotFound, "not-a-dead-letter")
	require.Zero(t, f.QueryInt(`SELECT count(*) FROM coppice.audit WHERE action = 'edit'`))

	const body = `{"each": [{"id": %d, "patch": {"to": "ann"}}, {"id": %d, "patch": {"to": 98765432109876543210}}], "retry": {}}`
	got := decode[view.Edit](f.post("/dead-letters/edit", fmt.Sprintf(body, ids[0], ids[1])))
	require.Equal(t, [2]int{2, 2}, [2]int{got.Written, got.Retried})
	require.Equal(t, `{"z":12345678901234567890,"to":98765432109876543210}`, string(f.MustJob(ids[1]).Args))
}

func TestPlansCompareOnlyWhatTheCallerMaySee(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.deadIn("mail", `{"sku": 1}`, "down")
	f.deadIn("other", `{"sku": 1}`, "down")
	f.Exec(`UPDATE coppice.dead_jobs SET attempt = 1, checkpoint = CASE WHEN queue = 'other' THEN '1'::json END`)
	limited, body := f.as(api.RoleOperator, "mail"), object{"filter": object{"all": true}, "quick": true}
	require.Equal(t, []view.WarningPart{
		{Label: "these", Count: 1, Where: []string{"checkpoint!=null"}}, {Label: "the rest", Count: 1, Where: []string{"checkpoint=null"}},
	}, decode[view.Retry](f.post("/dead-letters/plan", body)).Warnings[0].Parts)
	require.Empty(t, decode[view.Retry](limited.post("/dead-letters/plan", body)).Warnings)

	body["superseded_by"] = "root.args.sku"
	limited.post("/dead-letters/plan", body).requireProblem(http.StatusUnprocessableEntity, "invalid-filter")
	body["superseded_by"] = "args.sku"
	require.Zero(t, decode[view.Retry](limited.post("/dead-letters/plan", body)).Skipped)
	require.Equal(t, 1, decode[view.Retry](f.post("/dead-letters/plan", body)).Skipped)
	delete(body, "quick")
	require.EqualValues(t, 1, f.awaitBulkDone(decode[view.Retry](f.post("/dead-letters/retry", body)).Bulk.ID).Jobs)
}
