package cli

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// watchedExtract stands in front of the example's script. It records each success, and hangs once in the row that "hang" names.
const watchedExtract = `#!/bin/sh
set -e
if grep -sqxF "$1 $2" hang; then rm hang; printf %s "$WORKER" > hanging; exec sleep 600; fi
./extract.original "$@"
echo "$2/$1" >> ran
`

// serveSales starts a worker process with one slot for the example.
func (d *pipelineDir) serveSales(name string) *exec.Cmd {
	worker := &exec.Cmd{
		Path: "/proc/self/exe", Env: []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + d.t.TempDir(), "WORKER=" + name}, Stderr: d.t.Output(),
		Args: []string{workerProcessName, "work", "--config", d.path("sales.yaml"), "--concurrency", "1", "--database-url", d.URL},
	}
	require.NoError(d.t, worker.Start())
	d.t.Cleanup(func() { _, _ = worker.Process.Kill(), worker.Wait() })
	d.awaitColumn("1", fmt.Sprintf("SELECT count(*) FROM {s}.workers WHERE pid = %d", worker.Process.Pid))
	return worker
}

func (d *pipelineDir) awaitColumn(want, query string) {
	d.t.Helper()
	require.EventuallyWithT(d.t, func(c *assert.CollectT) { assert.Equal(c, want, d.column(query)) }, time.Minute, 50*time.Millisecond, query)
}

// withDataHere is the shell command that makes a copy of the sales example keep its data in the current folder.
const withDataHere = `for file in *.yaml; do echo "defaults: {env: {DATA: '$PWD'}}" >> $file; done`

