//go:build unix

package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// clusterReader reads a cluster of three nodes through both front ends.
type clusterReader struct {
	*console
	cluster *testcluster.Cluster
	nodes   []*storetest.Fixture
	api     http.Handler
}

func newClusterReader(t *testing.T) *clusterReader {
	t.Helper()
	r := &clusterReader{console: newConsole(t), cluster: testcluster.New(t, 3)}
	r.env[app.DatabaseEnv] = r.cluster.URL
	for _, node := range r.cluster.Nodes {
		r.nodes = append(r.nodes, &storetest.Fixture{Store: node.Store, T: t, DB: &testdb.DB{Pool: node.Pool, Schema: "coppice"}})
	}
	var err error
	r.api, err = api.New(api.Config{
		Store: r.cluster.Store, Context: t.Context(),
		Authenticator: api.AuthenticatorFunc(func(req *http.Request) (api.Identity, error) {
			return api.Identity{Actor: "reader", Role: api.RoleViewer, Queues: req.Header["Queues"]}, nil
		}),
	})
	require.NoError(t, err)
	return r
}

// get requires a status, and returns the body. headers has names and values in turn.
func (r *clusterReader) get(status int, path string, headers ...string) string {
	r.t.Helper()
	w, req := httptest.NewRecorder(), httptest.NewRequestWithContext(r.t.Context(), http.MethodGet, "/api/v1"+path, nil)
	for header := range slices.Chunk(headers, 2) {
		req.Header.Set(header[0], header[1])
	}
	r.api.ServeHTTP(w, req)
	require.Equal(r.t, status, w.Code, "%s: %s", path, w.Body)
	return w.Body.String()
}

