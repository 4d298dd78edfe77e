//go:build unix

package api_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/inspect/changes"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// insertOnNode inserts a job of the kind "task" for one of a node's tenants.
func (f *fixture) insertOnNode(c *testcluster.Cluster, node int) tree.ID {
	f.t.Helper()
	id := decode[struct{ ID tree.ID }](f.post("/jobs?tenant="+c.TenantOn(node), object{"kind": "task"})).ID
	require.Equal(f.t, node, cluster.NumberOf(id))
	return id
}

func TestClusterRemoteWorkerServesAllNodesThroughAnyServer(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	k := &storetest.Fixture{T: t, Store: c.Store}
	f, other := serveFixture(t, k), serveFixture(t, k)
	api.SetPollInterval(f.handler, time.Hour)
	w := newRemoteWorker(t, "default", f, other)
	require.Equal(t, 1, cluster.NumberOf(w.ID))
	complete := func(jobs ...view.ClaimedJob) []string {
		return w.settle(view.List(jobs, func(job view.ClaimedJob) any { return ending(job, "complete") })...)
	}
	soon := func(condition func() bool) { require.Eventually(t, condition, storetest.Timeout, 10*time.Millisecond) }

	// The nodes take turns, and a lost response comes before other jobs if it fits.
	for _, node := range []int{1, 1, 2, 2} {
		f.insertOnNode(c, node)
	}
	first, lost := w.claim(1)[0], w.claimAndLose(2).Jobs
	require.Equal(t, 2, cluster.NumberOf(lost[0].ID))
	fitting := w.claim(1)
	require.Len(t, fitting, 1)
	require.Equal(t, lost, w.claim(2))
	decode[object](w.post(fmt.Sprintf("/jobs/%d/progress", lost[0].ID), object{"claim": lost[0].Claim, "progress": 0.5}))
	require.Equal(t, []string{"recorded", "recorded"}, complete(lost[0], fitting[0]))
	stranger := f.as(api.RoleWorker)
	stranger.identity.Actor = "bob"
	stranger.post("/workers/"+w.Worker+"/claim", object{}).requireProblem(403, "forbidden")
	stranger.post("/workers/"+w.Worker+"/settle", object{"outcomes": []any{ending(first, "complete")}}).requireProblem(403, "forbidden")

	// One node blocks writes.
	free := f.insertOnNode(c, 2)
	lock, err := c.Nodes[0].Pool.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = lock.Rollback(t.Context()) }()
	_, err = lock.Exec(t.Context(), `LOCK coppice.jobs IN SHARE MODE`)
	require.NoError(t, err)
	unblocked := w.claimOne()
	require.Equal(t, free, unblocked.ID)
	require.Equal(t, []string{"try_again", "recorded"}, complete(first, unblocked))
	var waiting int
	require.NoError(t, lock.QueryRow(t.Context(),
		`SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'relation' AND query !~ '^SAVEPOINT ping'`).Scan(&waiting))
	require.Positive(t, waiting, "the claim on that node has not timed out yet")

	// The node that issued the worker's id goes down.
	c.Nodes[0].Kill()
	beat := w.heartbeat(first, lost[1])
	require.Equal(t, []view.ClaimRef{{ID: first.ID, Claim: first.Claim}}, beat.Unrenewed)
	require.Empty(t, beat.Lost)
	require.Equal(t, []string{"try_again", "recorded"}, complete(first, lost[1]))
	require.Equal(t, []string{"try_again"}, complete(first))
	require.False(t, decode[view.Idleness](w.do(http.MethodGet, "/idle", nil)).Idle)
	require.Equal(t, 2, cluster.NumberOf(newRemoteWorker(t, "other", f).ID))
	waited := make(chan *answer)
	go func() {
		waited <- w.servers[0].post("/workers/"+w.Worker+"/claim", object{"cursor": w.cursor, "wait": 60})
	}()
	soon(func() bool { return api.SleepingClaims(f.handler) == 1 })
	id := other.insertOnNode(c, 2)
	require.Equal(t, id, decode[view.Claimed](<-waited).Jobs[0].ID)
	rescued := w.claimOne()
	c.Nodes[0].Start()
	soon(func() bool { return complete(first)[0] == "recorded" })
	soon(func() bool { // each server notices the node's return by itself
		statuses := append(complete(first), complete(first)...)
		return !slices.Contains(statuses, "try_again") && len(append(w.heartbeat(first).Unrenewed, w.heartbeat(first).Unrenewed...)) == 0
	})

	// One node rescues its job, which then runs alone.
	f.insertOnNode(c, 1)
	running := w.claimOne()
	second := &storetest.Fixture{T: t, Store: c.Nodes[1].Store, DB: &testdb.DB{Pool: c.Nodes[1].Pool}}
	c.Nodes[1].Exec(`UPDATE coppice.jobs SET attempt = max_attempts`) // spared, since the other node's job may be the cause
	second.ExpireLease(w.ID)
	require.Equal(t, 1, second.MustRescue(10).Retried)
	require.Equal(t, []string{"stale", "already_recorded"}, complete(rescued, first))
	require.Equal(t, []view.ClaimRef{{ID: rescued.ID, Claim: rescued.Claim}}, w.heartbeat(rescued, running).Lost)
	c.Nodes[1].Exec(`UPDATE coppice.jobs SET max_suspects = 0, state = 'ready'`)
	last := f.insertOnNode(c, 1)
	for range 3 {
		require.Empty(t, w.claim(10))
		c.Nodes[1].Exec(`UPDATE coppice.workers SET reserved_at = reserved_at - interval '2 minutes'`) // a last attempt waits longer
	}
	complete(running)
	suspect := w.claimOne()
	require.Equal(t, rescued.ID, suspect.ID)
	require.Empty(t, w.claim(10))
	complete(suspect)

	// A worker keeps to the nodes that it chose, and the others follow the cluster.
	f.post("/workers", object{"kinds": []string{"task"}, "nodes": []int{3}}).requireProblem(422, "invalid-request")
	chosen := &remoteWorker{t: t, servers: []*fixture{f, other}}
	chosen.Registration = decode[view.Registration](f.post("/workers", object{"kinds": []string{"task"}, "nodes": []int{2}}))
	require.Empty(t, chosen.claim(10))
	require.Equal(t, f.insertOnNode(c, 2), chosen.claimOne().ID)
	require.Equal(t, last, w.claimOne().ID)
	c.AddNode()
	c.Init()
	c.Rebalance()
	require.Equal(t, f.insertOnNode(c, 3), w.claimOne().ID)
	decode[object](w.do(http.MethodDelete, "", nil))
	w.post("/heartbeat", object{}).requireProblem(410, "worker-gone")
	w.register("default")
	require.Len(t, append(w.claim(10), w.claim(10)...), 2, "released on both nodes")

	// An insert follows its tenant from a node whose drain the server has not seen.
	moved := c.TenantOn(3)
	c.Nodes[2].Exec(c.DB.SQL(cluster.Drained.CloseSQL()))
	f.post("/jobs?tenant="+moved, object{"kind": "task"}).requireProblem(503, "database-unavailable")
	c.Exec(`SELECT citus_drain_node($1, $2)`, c.Nodes[2].Host, c.Nodes[2].Port)
	decode[object](f.post("/jobs?tenant="+moved, object{"kind": "task"}))
}

