//go:build unix

package telemetry_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/telemetry"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/tree"
)

func TestClusterMetricsAddUpTheNodes(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	f := instrument(t, nil, c.Pool, telemetry.Config{})
	f.start(engine.WorkerConfig{})
	for _, node := range []int{1, 2} {
		_, err := f.client.ForTenant(c.TenantOn(node)).InsertMany(t.Context(), tree.New(step{}), tree.New(step{}, tree.Queue("idle")))
		require.NoError(t, err)
	}
	f.await(2)
	s := f.scrape()
	s.has(t, "coppice_queue_jobs queue=idle state=ready 2", "coppice_workers state=live 1", "coppice_worker_slots 100")
	require.InDelta(t, 2, s.named("messaging_client_consumed_messages_total").sum(), 0)
	require.Empty(t, f.tel.Health(t.Context()).Problems)

	c.Nodes[1].Kill()
	f.scrape().has(t, "coppice_queue_jobs queue=idle state=ready 1",
		"coppice_database_up node=1 part=queues 1", "coppice_database_up node=2 part=queues 0")
	require.Equal(t, []string{"node 2: the database cannot be read; the log has the cause"}, f.tel.Health(t.Context()).Problems)
}
