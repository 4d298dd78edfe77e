//go:build unix

package clustercmd_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/cluster"
	"github.com/coppicehq/coppice/internal/store/membership"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
)

func TestClusterDrainRetiresOnlyAnEmptyNodeAndMovesTheHome(t *testing.T) {
	t.Parallel()
	c, ctx := testcluster.New(t, 2), t.Context()
	s, admin, first, second := console{t, c.URL}, console{t, c.Admin}, c.Nodes[0], c.Nodes[1]
	s.run("schedule create yearly --cron @yearly --kind report --node 1", 0)
	s.run("schedule trigger yearly --node 1", 0)
	s.run("token create ci --role viewer --node 1", 0)
	first.Exec(insertJob + `; INSERT INTO coppice.dead_jobs (id, root_id, state, queue, kind, args, reason)
		SELECT id, id, 'dead', 'q', 'k', '{}', 'fatal' FROM nextval('coppice.job_ids') id`)

	admin.run("cluster drain 1", 2, "move 6 shards", "warning: node 1 has 1 live dedup key, 1 group.")
	s.run("cluster drain 1 -y", 1, "move 6 shards", "ask a superuser to run SELECT citus_drain_node")
	admin.run("cluster drain 1 -y", 1, "it has 2 live jobs, 1 dead letter")
	s.run("job cancel --all --node 1 -y", 0)
	s.run("dlq dismiss --all --why gone --node 1 -y", 0)
	s.run("doctor", 0, "cannot be removed yet: it has 1 dismissed dead letter")
	s.run("dlq delete --dismissed --all --node 1 -y", 0)
	s.run("cluster drain 1", 2, "history (2 jobs)", "1 schedule and 1 token move to node 2")

	late, err := first.Pool.Begin(ctx)
	require.NoError(t, err)
	defer func() { _ = late.Rollback(ctx) }()
	_, err = late.Exec(ctx, insertJob)
	require.NoError(t, err)
	s.run("cluster drain 1 -y", 1, "an open transaction")
	require.NoError(t, late.Commit(ctx))
	require.ErrorContains(t, membership.Retire(ctx, c.DB, 1, false), "it now has 1 live job")
	first.Exec(`DELETE FROM coppice.jobs`)

	c.Exec(`ALTER TABLE coppice_cluster.nodes ADD CONSTRAINT interrupt CHECK (NOT retired)`)
	s.run("cluster drain 1 -y", 1, "interrupt")
	s.run("cluster status", 1, "its drain was interrupted")
	for _, stale := range []string{insertJob, `UPDATE coppice.schedules SET cursor_at = now()`, `DELETE FROM coppice.api_tokens`} {
		_, err = first.Pool.Exec(ctx, stale)
		assert.True(t, cluster.IsDrained(err), "%s: %v", stale, err)
	}
	c.Exec(`ALTER TABLE coppice_cluster.nodes DROP CONSTRAINT interrupt`)
	s.run("cluster drain 1 -y", 0, "can be removed: SELECT citus_remove_node")
	s.run("cluster drain 1", 0, "can be removed")
	for _, query := range []string{`SELECT s FROM coppice.schedules s`, `SELECT t FROM coppice.api_tokens t`} {
		assert.Equal(t, value(t, first, query), value(t, second, query))
	}
	assert.Equal(t, "cancelled", value(t, second, `SELECT state FROM coppice.schedule_runs`))
	s.run("cluster init", 0, "retired", "active, home")

	// The node returns, and gets the home back with a token from a higher range.
	c.Exec(`SELECT citus_remove_node($1, $2)`, first.Host, first.Port)
	c.Exec(`SELECT citus_add_node($1, $2)`, first.Host, first.Port)
	s.run("cluster init", 0, ":5001): added")
	assert.Equal(t, "0", value(t, first, `SELECT count(*) FROM coppice.schedules`))
	s.run("token create other --role viewer --node 2", 0)
	admin.run("cluster drain 2 -y", 0, "2 tokens move to node 1")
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
	require.NoError(t, cluster.Refresh(t.Context(), c.DB))
	assert.Equal(t, tenant, c.TenantOn(3))
	s.run("doctor", 0)
	console{t, c.Admin}.run("cluster drain 3 -y", 0)
}