func TestClusterInsertsEventsAndCredentials(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	k, tokens, job := &storetest.Fixture{T: t, Store: c.Store}, api.NewTokens(c.Store), object{"kind": "task"}
	f, guarded := serveFixture(t, k), serveFixture(t, k, func(c *api.Config) { c.Authenticator = tokens })
	post := func(f *fixture, path string, body any, header, value string) *answer {
		r := f.request(http.MethodPost, path, body)
		r.Header.Set(header, value)
		return f.send(r)
	}

	require.Contains(t, f.post("/jobs", job).requireProblem(422, "invalid-request"), "query.tenant")
	responses := map[string]bool{}
	for _, tenant := range []string{"a", "b", "c", "a", "b", "c"} { // two of them share a node
		inserted := post(f, "/jobs/batch?tenant="+tenant, object{"jobs": []any{job}}, "Idempotency-Key", "same")
		responses[fmt.Sprint(decode[view.Inserts](inserted))] = true
	}
	require.Len(t, responses, 3)

	onHome, ticks := f.insertOnNode(c, 1), make(chan time.Time)
	api.SetEventTicks(f.handler, ticks)
	stream := f.openEvents()
	require.Equal(t, changes.Topics(), stream.next())
	f.insertOnNode(c, 2)
	ticks <- time.Time{}
	require.Contains(t, stream.next(), "jobs")

	by, registration := store.By{Actor: "ann"}, object{"kinds": []string{"task"}}
	startWorker := func() (id int64, bearer, heartbeat string) {
		token, secret, err := tokens.Create(t.Context(), by, api.Identity{Actor: "shop", Role: api.RoleAdmin}, 0)
		require.NoError(t, err)
		bearer = "Bearer " + secret
		registered := decode[view.Registration](post(guarded, "/workers", registration, "Authorization", bearer))
		heartbeat = "/workers/" + registered.Worker + "/heartbeat"
		decode[object](post(guarded, heartbeat, object{}, "Authorization", bearer))
		return token.ID, bearer, heartbeat
	}
	_, bearer, heartbeat := startWorker()
	id, revoked, revokedHeartbeat := startWorker()
	_, err := tokens.Revoke(t.Context(), by, id)
	require.NoError(t, err)
	post(guarded, revokedHeartbeat, object{}, "Authorization", revoked).requireProblem(401, "unauthenticated")

	c.Nodes[0].Kill()
	ticks <- time.Time{}
	require.Equal(t, changes.Topics(), stream.next())
	require.Contains(t, f.get(fmt.Sprint("/jobs/", onHome)).requireProblem(503, "database-unavailable"), "node 1 (")
	require.Contains(t, f.post("/jobs?tenant="+c.TenantOn(1), job).requireProblem(503, "database-unavailable"), "node 1 (")
	decode[object](post(guarded, heartbeat, object{}, "Authorization", bearer))
	post(guarded, heartbeat, object{}, "Authorization", bearer+"x").requireProblem(401, "unauthenticated")
	post(guarded, revokedHeartbeat, object{}, "Authorization", revoked).requireProblem(503, "database-unavailable")
	require.Contains(t, post(guarded, "/workers", registration, "Authorization", bearer).requireProblem(503, "database-unavailable"), "home")
}

func TestClusterRemembersOnceOnlyWorkOnItsNode(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	f := serveFixture(t, &storetest.Fixture{T: t, Store: c.Store})
	w := newRemoteWorker(t, "default", f)
	pay := func(node int) tree.ID {
		job := object{"kind": "task", "dedup_key": "order:7", "once_for": "1h"}
		return decode[struct{ ID tree.ID }](f.post("/jobs?tenant="+c.TenantOn(node), job)).ID
	}
	pay(2)
	require.Equal(t, []string{"recorded"}, w.settle(ending(w.claimOne(), "release")))
	asking := pay(2)
	require.Empty(t, w.claim(10))
	require.Contains(t, f.do(http.MethodGet, "/jobs/"+asking.String(), nil).body, "was interrupted in it")

	elsewhere := pay(1)
	require.Equal(t, elsewhere, w.claimOne().ID)
}
