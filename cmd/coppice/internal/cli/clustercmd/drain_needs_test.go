//go:build unix

package clustercmd_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
)

func TestClusterNeedsOutlastTheMoveOfTheHome(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	s := console{t, c.Admin}
	first := c.Nodes[0]
	second := c.Nodes[1]
	client, err := engine.NewClient(c.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	defer cluster.Close(pgdb.Of(client.Store()))
	create := func(name, step string) {
		_, err := schedule.ForStore(client.Store(), nil).Create(t.Context(), schedule.Definition{
			Name: name, Cron: "0 4 1 1 *", Params: []schedule.Param{{Name: "day", Date: "0d"}}, Overlap: schedule.OverlapAllow,
			Document: []byte(`{"kind": "run", "children": [` + step + `]}`),
		}, engine.By{Actor: "ann"})
		require.NoError(t, err)
		s.run("schedule trigger -y --param day=2024-01-01 "+name, 0)
	}
	create("orders", `{"key": "load", "kind": "coppice.signal", "wait_for": {"name": "go"}}`)
	create("report", `{"kind": "sum", "needs": [{"schedule": "orders", "step": "load"}]}`)
	runScheduler(t, c)
	const waiting = `SELECT FROM coppice.need_steps WHERE waiting_since IS NOT NULL`
	await(t, first, waiting)
	s.run("cluster drain 1 -y", 1, "still the home node: it has 1 run with needs")
	s.run("tree cancel -y "+value(t, first, `SELECT root_id FROM coppice.need_steps`), 0)
	s.run("cluster drain 1 -y", 1, "it has 2 live jobs")
	require.Equal(t, "2024-01-01", value(t, second, `SELECT value FROM coppice.need_edges`))

	s.run("schedule trigger -y --param day=2024-01-01 report", 0)
	await(t, second, waiting)
	s.run("signal send "+value(t, first, `SELECT min(id) FROM coppice.jobs`)+" go", 0)
	s.run("reaper run", 0)
	await(t, second, `SELECT FROM coppice.jobs WHERE kind = 'sum' AND state = 'ready'`)
}