func TestClusterStatusAndCountsCoverAllNodes(t *testing.T) {
	t.Parallel()
	r := newClusterReader(t)
	assert.Contains(t, r.run("status").ok(), "nothing needs attention")
	r.cluster.Nodes[2].Kill()
	partial := r.run("status")
	partial.fails(exitDatabase, "cannot reach node 3")
	assert.NotContains(t, partial.out, "nothing needs attention")
	assert.Contains(t, r.get(503, "/status"), "node 3")
	for _, text := range []string{r.run("status", "--json").out, r.get(200, "/status", "Coppice-Accept-Partial", "true")} {
		status := parseJSON[view.Status](t, text)
		assert.True(t, status.NeedsAttention)
		assert.Len(t, status.MissingNodes, 1)
	}
	r.get(503, "/queues/rare", "Coppice-Accept-Partial", "true")
	r.cluster.Nodes[2].Start()

	for i, k := range r.nodes {
		k.InsertDead(k.Worker(), i+1)
		k.MustInsert(storetest.Tasks(i+1, tree.Queue("mail"), tree.Share("acme"), tree.Subject("user:1"))...)
		k.Exec(`UPDATE coppice.workers SET circuits = '[{"name": "smtp", "state": "open", "for_ms": 1, "queues": ["mail"], "error": ""}]'`)
		// Busier queues push mail out of the first node's list.
		k.Exec(`INSERT INTO coppice.queue_stats (minutes, starts_at, queue, claimed,
				wait_sum, wait_max, completed, failed, dead, ready, scheduled, running, oldest_ready, capped)
			SELECT 1, date_trunc('minute', $2::timestamptz), CASE n WHEN 0 THEN 'mail' ELSE 'q' || n END, CASE n WHEN 0 THEN 10 ELSE 11 END,
				0, 0, 0, 0, 0, 0, 0, 0, 0, false
			FROM generate_series(0, $1::integer) n`, []int{20, 0, 0}[i], time.Now())
	}
	r.nodes[1].MustInsert(storetest.Tasks(1, tree.Queue("rare"))...)
	for _, text := range []string{r.run("status", "--json").ok(), r.get(200, "/status")} {
		status := parseJSON[view.Status](t, text)
		require.Len(t, status.Causes, 1)
		assert.Equal(t, []int64{6, 6, 6}, []int64{status.DeadLetters, status.Causes[0].Count, status.DeathsPerMinute.N})
		assert.Equal(t, view.StatusWorkers{Live: 1}, status.Workers)
		assert.Equal(t, []string{"queue mail has 6 jobs due and no worker", "on node 2, queue rare has 1 job due and no worker"},
			view.List(status.Problems, func(p view.StatusProblem) string { return strings.Split(p.Text, ";")[0] }))
	}
	assert.Regexp(t, `^.*\nmail +6 .*\ncircuit smtp .*\(1 worker\).*\n$`, r.run("queue", "list", "--after", "default", "--limit", "1").ok())
	assert.Contains(t, r.get(200, "/queues?cursor=mail"), `"rare"`)
	assert.EqualValues(t, 6, parseJSON[view.Queue](t, r.get(200, "/queues/mail")).Ready)
	assert.Equal(t, 1, strings.Count(r.get(200, "/workers/circuits"), "smtp"))
	workers := readJSON[[]view.Worker](r.run("worker", "list", "--json", "--limit", "2"))
	require.Len(t, workers, 2)
	assert.Equal(t, 1, strings.Count(r.get(200, fmt.Sprint("/workers?cursor=", workers[1].ID)), `"lease"`))
	assert.Regexp(t, `key "acme" +task +0 +6 `, r.run("queue", "shares", "mail").ok())
	assert.Contains(t, r.run("queue", "shares", "rate").err, `did you mean "rare"`)
	assert.Equal(t, 1, parseJSON[view.QueueShares](t, r.get(200, "/queues/mail/shares")).Total)
	assert.Regexp(t, `degraded +6 +0 `, r.run("impact", "show", "user:1").ok())
	assert.Contains(t, r.get(200, "/subjects/user:1"), `"live":6`)
	assert.Equal(t, "warning: no queue named \"rate\"; did you mean \"rare\"?\n",
		r.run("job", "list", "--queue", "rare", "--queue", "rate").err)

	claimed := func(points []view.StatsPoint) (n int64) {
		for _, p := range points {
			n += p.Claimed
		}
		return n
	}
	stats := parseJSON[view.Stats](t, r.get(200, "/stats?by_queue=true"))
	require.Len(t, stats.Queues, 20)
	assert.Equal(t, []int64{250, 30}, []int64{claimed(stats.Points), claimed(stats.Queues[0].Points)})
}

// listedRows returns a field of the rows of a page, which are in its only list, and its cursor.
func listedRows(t *testing.T, text, field string) (ids []tree.ID, cursor string) {
	t.Helper()
	page := parseJSON[map[string]any](t, text)
	for _, value := range page {
		rows, _ := value.([]any)
		for _, row := range rows {
			ids = append(ids, tree.ID(row.(map[string]any)[field].(float64)))
		}
	}
	cursor, _ = page["next_cursor"].(string)
	require.Equal(t, cursor == "", page["next"] == 0.0)
	return ids, cursor
}

