//go:build unix

package clustercmd_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/migrations"
)

func TestClusterGrowsAndDoctorFindsItsFaults(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 1)
	s, first := console{t, c.URL}, c.Nodes[0]
	for _, command := range []string{"status", "up", "down --to 0 -y"} {
		s.run("migrate "+command, 3, "never create or drop it here")
	}
	s.run("cluster drain 1 -y", 1, "no other node")
	s.run("cluster drain 7", 1, "no such node")
	s.run("cluster drain x", 2, "invalid NODE")
	console{t, first.URL}.run("cluster status", 1, "not the coordinator")
	first.Exec(insertJob + `; INSERT INTO coppice.queues (name, paused_at, archive, dead_retention) VALUES ('q', now(), true, '3 days');
		INSERT INTO coppice.limits (key, rate) VALUES ('api', 0.1); INSERT INTO coppice.origins VALUES ('web', 'blocking');
		INSERT INTO coppice.retentions VALUES ('100 hours', NULL, 'audit')`)
	assert.NotContains(t, s.run("doctor", 0, "healthy"), "dedup key", "its tenants have nowhere to go")

	second := c.AddNode()
	const split = "node 1 has 1 live dedup key, 1 group."
	assert.NotContains(t, s.run("doctor", 1, ":5002 is not set up", split), "healthy")
	assert.NotContains(t, s.run("cluster status", 1), "superuser", "who would own the new node's tables")
	s.run("cluster drain 1 -y", 1, "is not set up")
	s.run("cluster init", 0, "added", split)
	assert.Equal(t, "3 days", value(t, second, `SELECT dead_retention FROM coppice.queues WHERE name = 'q'`))
	assert.Len(t, parse[view.ClusterDiagnosis](t, s.run("doctor --json", 0)).Nodes, 2)

	second.Exec(`SET citus.enable_ddl_propagation = off; DELETE FROM coppice.origins; ALTER SEQUENCE coppice.job_ids NO MAXVALUE`)
	s.run("doctor", 1, `differ from those of node 1: impact of origin "web"`, "not limited to its range")
	testdb.Rewind(t, second.Pool, migrations.Latest()-1)
	assert.NotContains(t, s.run("doctor", 1, "is at schema version"), "migrate")
	s.run("cluster init", 0, "1 migration applied")
	second.Exec(`SELECT setval('coppice.job_ids', (3::bigint << 44) - 1000)`)
	assert.NotContains(t, s.run("doctor", 1, "999 ids left in this node's range"), "MAXVALUE")

	second.Exec(insertJob)
	c.Exec(`SELECT citus_remove_node($1, $2)`, second.Host, second.Port)
	s.run("doctor", 1, "was removed from Citus with 1 live job")
	s.run("cluster drain 2 --lost -y", 1, "not lost")
	second.Exec(`SET citus.enable_ddl_propagation = off; DELETE FROM coppice.jobs;
		ALTER SEQUENCE coppice.job_ids NO MINVALUE; SELECT setval('coppice.job_ids', 1::bigint << 44)`)
	s.run("doctor", 1, "issues ids in range 1")
	s.run("cluster init", 1, "no longer has its own")

	second.Kill()
	s.run("doctor", 3, "cannot reach node 2", "node 1: ")
	status := parse[view.Cluster](t, s.run("cluster status --json", 3))
	assert.Equal(t, &view.NodeContents{Jobs: 1, DedupKeys: 1, Groups: 1}, status.Nodes[0].Contents)
	assert.Equal(t, "down", status.Nodes[1].State)
	s.run("cluster drain 2 -y", 3, "--lost")
	s.run("cluster drain 2 --lost", 2, "gives up node 2")
	s.run("cluster drain 2 --lost -y", 0, "is retired")
	assert.Equal(t, "true", value(t, first, `SELECT detail -> 'lost' FROM coppice.audit WHERE action = 'node_retire'`))
	s.run("doctor", 0)

	if testcluster.IsCitus() {
		c.Exec(`SELECT citus_set_node_property($1, $2, 'shouldhaveshards', true)`, c.Host, c.Port)
	} else {
		c.Exec(`INSERT INTO pg_dist_node (groupid, nodename, nodeport) VALUES (0, $1, $2)`, c.Host, c.Port)
	}
	s.run("cluster init", 1, "the coordinator has or accepts", "citus_drain_node")
	s.run("doctor", 1, "the coordinator has or accepts")
}

