//go:build unix

package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
)

// having counts the nodes on which a query finds a row.
func (c *clusterAdmin) having(rows string) (n int) {
	c.t.Helper()
	for _, node := range c.nodes {
		var found int
		require.NoError(c.t, node.Pool.QueryRow(c.t.Context(), "SELECT count(*) FROM coppice."+rows).Scan(&found))
		n += min(found, 1)
	}
	return n
}

func TestClusterSettingsReachEveryNode(t *testing.T) {
	t.Parallel()
	c := newClusterAdmin(t)
	run := func(line string) result { return c.run(strings.Fields(line)...) }
	for i, node := range c.nodes {
		node.insert("dead_jobs", row{"id": int64(i+1)<<44 + 1, "failed_at": time.Now().AddDate(0, 0, -10), "args": `{"card": 7}`})
	}
	require.EqualValues(t, 3, readJSON[view.RetentionChange](run("queue retention q --dead 1d --dry-run --json")).Expired)
	for _, s := range []struct{ set, rows, undo, body string }{
		{"queue pause q", "queues WHERE paused_at IS NOT NULL", "/queues/q/resume", `{}`},
		{"queue limit q --max 2", "queues WHERE max_running = 2", "/queues/q/limit", `{"max_running": 0}`},
		{"queue fair q", "queues WHERE fair", "/queues/q/fair", `{"fair": false}`},
		{"queue hide q", "queues WHERE hidden", "/queues/q/unhide", `{}`},
		{"queue logs q all", "queues WHERE keep_logs = 'all'", "/queues/q/logs", `{"keep": "failed"}`},
		{"queue retention q --dead 1d --yes", "queues WHERE dead_retention IS NOT NULL", "/queues/q/retention", `{"dead": "forever"}`},
		{"limit set smtp --max 2", "limits WHERE max_running = 2", "/limits/smtp/delete", `{}`},
		{"impact set checkout blocking", "origins", "/origins/checkout/delete", `{}`},
	} {
		run(s.set).ok()
		require.Equal(t, 3, c.having(s.rows), s.set)
		c.call(200, s.undo, s.body)
		require.Zero(t, c.having(s.rows), s.undo)
	}
	run("reaper retention --keep-audit 77d --yes").ok()
	require.Contains(t, run("reaper retention --node 3").ok(), "77d")
	c.call(200, "/limits/smtp", `{"rate": 1}`)
	require.Contains(t, run("limit list").err, "per node")
	require.Contains(t, c.call(200, "/limits", ""), `"tokens":3`)

	c.terminal, c.stdin = true, "y\n"
	c.beforeRead = func() {
		c.nodes[2].insert("dead_jobs", row{"id": int64(3<<44 + 2), "failed_at": time.Now().AddDate(0, 0, -10), "args": `{"card": 8}`})
	}
	run("queue retention q --dead 1d").fails(exitFailed, "3 dead letters")
	c.terminal, c.beforeRead = false, nil
	run("queue retention q --dead-floor 30d --node 3").ok()
	run("queue retention q --dead 1d --yes").fails(exitFailed, "floor")
	require.Zero(t, c.having("queues WHERE dead_retention IS NOT NULL"))

	c.env[app.KeysEnv] = strings.TrimSpace(run("encryption keygen new").ok())
	require.EqualValues(t, 4, readJSON[view.Reencrypted](run("encryption reencrypt --yes --json")).Rewritten)
	require.Equal(t, []view.KeyUse{{Key: "new", Table: "dead_jobs", Payloads: 4}}, readJSON[[]view.KeyUse](run("encryption status --json")))
	require.Contains(t, run(fmt.Sprint("encryption decrypt ", int64(3<<44+1))).ok(), "card")

	c.nodes[1].exec(`ALTER TABLE {s}.queues ADD CONSTRAINT refuses CHECK (NOT hidden)`)
	const uneven = `made on node 1 .* and node 3 .*, and failed on node 2 .*safe to repeat`
	require.Regexp(t, uneven, run("queue hide q").err)
	require.Regexp(t, uneven, c.call(422, "/queues/q/hide", `{}`))
	c.nodes[1].exec(`ALTER TABLE {s}.queues DROP CONSTRAINT refuses`)
	require.True(t, readJSON[view.QueueHide](run("queue hide q --json")).Changed)

	c.cluster.Nodes[0].Kill()
	c.nodes = c.nodes[1:]
	run("queue pause q").fails(exitDatabase, "cannot reach node 1")
	run("queue resume q").fails(exitDatabase, "cannot reach node 1")
	require.Zero(t, c.having("queues WHERE paused_at IS NOT NULL"))
	run("queue pause q").fails(exitDatabase, "cannot reach node 1")
	run("queue retention q --dead 90d").fails(exitDatabase, "no changes made")
	require.Contains(t, c.call(503, "/queues/q/unhide", `{}`), "node 1")
	require.Equal(t, 2, c.having("queues WHERE hidden AND paused_at IS NOT NULL AND dead_retention IS NULL"))
	require.Empty(t, run("encryption status").out)

	c.cluster.Nodes[0].Start()
	require.Contains(t, run("status").ok(), `nodes 1 and 2 differ in pause of queue "q";`)
	run("queue pause q").ok()
	require.NotContains(t, run("status").ok(), "nodes 1 and 2 differ")
	run("status --queue other --exit-code").ok()
	run("queue limit other --max 1 --node 2 --yes").ok()
	require.Equal(t, exitFailed, run("status --queue other --exit-code").code)
}
