//go:build unix

package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
)

func TestClusterSchedulesNeedOnlyTheHomeNode(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	f := serveFixture(t, &storetest.Fixture{T: t, Store: c.Store})
	require.Len(t, decode[view.ReaperRun](f.post("/reaper/run", object{})).Passes, 8)
	for _, node := range c.Nodes {
		serveFixture(t, &storetest.Fixture{T: t, Store: node.Store}).insertRun(runOf("sales", "1", stepOf("sales", "load")))
	}
	const run = "insert running sales day=1 load:ready"
	require.Equal(t, []string{run, run}, gridLines(f.grid("/pipelines/sales/grid")))
	c.Nodes[1].Kill()
	f.post("/reaper/run", object{}).requireProblem(503, "database-unavailable")
	decode[object](f.post("/schedules", newSchedule("daily", object{"kind": "task"}, nil)))
	decode[object](f.post("/schedules/daily/trigger", object{}))
	require.Len(t, f.schedule("daily").Runs, 1)
	require.Len(t, f.grid("/schedules/daily/grid").Runs, 1)
	f.get("/pipelines/sales/grid").requireProblem(503, "database-unavailable")
}
