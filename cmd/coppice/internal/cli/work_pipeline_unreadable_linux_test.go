package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestRootWaitsForAWorkerWithItsKey(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, "name: p\nsteps: {approve: {wait_for: approve}}\non_failure: {command: [sh, do, cleanup]}")
	d.env[app.KeysEnv] = d.runWords("encryption keygen k").ok()
	root := d.insertRun()
	d.run("signal", "send", root, "approve").ok()

	d.spawnWorker("p.yaml")
	d.awaitText("p.yaml.log", "cannot decrypt", 1)
	d.serveFile()
	assert.Equal(t, "completed", d.column("SELECT state FROM {s}.history WHERE id = "+root))
	d.ran("")
}

func TestRetryWarnsOfALaterRunWhoseParamsCannotBeRead(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, `name: p
params: {day: {date: 0d}, region: eu}
steps: {pay: {command: [sh, do, pay]}}
`)
	key := d.runWords("encryption keygen k").ok()
	d.env[app.KeysEnv] = key
	d.serveFile()
	const trigger = "schedule trigger p --param day=2024-01-01 --param region=us"
	plan := func(keys string) string {
		d.env[app.KeysEnv] = keys
		defer func() { d.env[app.KeysEnv] = key }()
		return d.runWords("dlq retry --all --dry-run").ok()
	}
	expire := func() {
		d.exec("DELETE FROM {s}.history; UPDATE {s}.period_runs SET due_at = now()")
		d.runWords("reaper run --drain").ok()
	}
	d.write("broken", "pay\n")
	d.runAndServe(trigger)
	d.write("broken", "")

	const warning = "check whether it had the same params"
	d.runAndServe(trigger)
	assert.Contains(t, plan(""), warning)
	expire()
	assert.Contains(t, plan(key), warning)

	d.runAndServe("dlq retry --all --yes")
	expire()
	assert.Empty(t, d.column("SELECT root_id FROM {s}.period_runs WHERE starts_at IS NULL"))
}
