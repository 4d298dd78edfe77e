//go:build unix

package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

const loadingPipeline = `name: p
params: {v: one}
steps:
  extract: {command: [sh, do, "extract-{v}"]}
  load: {after: extract, command: [sh, do, "load-{v}"]}
on_failure: {command: [sh, do, "refund-{v}"]}
`

func TestBulkRerunLeavesRepairedTreesAndFailureJobs(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, loadingPipeline)
	d.write("broken", "load-dismissed")
	repaired := d.insertRun("v=repaired")
	dismissed := d.insertRun("v=dismissed")
	d.insertRun("v=wrong")
	d.serveFile()
	d.run("dlq", "dismiss", d.deadIn(dismissed), "--why", "test", "--yes").ok()
	d.exec("UPDATE {s}.history SET app_version = '1'")
	d.run("tree", "rerun", repaired, "--from", "load", "--yes").ok()
	d.serveFile().ok()
	d.write("ran", "")

	rerun := []string{"tree", "rerun", "--where", "version=1", "--yes"}
	plan := d.run(append(rerun, "--dry-run")...).ok()
	assert.Contains(t, plan, "matching failure jobs are left out (1)")
	assert.Contains(t, plan, "only jobs that it reused match; --again")
	d.run(rerun...).ok()
	assert.NotContains(t, d.run(append(rerun, "--where", "root.args.v=wrong")...).ok(), "--again", "it would be refused")
	d.serveFile().ok()
	d.ran("extract-wrong load-wrong")

	d.run(append(rerun, "--again", "--where", "root.args.v=repaired")...).ok()
	d.serveFile().ok()
	d.ran("extract-repaired load-repaired")
}

func TestRerunNamesWhoStoppedTheWork(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, loadingPipeline)
	whole := d.insertRun()
	d.run("tree", "cancel", whole, "--actor", "ann", "--why", "fraud", "--yes").ok()
	part := d.insertRun()
	d.run("job", "cancel", d.column("SELECT id FROM {s}.jobs WHERE child_key = 'load'"), "--actor", "bob", "--why", "a duplicate", "--yes").ok()

	rerun := []string{"tree", "rerun", "--where", "kind=pipeline:p", "--dry-run"}
	plan := d.run(append(rerun, "--json")...).ok()
	assert.Contains(t, plan, "was cancelled by ann: fraud")
	assert.Contains(t, plan, "was cancelled by bob: a duplicate")
	assert.NotContains(t, d.run(append(rerun, "--where", "root!="+whole)...).ok(), "fraud")
	assert.Contains(t, d.run("tree", "rerun", part, "--dry-run").ok(), "was cancelled by bob")

	rejected := d.insertDocument(`{"kind": "order", "on_dead": "fail", "children": [{"kind": "coppice.signal", "wait_for": {"name": "ok"}}]}`)
	d.run("signal", "reject", rejected, "ok", "--actor", "eve", "--why", "too much", "--yes").ok()
	assert.Regexp(t, "stop: .*an operator stopped.*eve.*too much", d.run("tree", "rerun", rejected, "--dry-run").err)
}

func TestBackfillNamesWhoCancelledATick(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, cleanedPipeline)
	backfill := []string{"schedule", "backfill", "p", "--from", "2020-01-01", "--to", "2020-01-01", "--rerun", "--yes"}
	d.write("broken", "load-2020-01-01")
	d.serveFile().ok()
	d.run(backfill...).ok()
	d.serveFile()
	d.run("tree", "cancel", d.column("SELECT root_id FROM {s}.dead_jobs"), "--actor", "ann", "--why", "a holiday", "--yes").ok()
	assert.Contains(t, d.run(append(backfill, "--dry-run", "--json")...).ok(), "was cancelled by ann: a holiday")
	d.run(backfill...).fails(exitFailed, "was cancelled by ann: a holiday")
	d.run(append(backfill, "--allow", "decided")...).fails(exitOK, "was cancelled by ann: a holiday")
}

func TestRerunSuggestsALaterRunOnlyIfThatCanBeRerun(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, loadingPipeline)
	first := d.insertRun()
	d.serveFile().ok()
	d.run("tree", "rerun", first, "--yes").ok()
	d.write("broken", "load-one")
	d.serveFile()
	d.run("dlq", "dismiss", "--queue", "p", "--why", "test", "--yes").ok()
	d.run("tree", "rerun", first, "--yes").fails(exitFailed, "insert the tree again")
}
