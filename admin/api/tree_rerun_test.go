package api_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestBulkRerunKeepsToItsDryRunAndTheCallersQueues(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.MustInsert(storetest.ParentOf(2, "top"))
	f.MustInsert(storetest.Tasks(2, tree.Queue("own"))...)
	f.FinishAll(f.Worker(), tree.DefaultQueue, "top", "own")
	const path = "/trees/rerun"
	where := []string{"state=completed"}

	f.post(path, object{"where": []string{}}).requireProblem(422, "invalid-request")
	f.as(api.RoleViewer).post(path, object{"where": where}).requireProblem(403, "forbidden")
	f.as(api.RoleOperator, "top").post(path, object{"where": where, "dry_run": true}).requireProblem(403, "outside-queues")
	aboutRoot := object{"where": []string{"root.args!~x"}, "dry_run": true}
	require.Zero(t, decode[view.Reruns](f.as(api.RoleOperator, tree.DefaultQueue).post(path, aboutRoot)).Jobs)

	limited := f.as(api.RoleOperator, "own")
	plan := decode[view.Reruns](limited.post(path, object{"where": where, "dry_run": true}))
	require.EqualValues(t, 2, plan.Matched)
	f.MustInsert(storetest.Tasks(1, tree.Queue("own"))...)
	f.FinishAll(f.Worker(), "own")
	body := object{"where": where, "max_matched": plan.Matched, "rate": "1/h"}
	limited.post(path, body).requireProblem(409, "too-many-matches")
	body["as_of"] = plan.AsOf
	b := decode[view.Reruns](limited.post(path, body)).Bulk
	require.EqualValues(t, 2, b.Matched)
	for _, action := range []string{"pause", "resume", "cancel"} {
		control := fmt.Sprintf("/bulks/%d/%s", b.ID, action)
		f.as(api.RoleOperator, "top").post(control, object{}).requireProblem(403, "outside-queues")
		require.True(t, decode[view.BulkChange](limited.post(control, object{})).Changed)
	}
}
