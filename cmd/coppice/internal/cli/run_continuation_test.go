//go:build unix

package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

const (
	rowsPipeline = "steps:\n  rows: {each: [x, y], command: [sh, do, '{}']}\n"
	runKeys      = "k:MDEyMzQ1Njc4OWFiY2RlZmdoaWprbG1ub3BxcnN0dXY="
)

// failInRow returns a run in which the row y, job 4, is dead.
func failInRow(t *testing.T) *pipelineDir {
	t.Helper()
	d := newPipelineDir(t, rowsPipeline)
	d.write("broken", "y\n")
	d.start().fails(exitFailed, "rows failed")
	d.ran("x y")
	return d
}

// addStep makes the next invocation replace the tree.
func (d *pipelineDir) addStep(name string) {
	d.edit("steps:\n", "steps:\n  "+name+": {command: ['true']}\n")
}

// expireHistory purges what the history would lose in a month.
func (f *fixture) expireHistory() {
	f.exec(`UPDATE {s}.history SET finished_at = finished_at - interval '30 days'`)
	f.purgeHistory()
}

func (f *fixture) purgeHistory() {
	f.exec(`UPDATE {s}.history_parts SET due_at = '-infinity'`)
	_, err := retention.PurgeHistory(f.t.Context(), pgdb.Of(f.store), retention.DefaultPurgePages)
	require.NoError(f.t, err)
}

func TestRunLeavesTheEvidenceOfAReplacedTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, protect := range []string{"dlq keep --all", "queue retention QUEUE --archive required", "queue retention QUEUE --dead-floor 1d"} {
		d := newPipelineDir(t, rowsPipeline+"on_failure: {command: [sh, do, y]}")
		d.write("broken", "y\n")
		d.start().fails(exitFailed, "rows failed")
		d.run(strings.Fields(strings.ReplaceAll(protect, "QUEUE", d.shownJob("1").Queue) + " --yes")...).ok()
		d.write("broken", "")
		d.addStep("more")
		got := d.start()
		got.ok()
		assert.Contains(t, got.err, "1 dead letter stays as evidence", protect)
		for _, id := range []string{"4", "5"} {
			assert.Contains(t, d.run("job", "logs", id).ok(), "log of y", protect)
		}
	}
}

func TestRunDoesNotRunTheJobsOfAReplacedTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := failInRow(t)
	d.run("dlq", "keep", "4").ok()
	d.write("broken", "")
	d.start("--new").ok()
	assert.Contains(t, d.run("dlq", "retry", "--all", "--detach", "--yes").out, "0 jobs in 0 trees restored")
	d.run("dlq", "retry", "4", "--detach", "--yes").fails(exitFailed, "inputs_gone")

	d.exec(`UPDATE {s}.dead_jobs SET root_id = id, parent_id = NULL, parent_round = NULL, child_key = NULL WHERE id = 4`) // as 0.6.0 detached it
	d.run("dlq", "retry", "4", "--yes").ok()
	assert.Contains(t, d.start("--concurrency", "1").err, "it belongs to an earlier run")
	d.ran("x x y y")
}

func TestRunOutlivesItsFirstTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for _, c := range []struct{ rows, ran, out string }{{"[x, y]", "last", "x\ny\nlast\n"}, {"[y, z]", "last z", "y\nz\nlast\n"}} {
		d := newPipelineDir(t, rowsPipeline+"  last: {command: [sh, do, last]}")
		d.write("broken", "last\n")
		d.start().fails(exitFailed, "last failed")
		d.addStep("more")
		d.start().fails(exitFailed, "last failed")
		d.ran("last last x y")
		d.expireHistory()
		require.Equal(t, "0", d.text(`SELECT count(*)::text FROM {s}.history WHERE root_id = 1`))
		d.write("broken", "")
		d.edit("[x, y]", c.rows)
		assert.Equal(t, c.out, d.start().ok())
		d.ran(c.ran)
	}
}

func TestRunKeepsItsRowsWhileTheirFileIsMissing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, `steps: {a: {command: ["true"]}, rows: {after: a, each: {file: list, lines: true}, command: [sh, do, "{}"]}}`)
	d.write("list", "x\ny\n")
	d.write("broken", "x\n")
	d.start().fails(exitFailed, "rows failed")
	require.NoError(t, os.Remove(d.path("list")))
	d.start().fails(exitFailed, "no such file")
	d.expireHistory()
	d.write("list", "x\ny\n")
	d.write("broken", "")
	assert.Equal(t, "x\ny\n", d.start().ok())
	d.ran("x x y")
}

func TestRunKeepsTheRowsOfADeadFinalizer(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, rowsPipeline)
	d.edit("command:", "finalizer: ['false'], command:")
	d.start().fails(exitFailed, "rows failed")
	d.operate("dlq delete ID", 2)
	d.start().fails(exitFailed, "rows failed")
	d.expireHistory()
	d.addStep("more")
	d.start().fails(exitFailed, "rows failed")
	d.ran("x y")
}

