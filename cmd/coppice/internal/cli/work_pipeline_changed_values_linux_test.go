package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestRetriedRowsGetTheResultOfARepairedOptionalStep(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
steps:
  rate: {optional: true, script: 'cat rate.txt'}
  pay: {after: rate, each: [a], script: 'sh do "$1=$rate"; test -e rate.txt'}
`)
	d.insertRun()
	d.spawnWorker("p.yaml")
	d.awaitColumn("p:pay p:rate", "SELECT kind FROM {s}.dead_jobs")
	d.ran("a=")
	d.write("rate.txt", "7")
	d.runWords("dlq retry --all --yes").ok()
	d.awaitColumn("", "SELECT id FROM {s}.jobs")
	d.ran("a=7")
}

func TestRenamedDateParamDoesNotMoveARunToAnotherDay(t *testing.T) {
	t.Parallel()
	const file = `name: p
schedule: {cron: "0 0 1 1 *", overlap: allow}
params: {day: {date: 0d}}
steps: {load: {command: [sh, do, "load-{day}"]}}
on_failure: {command: [sh, do, "clean-{day}"]}
`
	d := newServedDir(t, file)
	d.serveFile()
	d.runWords("queue pause p --yes").ok()
	d.runWords("schedule trigger p --param day=2024-01-01").ok()
	d.runWords("schedule backfill p --period 2023-01-01 --yes").ok()
	d.serveFile()
	d.runWords("queue resume p --yes").ok()

	t.Log("only a tick tells the value of the new param")
	d.write("p.yaml", strings.NewReplacer("day", "until", "0d", "+1d").Replace(file))
	d.serveFile()
	d.ran("load-2023-01-02")
	assert.Contains(t, d.column("SELECT error FROM {s}.dead_jobs"), "seems to have been renamed")

	d.write("p.yaml", file)
	d.runWords("dlq retry --kind p:load --yes").ok()
	d.serveFile().ok()
	d.ran("load-2024-01-01")
}

func TestStepThatHasLostItsEachDoesNotRepeatItsRows(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nsteps: {pay: {each: [a], script: 'sh do $1 >&2', finalizer: ['false']}}")
	d.insertRun()
	d.serveFile()
	d.ran("a")
	d.write("p.yaml", "name: p\nsteps: {pay: {command: [sh, do, everyone]}}")
	d.runWords("dlq retry --all --yes").ok()
	d.serveFile()
	d.ran("")
	assert.Contains(t, d.column("SELECT error FROM {s}.dead_jobs"), `had rows, and now has no "each"`)
}

func TestEveryPlanNamesAnInterruptedStepThatItRepeats(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+`  pay: {script: 'sh do started; sleep 600'}
  read: {max_attempts: 2, script: 'sh do started; sleep 600'}
  later: {after: read, command: ["true"]}
`)
	d.serveFile()
	d.runWords("schedule trigger p --param day=2024-01-01").ok()
	d.spawnWorker("p.yaml", "--concurrency", "2")
	d.awaitText("ran", "started", 2)
	root := d.column("SELECT id FROM {s}.jobs WHERE parent_id IS NULL")
	pay := d.column("SELECT id FROM {s}.jobs WHERE kind = 'p:pay'")
	d.run("tree", "cancel", root, "--yes").ok()
	d.awaitColumn("", "SELECT id FROM {s}.jobs")

	for _, command := range []string{"tree rerun " + root, "schedule backfill p --period 2024-01-01 --rerun"} {
		got := d.runWords(command + " --dry-run")
		assert.Regexp(t, "may be partly done: job "+pay+` \(p:pay\)[;\n]`, got.ok()+got.err, command)
		got = d.runWords(command + " --dry-run --skip pay")
		assert.NotContains(t, got.ok()+got.err, "partly done", command)
	}
}

func TestRerunDoesNotWarnOfAnInterruptedRowThatItLeavesOut(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nsteps: {pay: {each: [a], tolerate: 1, script: exit 1}, last: {after: pay, script: exit 0}}")
	root := d.insertRun()
	d.serveFile()
	d.exec("UPDATE {s}.dead_jobs SET reason = 'lost'")
	d.exec(storetest.RecountDeadSQL)
	assert.Contains(t, d.run("tree", "rerun", root, "--from", "pay", "--dry-run").ok(), "partly done")
	assert.NotContains(t, d.run("tree", "rerun", root, "--from", "last", "--dry-run").ok(), "partly done")
}

func TestRetryNamesAChildThatTheFailureOfItsSiblingInterrupted(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
concurrency: 2
kinds:
  pay: {script: 'touch paid; sleep 600'}
  fail: {script: 'until [ -e paid ]; do sleep 0.05; done; false'}
steps:
  all:
    optional: true
    script: printf '{"kind":"pay"}\n{"kind":"fail"}\n' > "$COPPICE_FAN_OUT_FILE"
`)
	root := d.insertRun()
	d.serveFile()
	pay := d.column("SELECT id FROM {s}.dead_jobs WHERE kind = 'pay'")
	assert.Contains(t, d.runWords("dlq retry --all --dry-run").ok(), "may be partly done (job "+pay+")")
	got := d.run("tree", "rerun", root, "--dry-run")
	require.Contains(t, got.ok()+got.err, "may be partly done: job "+pay+" (pay)\n")
}
