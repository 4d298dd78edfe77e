//go:build unix

package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

// clusterAdmin uses a cluster of three nodes through both front ends.
type clusterAdmin struct {
	*console
	cluster *testcluster.Cluster
	nodes   []*fixture
	handler http.Handler
}

func newClusterAdmin(t *testing.T) *clusterAdmin {
	t.Helper()
	c := &clusterAdmin{console: newConsole(t), cluster: testcluster.New(t, 3)}
	c.env[app.DatabaseEnv] = c.cluster.URL
	for _, node := range c.cluster.Nodes {
		c.nodes = append(c.nodes, &fixture{&testdb.DB{Pool: node.Pool, Schema: "coppice"}, c.console, node.Store})
	}
	var err error
	c.handler, err = api.New(api.Config{
		Store: c.cluster.Store, Context: t.Context(),
		Authenticator: api.AuthenticatorFunc(func(*http.Request) (api.Identity, error) {
			return api.Identity{Actor: "ann", Role: api.RoleAdmin}, nil
		}),
	})
	require.NoError(t, err)
	return c
}

// call requires a status, and returns the response. With a body, it is a POST.
func (c *clusterAdmin) call(status int, path, body string) string {
	c.t.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(c.t.Context(), http.MethodGet, "/api/v1"+path, strings.NewReader(body))
	if body != "" {
		r.Method = http.MethodPost
		r.Header.Set("Content-Type", "application/json")
	}
	c.handler.ServeHTTP(w, r)
	require.Equal(c.t, status, w.Code, "%s: %s", path, w.Body)
	return w.Body.String()
}

// withoutAges decodes JSON without the fields that depend on the time of the request.
func withoutAges(t *testing.T, text string) any {
	t.Helper()
	return parseJSON[any](t, regexp.MustCompile(`_seconds": ?[-+.e\d]+`).ReplaceAllString(text, `_seconds":0`))
}

func TestClusterReadsDeadLettersAsOneServerWould(t *testing.T) {
	t.Parallel()
	c, one := newClusterAdmin(t), newFixture(t)
	began := time.Now().Add(-time.Hour)
	add := func(table string, node, n int, r row) string {
		r["id"], r["created_at"] = int64(node+1)<<44+int64(n+1), began
		c.nodes[node].insert(table, r)
		one.insert(table, r)
		return fmt.Sprint(r["id"])
	}
	die := func(node, n int, text string) string {
		return add("dead_jobs", node, n, row{
			"error": text, "fingerprint": tree.Fingerprint(text), "failed_at": began.Add(time.Duration(n) * time.Second),
			"args": `{"region": "eu"}`,
		})
	}
	var ids []string
	for n := range 30 { // no node has enough of the names to see that they vary
		ids = append(ids, die(n%3, n, "the ledger of "+[]string{"alice", "bruno", "carla"}[n%3]+" is being audited"))
		add("history", 2, 100+n, row{"args": `{"region": "us"}`})
	}
	die(0, 40, "upstream returned HTTP 503")
	die(1, 41, "upstream returned HTTP 429")
	rare := die(2, 41, "disk full")
	same := func(args ...string) string {
		t.Helper()
		args = append(append([]string{"dlq"}, args...), "--json")
		want, got := one.run(args...), c.run(args...)
		require.Equal(t, withoutAges(t, want.ok()), withoutAges(t, got.ok()), args)
		require.Equal(t, want.err, got.err, args)
		return got.out
	}
	listed := func(args ...string) view.DeadLetters {
		return parseJSON[view.DeadLetters](t, same(append([]string{"list"}, args...)...))
	}

	outage := parseJSON[view.DeadCauses](t, same("causes")).Causes[0]
	require.EqualValues(t, 30, outage.Count)
	require.NotEqual(t, outage.ID, readJSON[view.DeadCauses](c.run("dlq", "causes", "--node", "1", "--json")).Causes[0].ID)
	require.Len(t, listed("--cause", outage.ID).Letters, 30)
	require.Len(t, listed("--exclude-cause", outage.ID).Letters, 3)
	require.Len(t, listed("--cause", outage.Varies[0].Variants[1].ID).Letters, 10)
	require.Len(t, listed("--tree", rare, "--fingerprint", tree.Fingerprint("disk full")[:6], "--since", "2h").Letters, 1)
	require.Empty(t, listed("--cause", "00000000").Letters)
	var incomplete []string
	for i, node := range []int{1, 0, 2} {
		began = began.Add(-time.Second)
		incomplete = append(incomplete, add("history", node, 200+i, row{"round": 1, "removed": 1, "kind": "report"}))
	}
	require.Equal(t, incomplete, view.List(readJSON[view.Status](c.run("status", "--json")).IncompleteRoots, tree.ID.String))
	same("causes", "--limit", "2")
	same("causes", "--text", "disk")
	same("causes", "--by-fingerprint", "--text", "upstream")
	require.Contains(t, same("compare", "--text", "alice"), "region", "the completed jobs are on another node")
	for _, order := range []string{"--oldest=true", "--oldest=false"} {
		for page := listed(order, "--limit", "8"); page.Next != ""; {
			page = listed(order, "--limit", "8", "--cursor", page.Next)
		}
	}
	exported := one.run("dlq", "export", "--format", "csv").ok()
	require.Equal(t, exported, c.run("dlq", "export", "--format", "csv").ok())
	require.Equal(t, exported, c.call(200, "/dead-letters/export?format=csv", ""))

	page := parseJSON[view.DeadLetterPage](t, c.call(200, "/dead-letters?quick=true&cause="+outage.ID, ""))
	require.Len(t, page.Letters, 30)
	require.EqualValues(t, 33, page.Counts.Dead)
	require.Regexp(t, outage.ID+`[^}]*"count":30`, c.call(200, "/dead-letters/causes?quick=true&text=ledger", ""))
	require.Contains(t, c.call(200, "/dead-letters/compare", ""), `"dead":33`)
	require.Contains(t, c.call(200, "/dead-letters/groups", ""), "disk full")
	for i, id := range ids[:2] {
		c.run("dlq", "dismiss", id, "--node", fmt.Sprint(i+1), "--why", "obsolete", "--yes").ok()
	}
	require.Len(t, readJSON[view.DismissedLetters](c.run("dlq", "list", "--dismissed", "--json")).Letters, 2)
	require.Len(t, parseJSON[view.DismissedLetters](t, c.call(200, "/dead-letters/dismissed", "")).Letters, 2)

	c.cluster.Nodes[0].Kill()
	routes := map[string]string{"causes": "/causes", "list": "", "causes --by-fingerprint": "/groups", "compare": "/compare", "export": "/export"}
	for command, route := range routes {
		got := c.run(strings.Fields("dlq " + command)...)
		got.fails(exitDatabase, "cannot reach node 1")
		require.Equal(t, command == "export", got.out == "", command)
		require.Contains(t, c.call(503, "/dead-letters"+route, ""), "node 1")
	}
}
