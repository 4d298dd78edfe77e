package api_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestActionsOnManyJobsAndTrees(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	first, second := f.MustInsert(storetest.ParentOf(2, "top")), f.MustInsert(storetest.ParentOf(1, "top"))
	own := f.MustInsert(storetest.Tasks(2, tree.Queue("own"))...)
	changed := func(f *fixture, path string, body object) int64 {
		t.Helper()
		b, err := bulk.Run(t.Context(), pgdb.Of(f.Store), decode[view.JobBulk](f.post(path, body)).Bulk.ID, nil)
		require.NoError(t, err)
		require.Equal(t, dlq.BulkDone, b.State)
		require.Equal(t, b.Entries, decode[view.Bulk](f.get(fmt.Sprintf("/bulks/%d", b.ID))).Entries)
		return b.Entries
	}
	all := object{"all": true}

	plan := decode[view.JobBulk](f.post("/trees/hold", object{"ids": []tree.ID{first[1], second[0], 999}, "dry_run": true}))
	require.Equal(t, view.JobBulk{
		Action: store.BulkHold, Scope: store.ScopeTree, DryRun: true, Matched: 2, Parents: 2,
		Reached: view.Reach{Jobs: 5, Ready: 3, Waiting: 2}, NotLive: []tree.ID{999},
	}, plan)
	require.Empty(t, decode[view.Trees](f.get("/trees?held=true")).Trees)
	require.EqualValues(t, 2, changed(f, "/trees/hold", object{"filter": all}))
	require.Len(t, decode[view.Trees](f.get("/trees?held=true&newer_than=1h")).Trees, 2)
	require.Len(t, decode[view.Jobs](f.get(fmt.Sprintf("/jobs?held=true&tree=%d", first[2]))).Jobs, 3)
	require.EqualValues(t, 2, changed(f, "/trees/release", object{"filter": object{"held": true}}))
	require.EqualValues(t, 3, changed(f, "/jobs/priority", object{"filter": object{"tree": first[0]}, "priority": 4}))
	require.Equal(t, 4, f.MustJob(first[1]).Priority)
	require.EqualValues(t, 1, changed(f, "/jobs/priority", object{"ids": first[:1], "below": true, "priority": 5}))
	require.Equal(t, 5, f.MustJob(first[1]).Priority)
	require.Nil(t, decode[view.JobBulk](f.post("/jobs/run-now", object{"filter": object{"older_than": "1d"}})).Bulk)

	f.post("/jobs/cancel", object{"filter": object{}}).requireProblem(422, "empty-filter")
	f.post("/jobs/cancel", object{}).requireProblem(422, "invalid-request")
	f.post("/jobs/cancel", object{"filter": object{"queue": "", "all": true}}).requireProblem(422, "invalid-filter")
	f.post("/jobs/hold", object{"filter": all, "rate": 1e9}).requireProblem(422, "invalid-request")
	f.post("/jobs/cancel", object{"filter": all, "dry_run": true}).requireProblem(409, "job-has-children")
	f.as(api.RoleViewer).post("/jobs/hold", object{"filter": all}).requireProblem(403, "forbidden")

	f.as(api.RoleOperator, "top").post("/trees/cancel", object{"filter": all}).requireProblem(403, "outside-queues")
	limited := f.as(api.RoleOperator, "own")
	limited.post("/jobs/cancel", object{"ids": first[1:]}).requireProblem(403, "outside-queues")
	require.Zero(t, decode[view.JobBulk](limited.post("/trees/cancel", object{"filter": all})).Matched)
	require.EqualValues(t, 2, changed(limited, "/jobs/cancel", object{"filter": all}))
	f.RequireState(tree.Cancelled, own...)
	f.RequireState(tree.Ready, first[1:]...)
}
