//go:build unix

package clustercmd_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/membership"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
)

// runScheduler runs a scheduler until stop is called or the test ends.
func runScheduler(t *testing.T, c *testcluster.Cluster) (stop func()) {
	t.Helper()
	client, err := engine.NewClient(c.Pool, engine.ClientConfig{})
	require.NoError(t, err)
	scheduler, err := schedule.New(client, schedule.Config{})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { assert.NoError(t, scheduler.Run(ctx)) })
	stop = func() {
		cancel()
		running.Wait()
		cluster.Close(pgdb.Of(client.Store()))
	}
	t.Cleanup(stop)
	return stop
}

// await waits until a query returns a row.
func await(t *testing.T, s *testcluster.Server, query string) {
	t.Helper()
	require.Eventually(t, func() bool { return s.Pool.QueryRow(t.Context(), query).Scan() == nil }, time.Minute, 20*time.Millisecond, query)
}

func assertRefused(t *testing.T, s *testcluster.Server, statement string) {
	t.Helper()
	_, err := s.Pool.Exec(t.Context(), statement)
	assert.True(t, cluster.IsDrained(err), "%s: %v", statement, err)
}

func TestClusterDrainRetiresOnlyAnEmptyNodeAndMovesTheHome(t *testing.T) {
	t.Parallel()
	c, ctx := testcluster.New(t, 2), t.Context()
	s, admin, first, second := console{t, c.URL}, console{t, c.Admin}, c.Nodes[0], c.Nodes[1]
	const createYearly = "schedule create yearly --cron @yearly --kind report"
	console{t, second.URL}.run(createYearly, 1, "home node")
	s.run(createYearly, 0)
	s.run("schedule trigger yearly", 0)
	s.run("job dead-letter -y "+value(t, first, `SELECT id FROM coppice.jobs`), 0)
	s.run("token create ci --role viewer", 0)
	token := value(t, first, `SELECT t FROM coppice.api_tokens t`)
	first.Exec(insertJob)

	const split = "node 1 has 1 live dedup key, 1 group."
	s.run("cluster status", 0, split)
	admin.run("cluster drain 1", 2, "moves 1 schedule and 1 token", "move 6 shards", "warning: "+split)
	s.run("cluster drain 1 -y", 1, "move 6 shards", "ask a superuser to run SELECT citus_drain_node")
	admin.run("cluster drain 1 -y", 1, "still the home node: it has 1 failed scheduled run", "it has 1 live job, 1 dead letter")
	s.run("job cancel --all --node 1 -y", 0)
	s.run("dlq dismiss --all --why gone --node 1 -y", 0)
	s.run("doctor", 0, "cannot be removed yet: it has 1 dismissed dead letter")
	s.run("dlq delete --dismissed --all --node 1 -y", 0)

	// The home moves while a run is in progress, whose schedule skips ticks until it has ended.
	s.run("schedule create busy --cron @yearly --kind report", 0)
	first.Exec(`UPDATE coppice.schedules SET cron = '@every 1s', due_at = now() WHERE name = 'busy'`)
	stop := runScheduler(t, c)
	await(t, first, `SELECT FROM coppice.jobs`)
	c.Exec(`ALTER TABLE coppice_cluster.nodes ADD CONSTRAINT interrupt CHECK (home = (number = 1))`)
	s.run("cluster drain 1 -y", 1, "no schedule runs until")
	s.run("cluster status", 1, "has not finished handing over")
	assertRefused(t, first, `UPDATE coppice.schedules SET cursor_at = now()`)
	assertRefused(t, first, `DELETE FROM coppice.api_tokens`)
	handled := value(t, first, `SELECT cursor_at FROM coppice.schedules WHERE name = 'busy'`)
	c.Exec(`ALTER TABLE coppice_cluster.nodes DROP CONSTRAINT interrupt, ADD CONSTRAINT interrupt CHECK (NOT retired)`)
	s.run("cluster drain 1 -y", 1, "it has 1 live job")
	assert.Equal(t, token, value(t, second, `SELECT t FROM coppice.api_tokens t`))
	assert.Equal(t, "0", value(t, first, `SELECT count(*) FROM coppice.schedules FULL JOIN coppice.api_tokens USING (name)`))
	await(t, second, `SELECT FROM coppice.schedules WHERE name = 'busy' AND cursor_at > '`+handled+`'`)
	assert.Equal(t, "0", value(t, second, `SELECT count(*) FROM coppice.jobs`))
	s.run("schedule list", 0, "running")
	s.run("job cancel --all --node 1 -y", 0)
	await(t, second, `SELECT FROM coppice.jobs`)
	stop()
	const movedPeriod = `SELECT state FROM coppice.periods WHERE schedule = 'busy' ORDER BY root_id LIMIT 1`
	assert.Equal(t, "running", value(t, second, movedPeriod))
	s.run("reaper run", 0)
	assert.Equal(t, "cancelled", value(t, second, movedPeriod))
	s.run("job cancel --all --node 2 -y", 0)
	s.run("cluster drain 1", 2, "history (2 jobs)")

	late, err := first.Pool.Begin(ctx)
	require.NoError(t, err)
	defer func() { _ = late.Rollback(ctx) }()
	_, err = late.Exec(ctx, insertJob)
	require.NoError(t, err)
	s.run("cluster drain 1 -y", 1, "an open transaction")
	require.NoError(t, late.Commit(ctx))
	require.ErrorContains(t, membership.Retire(ctx, c.DB, 1, false, engine.By{Actor: "test"}), "it now has 1 live job")
	first.Exec(`DELETE FROM coppice.jobs`)

	s.run("cluster drain 1 -y", 1, "interrupt")
	s.run("cluster status", 1, "its drain was interrupted")
	assertRefused(t, first, insertJob)
	c.Exec(`ALTER TABLE coppice_cluster.nodes DROP CONSTRAINT interrupt`)
	s.run("cluster drain 1 -y --why old", 0, "can be removed: SELECT citus_remove_node")
	s.run("cluster drain 1", 0, "can be removed")
	assert.Equal(t, "0", value(t, c.Server, `SELECT count(*) FROM pg_dist_cleanup`))
	assert.Equal(t, "{node_drain,home_move,node_retire:old}",
		value(t, second, `SELECT array_agg(concat_ws(':', action, reason) ORDER BY id) FROM coppice.audit WHERE action ~ 'node|home'`))
	s.run("cluster init", 0, "retired", "active, home")

	// The node returns, and gets the home back with a token from a higher range.
	c.Exec(`SELECT citus_remove_node($1, $2)`, first.Host, first.Port)
	c.Exec(`SELECT citus_add_node($1, $2)`, first.Host, first.Port)
	s.run("cluster init", 0, ":5001): added")
	s.run("token create other --role viewer --node 2", 0)
	admin.run("cluster drain 2 -y", 0, ":5001) the home node, and moves 2 schedules and 2 tokens")
	s.run("doctor", 0, "healthy", "can be removed")
}

func TestClusterLostNodeIsReplaced(t *testing.T) {
	t.Parallel()
	testcluster.NeedCitus(t)
	c := testcluster.New(t, 2)
	s, tenant, spare := console{t, c.URL}, c.TenantOn(1), c.AddNode()
	c.Exec(`SELECT citus_remove_node($1, $2)`, spare.Host, spare.Port)
	spare.Exec(`SET citus.enable_ddl_propagation = off; DROP SCHEMA coppice_cluster CASCADE`)
	c.Nodes[0].Kill()
	s.run("cluster drain 1 --lost -y", 0, "schedules and tokens are lost", "replace its server")
	c.Exec(`SELECT citus_update_node(nodeid, $1, $2) FROM pg_dist_node WHERE nodeport = $3`, spare.Host, spare.Port, c.Nodes[0].Port)
	c.Exec(`SELECT start_metadata_sync_to_all_nodes()`)
	s.run("cluster init", 0, "node 3")
	s.run("schedule create yearly --cron @yearly --kind report", 0)
	require.NoError(t, cluster.Refresh(t.Context(), c.DB))
	assert.Equal(t, tenant, c.TenantOn(3))
	s.run("doctor", 0)
	console{t, c.Admin}.run("cluster drain 3 -y", 0)
}
