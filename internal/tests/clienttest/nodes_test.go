//go:build unix

package clienttest_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// Each program has one slot and a job on each of three nodes. The first two jobs kill their nodes, and the third starts them.
func TestClusterClientsWorkWhileNodesAreDown(t *testing.T) {
	t.Parallel()
	skipUnlessAsked(t)
	if !testcluster.IsCitus() {
		testspeed.Long(t)
	}
	c := testcluster.New(t, 3)
	s := &server{Fixture: &storetest.Fixture{T: t, DB: &testdb.DB{URL: c.URL, Schema: "coppice"}}}
	token, err := s.command("token", "create", "client", "--role", "worker,producer").Output()
	require.NoError(t, err)
	require.NoError(t, s.start())
	t.Cleanup(s.kill)
	var mu sync.Mutex
	flush := func(i int) func() { return func() { c.Nodes[i].Exec(`CHECKPOINT`) } } // a crash may undo a recent claim
	steps := map[string][]func(){
		"/1": {flush(0), c.Nodes[0].Kill}, "/2": {flush(1), c.Nodes[1].Kill}, "/3": {c.Nodes[0].Start, c.Nodes[1].Start},
	}
	control := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		for _, step := range steps[r.URL.Path] {
			step()
		}
	}))
	t.Cleanup(control.Close)
	env := append(os.Environ(), "COPPICE_API_URL="+s.address.String(), "COPPICE_API_TOKEN="+strings.TrimSpace(string(token)),
		"TEST_CONTROL="+control.URL, "TEST_TENANTS="+c.TenantOn(1)+","+c.TenantOn(2)+","+c.TenantOn(3), "PYTHONPATH=src")
	if testcluster.IsCitus() { // the stand-ins delegate no calls
		env = append(env, "TEST_COORDINATOR="+c.URL)
	}
	run(t, env, inRepository(t, "clients/python"), os.Getenv(pythonEnv), "-B", "tests/cluster.py")
	run(t, env, inRepository(t, "clients/typescript"), "node", "test/build/test/cluster.js")
}
