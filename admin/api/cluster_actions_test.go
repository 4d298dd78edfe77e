//go:build unix

package api_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

func TestClusterActionsSpanTheNodes(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	var ids []tree.ID
	for _, n := range c.Nodes {
		k := &storetest.Fixture{Store: n.Store, T: t, DB: &testdb.DB{Pool: n.Pool, Schema: n.Store.Schema()}}
		ids = append(ids, k.InsertDead(k.Worker(), 2)...)
		k.MustInsert(tree.WaitFor("go", time.Hour))
	}
	f, all := serveFixture(t, &storetest.Fixture{Store: c.Store, T: t}), object{"all": true}
	require.Equal(t, 4, decode[view.Retry](f.post("/dead-letters/plan", object{"filter": all, "quick": true})).Jobs)
	for _, action := range []string{"retry", "delete", "keep", "dismiss"} {
		f.post("/dead-letters/"+action, object{"filter": all, "max_matched": 3, "reason": "a test"}).requireProblem(409, "too-many-matches")
	}
	f.post("/dead-letters/edit", object{"filter": all, "max_matched": 3, "priority": 1}).requireProblem(409, "too-many-matches")
	each := []object{{"id": ids[0], "patch": object{"n": 1}}, {"id": ids[3], "patch": object{"n": 2}}}
	require.Equal(t, 2, decode[view.Edit](f.post("/dead-letters/edit", object{"each": each})).Written)
	require.Equal(t, 2, decode[view.SentSignals](f.post("/signals/send", object{"name": "go"})).Delivered)
	f.as(api.RoleOperator, "other").post("/dead-letters/retry", object{"ids": ids[3:]}).requireProblem(403, "outside-queues")

	limited := f.as(api.RoleOperator, tree.DefaultQueue)
	id := decode[view.Retry](limited.post("/dead-letters/retry", object{"filter": all, "max_matched": 4})).Bulk.ID
	_, err := bulk.Run(t.Context(), pgdb.Of(c.Store), id, nil)
	require.NoError(t, err)
	path := fmt.Sprint("/bulks/", id)
	require.EqualValues(t, 4, decode[view.Bulk](limited.get(path)).Jobs)
	require.Equal(t, 4, decode[view.Edit](f.post("/jobs/edit", object{"filter": object{"kind": "task"}, "patch": object{"n": 9}})).Written)
	require.Equal(t, 2, decode[view.Edit](limited.post("/jobs/edit", object{"each": each})).Written)
	id = decode[view.JobBulk](limited.post("/jobs/hold", object{"filter": all, "rate": "1/h"})).Bulk.ID
	for _, action := range []string{"pause", "resume", "cancel"} {
		got := decode[view.BulkChange](limited.post(fmt.Sprint("/bulks/", id, "/", action), object{}))
		require.True(t, got.Changed)
		require.Equal(t, action == "resume", len(got.Lifts) == 1)
	}
	require.Len(t, decode[struct {
		Bulks []view.Bulk
		Next  int64
	}](f.get("/bulks")).Bulks, 2)

	c.Nodes[1].Kill()
	require.Contains(t, f.get(path).requireProblem(503, "database-unavailable"), "node 2")
	require.Contains(t, f.post("/jobs/hold", object{"filter": all}).requireProblem(503, "database-unavailable"), "no changes made")
	require.EqualValues(t, 2, decode[view.JobBulk](f.post("/jobs/cancel", object{"ids": ids[:2]})).Matched)
}
