package api_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestFairnessAndSharesKeepToRolesAndQueues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.MustInsert(storetest.Tasks(2, tree.Queue("a"), tree.Share("acme"))...)
	on := object{"fair": true}
	f.as(api.RoleOperator).post("/queues/a/fair", on).requireProblem(http.StatusForbidden, "forbidden")
	f.as(api.RoleAdmin, "b").post("/queues/a/fair", on).requireProblem(http.StatusForbidden, "outside-queues")
	f.as(api.RoleAdmin, "b").get("/queues/a/shares").requireProblem(http.StatusForbidden, "outside-queues")
	f.post("/queues/a/fair", object{}).requireProblem(http.StatusUnprocessableEntity, "invalid-request")
	require.True(t, decode[view.QueueFair](f.post("/queues/a/fair", object{"fair": true, "dry_run": true})).Changed)
	require.False(t, decode[view.Queue](f.get("/queues/a")).Fair)

	require.True(t, decode[view.QueueFair](f.as(api.RoleAdmin, "a").post("/queues/a/fair", on)).Changed)
	got := decode[view.QueueShares](f.as(api.RoleViewer, "a").get("/queues/a/shares"))
	require.Equal(t, []any{true, "acme", int64(2)}, []any{got.Fair, got.Shares[0].Key, got.Shares[0].Ready})
}

func TestAServerThatMayNotChangeIndexesSuggestsTheCommand(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	st := k.WithRole(`GRANT USAGE ON SCHEMA coppice TO {role}; GRANT ALL ON ALL TABLES IN SCHEMA coppice TO {role}`)
	f := serveFixture(t, k, func(c *api.Config) { c.Store = st })
	require.Contains(t, f.post("/queues/a/fair", object{"fair": true}).requireProblem(http.StatusForbidden, "forbidden"), "coppice queue fair a")
}

func TestAChangeOfFairnessThatTimesOutCanBeFinished(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	f := newFixture(t, func(c *api.Config) { c.Timeout = 3 * time.Second })
	commit := f.Lock(`UPDATE coppice.jobs SET priority = 1 WHERE id = $1`, int64(f.MustInsert(storetest.Tasks(1)...)[0]))
	require.Contains(t, f.post("/queues/a/fair", object{"fair": true}).requireProblem(http.StatusServiceUnavailable, "timeout"), "coppice queue fair a")
	commit()
	changed, err := f.SetQueueFair(t.Context(), "a", true, storetest.Actor())
	require.NoError(t, err)
	require.True(t, changed)
}