func TestRunHasTimeToCopyTheResultsOfAnOldTree(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := failInRow(t)
	d.expireHistory() // only the stalled tree now keeps the row x
	d.addStep("more")
	d.start().fails(exitFailed, "rows failed")
	d.purgeHistory()
	assert.Equal(t, "1", d.text(`SELECT count(*)::text FROM {s}.history WHERE id = 3`))
	d.expireHistory()
	assert.Equal(t, "0", d.text(`SELECT count(*)::text FROM {s}.history WHERE id = 3`))
}

func TestRunWarnsOfRowsFromBeforeAnEdit(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := failInRow(t)
	d.edit("command:", "finalizer: ['true'], command:")
	assert.NotContains(t, d.start().err, "warning")
	d.edit("'{}'", "'{}', more")
	for range 2 {
		d.start().fails(exitFailed, "add --from rows")
	}
	d.ran("y y y")
	assert.NotContains(t, d.start("--from", "rows").err, "warning")
	d.ran("x y")
}

func TestRunNoticesThatAnotherStepListsTheRows(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, `steps:
  a: {command: [echo, x]}
  b: {command: [echo, y]}
  rows: {after: [a, b], each: a, command: [sh, do, "{}"]}`)
	d.write("broken", "x\n")
	d.start().fails(exitFailed, "rows failed")
	d.edit("each: a", "each: b")
	assert.Equal(t, "y\n", d.start().ok())
}

func TestAnEncryptedRunNeedsItsKeys(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, rowsPipeline)
	for _, start := range []func() result{func() result { return d.start() }, func() result { return d.each("x\ny\n") }} {
		d.env[app.KeysEnv] = runKeys
		d.write("broken", "y\n")
		start().fails(exitFailed, "log of y")
		d.write("broken", "")
		for _, keys := range []string{"", "other" + runKeys} {
			d.env[app.KeysEnv] = keys
			start().fails(exitFailed, "set COPPICE_ENCRYPTION_KEYS to its keys")
		}
		d.env[app.KeysEnv] = runKeys
		assert.Equal(t, "x\ny\n", start().ok())
		d.ran("x y y")
	}
}

func TestAnEncryptedRunDoesNotStoreARefusedRow(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, `steps: {list: {command: [echo, -confidential]}, rows: {each: list, command: [echo, "{}"]}}`)
	d.env[app.KeysEnv] = runKeys
	d.start().fails(exitFailed, `"-confidential" would be read as an option`)
	assert.False(t, d.stores("confidential"))
}

func TestRunAnnouncesAFileThatCannotBeRead(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, `steps:
  other: {command: [sh, do, other]}
  rows: {each: tonight.csv, command: [sh, do, "{id}"]}
on_failure: {command: [sh, -c, 'cat > failure; sh do alert']}`)
	d.start("--dry-run").fails(exitUsage, "no such file")
	d.start().fails(exitUsage, "no such file")
	d.ran("alert")
	assert.JSONEq(t, `{"failed": ["rows"], "tree": 1}`, d.read("failure"))
	d.write("tonight.csv", "id,n\nx,1\ny,2\n")
	d.write("broken", "y\n")
	d.start().fails(exitFailed, "rows failed")
	d.ran("alert other x y")
	require.NoError(t, os.Rename(d.path("tonight.csv"), d.path("saved")))
	d.write("tonight.csv", "id,n\n-confidential,1\n")
	d.start().fails(exitUsage, "would be read as an option")
	d.ran("alert")
	assert.False(t, d.stores("confidential"))
	d.write("tonight.csv", d.read("saved"))
	d.write("broken", "")
	d.start().ok()
	d.ran("y")
}

func TestRetryNamesTheCommandOfARun(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := failOnMonday(t)
	for _, retry := range []string{"dlq retry 3", "dlq retry --all --yes", "dlq retry 3 --json", "dlq edit 3 --max-attempts 1 --retry --yes"} {
		got := d.run(strings.Fields(retry)...)
		assert.Contains(t, got.ok()+got.err, "coppice run "+d.path("p.yaml")+" --env DAY=...", retry)
		d.start("--env", "DAY=mon").fails(exitFailed, "two failed")
		d.ran("two")
	}
}

func TestRunRepeatsARetriedOnFailure(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, rowsPipeline+"on_failure: {command: [sh, do, alert]}")
	d.write("broken", "y\nalert\n")
	d.start().fails(exitFailed, "log of alert")
	d.write("broken", "")
	assert.Contains(t, d.run("dlq", "retry", "5").ok(), "coppice run")
	d.start().ok()
	d.ran("alert alert x y y")
}
