package cli

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

const (
	feedingFile = "name: up\nparams: {day: {date: -1d}}\nsteps: {load: {command: [sh, do, load]}}"
	fedFile     = `name: p
params: {day: {date: -1d}}
steps:
  total: {needs: up:load, command: [sh, do, total]}
  mail: {after: total, command: [sh, do, mail]}
`
)

func TestOnlyWorkersCheckNeeds(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, fedFile)
	assert.Contains(t, d.start("--dry-run").out, "# on workers, needs up:load\n")
	assert.Contains(t, d.start().err, "a local run does not check needs (total needs up:load)")
	d.ran("mail total")
	assert.Contains(t, d.run("tree", "insert", d.path("p.yaml"), "--dry-run").out, "load")

	assert.Contains(t, d.serveFile().err, `p.yaml: line 4: steps.total.needs: none of these files is the pipeline "up"`)
	d.write("up.yaml", strings.Replace(feedingFile, "load", "loads", 1))
	d.serveUntilIdle(".").fails(exitUsage, `p.yaml: line 4: steps.total.needs: up has no step "load"; did you mean "loads"?`)
}

func TestAnInsertedTreeCannotBypassNeeds(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, fedFile)
	d.write("up.yaml", feedingFile)
	d.serveUntilIdle(".")
	const mail = `{"kind": "p:mail", "key": "mail", "queue": "p"}`
	const total = `{"kind": "p:total", "key": "total", "queue": "p", "needs": [%s]}`
	for i, children := range []string{
		fmt.Sprintf(total, `{"previous": true}`), fmt.Sprintf(total, ""), mail, fmt.Sprintf(total, `{"schedule": "up", "step": "load"}`) + "," + mail,
	} {
		d.write("tree.json", fmt.Sprintf(`{"kind": "pipeline:p", "queue": "p", "args": {"day": "2025-03-0%d"}, "children": [%s]}`, i+1, children))
		d.run("tree", "insert", d.path("tree.json")).ok()
	}
	root := d.insertRun("day=2025-03-09")
	d.serveUntilIdle(".")
	d.ran("")
	assert.Equal(t, "4", d.column(`SELECT count(*) FROM {s}.dead_jobs d WHERE d::text LIKE '%needs up:load, which this run has not waited for%'`))

	d.run("tree", "insert", d.path("up.yaml"), "--param", "day=2025-03-09").ok()
	d.serveUntilIdle(".")
	d.ran("load mail total")
	d.run("tree", "rerun", root, "--from", "mail", "--yes").ok()
	d.serveUntilIdle(".")
	d.ran("mail")
}

func TestRunsKeepTheirNeedsWhenTheFileChanges(t *testing.T) {
	t.Parallel()
	without := strings.Replace(fedFile, "needs: up:load, ", "", 1)
	d := newServedDir(t, without)
	d.write("up.yaml", feedingFile)
	d.serveUntilIdle(".")
	trigger := func(name, day string) {
		d.run("schedule", "trigger", name, "--param", "day="+day).ok()
		d.serveUntilIdle(".")
	}
	d.write("broken", "total")
	trigger("p", "2025-03-01")
	d.write("broken", "")
	d.write("p.yaml", fedFile)
	d.run("dlq", "retry", "--queue", "p", "--yes").ok()
	d.serveUntilIdle(".")
	d.ran("mail total total")

	trigger("p", "2025-03-02")
	d.write("p.yaml", without)
	d.serveUntilIdle(".")
	d.ran("")
	trigger("up", "2025-03-02")
	d.ran("load mail total")
}

func TestOneRetryFinishesTheExamplesSalesAndReports(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	d := &pipelineDir{newFixture(t), t.TempDir()}
	// The schedules end in the past, so that no tick adds a run.
	require.NoError(t, exec.CommandContext(t.Context(), "sh", "-ec",
		`cp -R ../../../../examples/sales/. "$1"; cd "$1"; sed -i 's/Berlin}/Berlin, end: 2025-04-01}/' *.yaml; `+withDataHere, "sh", d.dir).Run())
	assert.NotContains(t, d.serveUntilIdle(".").err, "warning")
	d.write("outage", "rome 2025-03-02\n")
	for _, name := range []string{"report", "sales"} {
		d.run("schedule", "backfill", name, "--from", "2025-03-02", "--to", "2025-03-04", "--yes").ok()
	}
	d.spawnWorker(".")
	const completed = `SELECT schedule || right(value, 1) FROM {s}.periods WHERE state = 'completed'`
	d.awaitColumn("report1 sales1 sales3", completed)
	assert.Equal(t, "sales:extract", d.column(`SELECT kind FROM {s}.dead_jobs`))

	d.write("outage", "")
	d.run("dlq", "retry", "--queue", "sales", "--yes").ok()
	d.awaitColumn("report1 report2 report3 sales1 sales2 sales3", completed)
	sum := d.column(`SELECT sum(split_part(result::text, ' ', 2)::int) FROM {s}.history WHERE kind = 'sales:load'`)
	assert.Equal(t, sum+"\n", d.read("out/totals/eu/2025-03-03"))
}