func TestClusterCoordinatorLosesItsSchemaWithoutHarmToNodes(t *testing.T) {
	t.Parallel()
	c := testcluster.NewEmpty(t, 1)
	s, node := console{t, c.URL}, c.Nodes[0]
	s.run("doctor", 3, "coppice cluster init")
	s.run("migrate up --schema alone", 0)
	s.run("migrate status --schema alone", 0)
	s.run("doctor --schema alone", 0, "healthy")

	console{t, node.URL}.run("migrate up", 0)
	node.Exec(insertJob)
	const rename = `SET citus.enable_ddl_propagation = off; ALTER TABLE coppice.`
	node.Exec(rename + `dead_jobs RENAME TO unseen`) // so that the migration runs, as it does in older releases
	s.run("migrate up --to 1", 0)
	node.Exec(rename + `unseen RENAME TO dead_jobs`)
	s.run("doctor", 3, "would drop their jobs", "never create or drop it here")
	node.Exec(rename + `dead_jobs RENAME TO unseen`)
	s.run("migrate up", 0)
	node.Exec(rename + `unseen RENAME TO dead_jobs`)
	s.run("migrate down --to 0 -y", 3, "never create or drop it here")
	s.run("cluster init", 1, "coppice doctor")
	found := parse[view.Diagnosis](t, s.run("doctor --json", 1, "would drop their jobs"))
	drop := found.Problems[0].SQL[0]
	c.Exec(insertJob)
	_, err := c.Pool.Exec(t.Context(), drop)
	require.ErrorContains(t, err, "still has jobs")
	_, err = node.Pool.Exec(t.Context(), drop)
	require.ErrorContains(t, err, "not the coordinator")
	c.Exec(`DELETE FROM coppice.jobs`)
	_, err = c.Pool.Exec(t.Context(), drop)
	require.NoError(t, err)
	assert.Equal(t, "1", value(t, node, `SELECT count(*) FROM coppice.jobs`))

	node.Exec(`DELETE FROM coppice.jobs`)
	s.run("cluster init", 0)
	s.run("doctor", 0, "as a superuser")

	console{t, c.Admin}.run("cluster init", 0)
	node.Exec(insertJob)
	const other = `SET LOCAL citus.enable_ddl_propagation = off; CREATE SCHEMA other;`
	for _, script := range []string{`CREATE SCHEMA IF NOT EXISTS coppice`, other + `ALTER SCHEMA other RENAME TO coppice`} {
		_, err = c.Pool.Exec(t.Context(), script)
		require.ErrorContains(t, err, "never create it here")
	}
	c.Exec(`CREATE SCHEMA unrelated; DROP SCHEMA IF EXISTS coppice CASCADE`)
	assert.Equal(t, "1", value(t, node, `SELECT count(*) FROM coppice.jobs`))
	c.AddNode()
	assert.NotContains(t, s.run("cluster init", 0), "superuser")
}

func TestInitNamesTheWorkersOfAllNodesBeforeItMigratesAny(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	s := console{t, c.URL}
	const version = `SELECT max(version_id) FROM coppice.goose_db_version`
	for _, node := range c.Nodes {
		testdb.Rewind(t, node.Pool, 151)
	}
	c.Nodes[1].Exec(`INSERT INTO coppice.workers (id, expires_at, pid, name, host, queues, kinds)
		VALUES (nextval('coppice.worker_ids'), now() + interval '1 hour', 77, 'mailer', 'app-2', '{}', '{}')`)

	s.run("cluster init", 1, "node 2", `workers are running: "mailer" (host app-2, pid 77)`)
	assert.Equal(t, "151", value(t, c.Nodes[0], version))

	c.Nodes[1].Exec(`DELETE FROM coppice.workers`)
	s.run("cluster init", 0, "applied")
	s.run("doctor", 0)
}
