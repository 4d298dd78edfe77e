//go:build unix

package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/demo/incident"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/tree"
)

func TestClusterPagesNameANodeThatIsDown(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	var root tree.ID
	for _, node := range c.Nodes {
		k := &storetest.Fixture{Store: node.Store, T: t, DB: &testdb.DB{Pool: node.Pool}}
		root = k.InsertDeadTree(k.Worker(), 2)[0]
		k.MustInsert(storetest.ParentsOfTwo(29)...)
	}
	client, err := engine.NewClient(c.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	s, mux := &site{Incident: &incident.Incident{Client: client}}, http.NewServeMux()
	s.signIn("on-call", api.RoleAdmin)
	s.mount(t, mux, prefix)
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)

	b := openTab(t, server.URL+prefix+"/")
	b.load(fmt.Sprint("/trees/", root))
	b.see(root.String())
	b.review("cluster-tree")
	b.visit("/trees")
	b.click("Show more")
	b.until(`document.querySelectorAll("tbody tr").length === 60`)

	c.Nodes[1].Kill()
	b.visit("/trees")
	b.seeIn("[role=alert]", "Cannot reach node 2")
	b.until(`document.querySelectorAll("tbody tr").length === 30`)
	b.visit("/")
	b.seeIn("[role=alert]", "Cannot reach node 2")
	b.review("cluster-overview")
	b.click("Retry all")
	b.seeIn("dialog", "Cannot reach node 2")
	b.find("button", "", "Retry 3 jobs")
	b.review("cluster-retry")
	b.click("Retry 3 jobs")
	b.see("Node 2 was down at the start")
	c.Nodes[1].Start()
	b.until(`!document.body.innerText.includes("Cannot reach")`)
}