func TestSalesExampleGoesFromALaptopToNightlyProduction(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	d := &pipelineDir{newFixture(t), t.TempDir()}
	// A shell writes the programs. If this process did, a parallel test could fork meanwhile, and leave them busy.
	require.NoError(t, exec.CommandContext(t.Context(), "sh", "-ec",
		`cp -R ../../../../examples/sales/. "$1"; cd "$1"; cp extract extract.original; printf %s "$2" > extract; `+withDataHere,
		"sh", d.dir, watchedExtract).Run())
	const completedDays = `SELECT right(args ->> 'day', 2) FROM {s}.history WHERE kind = 'pipeline:sales' AND queue = 'sales' AND state = 'completed'`

	t.Log("a local run fails and continues")
	local := []string{"run", d.path("sales.yaml"), "--param", "day=2025-03-01"}
	d.write("outage", "rome 2025-03-01\n")
	d.run(local...).fails(exitFailed, "rome does not answer")
	assert.Contains(t, d.read("out/alerts"), `sales of 2025-03-01 failed: {"failed":["extract"]`)
	d.write("out/alerts", "")
	d.write("outage", "paris 2025-03-27\nrome 2025-03-27\nrome 2025-03-29\n")
	assert.Regexp(t, `^2025-03-01: \d+ sales in 3 shops\n$`, d.run(local...).ok())
	d.ran("2025-03-01/berlin 2025-03-01/paris 2025-03-01/rome")

	t.Log("two workers backfill the week in which summer time begins")
	d.write("hang", "berlin 2025-03-31\n")
	// The schedule is paused from the start, in case the test runs at 02:30.
	d.exec(`CREATE FUNCTION {s}.pause_new() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.paused_at := now(); RETURN NEW; END';
		CREATE TRIGGER pause_new BEFORE INSERT ON {s}.schedules FOR EACH ROW EXECUTE FUNCTION {s}.pause_new()`)
	workers := map[string]*exec.Cmd{"a": d.serveSales("a"), "b": d.serveSales("b")}
	d.awaitColumn("sales", "SELECT name FROM {s}.schedules")
	d.run("schedule", "backfill", "sales", "--from", "2025-03-27", "--to", "2025-04-02", "--yes").ok()

	t.Log("one is killed in a row, while the other has run the rest of that night")
	d.awaitColumn("2", `SELECT count(*) FROM {s}.history WHERE parent_id <> root_id AND result::text LIKE '%2025-03-31%'`)
	require.Eventually(t, func() bool { return d.read("hanging") != "" }, time.Minute, 10*time.Millisecond)
	killed := workers[d.read("hanging")]
	delete(workers, d.read("hanging"))
	require.NoError(t, killed.Process.Kill())
	require.Error(t, killed.Wait())
	ofKilled := fmt.Sprint(" WHERE pid = ", killed.Process.Pid)
	require.EventuallyWithT(t, func(c *assert.CollectT) { // the server may still be running its last heartbeat or rescue pass
		d.exec("UPDATE {s}.workers SET expires_at = '-infinity'" + ofKilled)
		assert.Equal(t, exitOK, d.run("reaper", "run", "--drain").code)
		assert.Empty(c, d.column("SELECT id FROM {s}.jobs WHERE worker_id IN (SELECT id FROM {s}.workers"+ofKilled+")"))
	}, time.Minute, 50*time.Millisecond)

	t.Log("two nights have failed and alerted, and the later ones complete")
	d.awaitColumn("01 26 28 30 31", completedDays)
	d.awaitColumn("2", "SELECT count(*) FROM {s}.history WHERE kind = 'sales:on_failure' AND queue = 'sales'")
	for _, day := range []string{"2025-03-27", "2025-03-29"} {
		assert.Contains(t, d.read("out/alerts"), `sales of `+day+` failed: {"failed":["extract"],"params":{"day":"`+day+`","region":"eu"}`)
	}
	assert.Equal(t, "2025-03-29T01:30:00Z 2025-03-31T00:30:00Z",
		d.column(`SELECT meta ->> 'coppice.scheduled_at' FROM {s}.history WHERE args ->> 'day' IN ('2025-03-28', '2025-03-30')`))

	t.Log("the file gains a step")
	version := d.column("SELECT version FROM {s}.schedules")
	d.write("sales.yaml", strings.Replace(d.read("sales.yaml"), "on_failure:",
		"  report: {after: load, command: [echo, 'report of {day}']}\non_failure:", 1))
	d.serveSales("c")
	d.awaitColumn("sales", "SELECT name FROM {s}.schedules WHERE version <> '"+version+"'")
	for _, old := range workers {
		require.NoError(t, old.Process.Signal(os.Interrupt))
		require.NoError(t, old.Wait())
	}

	t.Log("one retry finishes both nights with their own dates, and only a new run has the new step")
	d.write("outage", "")
	d.run("dlq", "retry", "--where", "schedule=sales", "--yes").ok() // which names the paused schedule
	d.awaitColumn("01 26 27 28 29 30 31", completedDays)
	assert.Equal(t, "7", d.column(`SELECT count(*) FROM {s}.history WHERE queue = 'sales' AND result ->> 'load' LIKE (args ->> 'day') || ': % 3 shops'`))
	d.run("schedule", "trigger", "sales", "--param", "day=2025-04-02").ok()
	d.awaitColumn("01 02 26 27 28 29 30 31", completedDays)
	assert.Equal(t, `"report of 2025-04-02"`, d.column("SELECT result FROM {s}.history WHERE kind = 'sales:report'"))
	assert.Equal(t, 2, strings.Count(d.read("out/alerts"), "\n"))

	t.Log("each row has succeeded once, and has one result")
	var rows []string
	for day := range strings.FieldsSeq("03-26 03-27 03-28 03-29 03-30 03-31 04-01 04-02") {
		rows = append(rows, fmt.Sprintf("2025-%s/berlin 2025-%[1]s/paris 2025-%[1]s/rome", day))
	}
	d.ran(strings.Join(rows, " "))
	assert.Equal(t, strings.Join(rows, " "),
		d.column(`SELECT replace(result #>> '{}', 'out/eu/', '') FROM {s}.history WHERE queue = 'sales' AND parent_id <> root_id`))

	t.Log("retention cleans up")
	d.run("queue", "retention", "sales", "--history", "1s", "--yes").ok()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		assert.Equal(c, exitOK, d.run("reaper", "run", "--drain").code)
		assert.Empty(c, d.column("SELECT id FROM {s}.history WHERE queue = 'sales'"))
	}, time.Minute, 500*time.Millisecond)
	assert.Empty(t, d.column("SELECT id FROM {s}.jobs UNION SELECT id FROM {s}.dead_jobs UNION SELECT child_id FROM {s}.results"))
}

func TestServedStepWithOneAttemptAlertsAndAwaitsARetryIfItsWorkerIsKilled(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
steps: {load: {script: 'sh do load; [ -z "$WORKER" ] || exec sleep 600'}}
on_failure: {script: cat >> alerts}
`)
	d.write("sales.yaml", d.read("p.yaml"))
	id, worker := d.insertRun(), d.serveSales("a")
	require.Eventually(t, func() bool { return d.read("ran") != "" }, time.Minute, 10*time.Millisecond)
	require.NoError(t, worker.Process.Kill())
	require.Error(t, worker.Wait())
	require.EventuallyWithT(t, func(c *assert.CollectT) { // the server may still be running its last heartbeat or rescue pass
		d.exec("UPDATE {s}.workers SET expires_at = '-infinity'")
		d.run("reaper", "run", "--drain")
		assert.Equal(c, "lost", d.column("SELECT reason FROM {s}.dead_jobs"))
	}, time.Minute, 50*time.Millisecond)
	d.serveFile()
	d.ran("load")
	assert.JSONEq(t, `{"failed": ["load"], "tree": `+id+`}`, d.read("alerts"))
	d.run("dlq", "retry", "--queue", "p", "--yes").ok()
	d.serveFile().ok()
	d.ran("load")
}
