//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
)

func TestClusterRunsProgramsSchedulesAndReapers(t *testing.T) {
	t.Parallel()
	c, k := testcluster.New(t, 2), newConsole(t)
	k.env[app.DatabaseEnv] = c.URL
	work := func(flags ...string) result {
		return k.run(append(append([]string{"work", "--kind", "k", "--until-idle"}, flags...), "--", "true")...)
	}
	k.run("schedule", "create", "yearly", "--cron", "0 0 1 1 *", "--kind", "k").ok()
	k.run("schedule", "list", "--node", "2").fails(exitFailed, "home node")
	k.run("schedule", "run", "--once", "--node", "2").fails(exitFailed, "home node")
	assert.Contains(t, k.run("schedule", "list").ok(), "yearly")
	k.run("schedule", "trigger", "yearly").ok()
	k.run("schedule", "run", "--once").ok()
	k.run("job", "insert", "--kind", "k", "--node", "2").ok()
	work("--nodes", "0").fails(exitUsage, "--nodes")
	assert.Contains(t, work("--nodes", "7").err, "no such node")
	assert.Contains(t, work("--nodes", "2").ok(), "1 job completed")
	k.run("job", "insert", "--kind", "k", "--node", "2", "--queue", "other").ok()
	assert.Contains(t, work().ok(), "2 jobs completed")
	assert.Len(t, readJSON[[]view.Pass](k.run("reaper", "run", "--drain", "--json")), 8)

	c.Nodes[0].Kill()
	for _, command := range []string{"run", "status"} {
		r := k.run("reaper", command)
		assert.Equal(t, 3, r.code, r.err)
		assert.Contains(t, r.err, "node 1 (")
		assert.Contains(t, r.out, "rescue (node 2)")
	}
}