func TestClusterListsAreInOrderAndHaveEachRowOnce(t *testing.T) {
	t.Parallel()
	r := newClusterReader(t)
	var oldest []tree.ID
	for _, i := range []int{2, 0, 0, 0, 1, 2, 0} {
		root := r.nodes[i].MustInsert(storetest.Tree(tree.WaitFor("approve", time.Hour)))[0]
		_, err := r.nodes[i].Hold(t.Context(), root, store.ScopeJob, storetest.Actor())
		require.NoError(t, err)
		oldest = append(oldest, root)
	}
	newest := slices.Clone(oldest)
	slices.Reverse(newest)
	for _, list := range []struct {
		command, path, field string
		want                 []tree.ID
	}{
		{"job list --kind task", "/jobs?kind=task&", "id", oldest},
		{"job search --kind task", "/jobs/search?kind=task&", "id", newest},
		{"tree list --where created>now-1h", "/trees?", "id", newest},
		{"audit --action hold", "/audit?action=hold&", "tree", newest},
		{"", "/signals?", "tree", oldest},
	} {
		var cursor string
		for want := range slices.Chunk(list.want, 2) {
			if list.command != "" {
				got, _ := listedRows(t, r.run(strings.Fields(list.command+" --json --limit 2 --cursor="+cursor)...).ok(), list.field)
				assert.Equal(t, want, got, list.command)
			}
			got, next := listedRows(t, r.get(200, list.path+"limit=2&cursor="+cursor), list.field)
			assert.Equal(t, want, got, list.path)
			cursor = next
		}
		assert.Empty(t, cursor, list.path)
		assert.Contains(t, r.get(422, fmt.Sprint(list.path, "cursor=", oldest[0])), "next_cursor")
	}
	scoped, _ := listedRows(t, r.get(200, "/trees", "Queues", "default"), "id")
	assert.Equal(t, newest, scoped)
	_, hint, _ := strings.Cut(r.run("signal", "list", "--limit", "6").err, "next page: ")
	assert.Len(t, readJSON[[]view.WaitingSignal](r.run(strings.Fields("signal list --json "+hint)...)), 1)
	r.run("job", "list", "--cursor", "1:x").fails(exitUsage, "bad cursor")
	r.run("job", "list", "--cursor", "1:5", "--node", "1").fails(exitUsage, "does not span nodes")

	r.cluster.Nodes[1].Kill()
	const poll = "/audit?action=hold&after=0&cursor="
	got, cursor := listedRows(t, r.get(200, poll, "Coppice-Accept-Partial", "true"), "tree")
	assert.Equal(t, slices.Concat(oldest[:4], oldest[5:]), got)
	r.run("audit", "--after", "0", "--follow").fails(exitDatabase, "cannot reach node 2")
	r.run("job", "show", oldest[4].String()).fails(exitDatabase, "node 2")
	k := r.nodes[2]
	done, w := k.MustInsert(storetest.Tree(storetest.Tasks(1)...))[0], k.Worker()
	k.FinishAll(w, "default")
	for _, command := range []string{
		"job show", "job explain", "job logs", "tree show", "tree explain", "tree wait", "tree watch", "tree results",
		"job list --tree", "signal list --tree", "audit --tree",
	} {
		read := r.run(strings.Fields(command + " " + done.String())...)
		assert.Equal(t, exitOK, read.code, "%s: %s", command, read.err)
	}
	for path := range strings.FieldsSeq(`/jobs/%d /jobs/%d/explain /jobs/%d/logs /jobs/%d/children /jobs/%d/path /trees/%d
		/trees/%d/explain /trees/%d/results /jobs/search?id=%d`) {
		r.get(200, fmt.Sprintf(path, done))
	}
	r.cluster.Nodes[1].Start()
	got, _ = listedRows(t, r.get(200, poll+cursor), "tree")
	assert.Equal(t, oldest[4:5], got, "a poll catches up with a node that was down")
}

func TestTheGridOfAPipelineSpansTheNodes(t *testing.T) {
	t.Parallel()
	r := newClusterReader(t)
	r.stdin = `{"kind": "pipeline:sales", "args": {"day": "monday"}, "children": [{"kind": "task", "key": "load"}]}`
	r.run("schedule", "create", "sales", "--cron", "@daily", "--job", "@-").ok()
	r.run("tree", "insert", "-", "--node", "2").ok()
	assert.Contains(t, r.run("tree", "list").ok(), "sales day=monday")
	r.run("queue", "hide", "default").ok()
	assert.NotContains(t, r.run("schedule", "show", "sales").ok(), "monday")
	assert.Contains(t, r.run("schedule", "show", "sales", "--reveal").ok(), "day=monday")

	r.cluster.Nodes[2].Kill()
	partial := r.run("schedule", "show", "sales")
	assert.Contains(t, partial.ok(), "LOAD")
	assert.Contains(t, partial.err, "node 3")
}
