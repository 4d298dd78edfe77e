package cli

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
)

// serveUntilIdle is like [pipelineDir.serveFile] for any file, and interrupts a worker that would wait forever.
func (d *pipelineDir) serveUntilIdle(file string, flags ...string) result {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), time.Minute)
	defer cancel()
	got := d.runUntil(ctx, append([]string{"work", "--config", d.path(file), "--until-idle"}, flags...)...)
	assert.NoError(d.t, ctx.Err(), got.err)
	return got
}

func TestWorkerWhoseFileLacksAParamLeavesTheStepOrFailsIt(t *testing.T) {
	t.Parallel()
	const older = `name: p
steps:
  deploy: {script: 'sh do "${target:-prod}"; while [ -e busy ]; do sleep 0.05; done'}
  tidy: {script: "true"}
`
	d := newServedDir(t, older+"params: {target: prod}\n")
	d.write("older.yaml", older)

	id := d.insertRun("target=staging")
	d.serveUntilIdle("older.yaml")
	assert.NoFileExists(t, d.path("ran"))
	assert.Contains(t, d.column("SELECT error FROM {s}.dead_jobs"), `the run has the param "target", which the script may read`)
	const warning = "warning: p:tidy runs without the param target"
	assert.Contains(t, d.run("job", "logs", d.column("SELECT id FROM {s}.history WHERE kind = 'p:tidy'")).ok(), warning)
	assert.Contains(t, d.run("tree", "show", id).ok(), warning)
	assert.Len(t, readJSON[view.TreeDetail](d.run("tree", "show", id, "--json")).Warnings, 1)

	d.run("dlq", "delete", "--all", "--yes").ok()
	d.serveUntilIdle("p.yaml")

	t.Log("the step waits for a worker that has the param, even if that is busy")
	d.write("busy", "")
	d.spawnWorker("p.yaml", "--concurrency", "1")
	d.insertRun("target=first")
	d.awaitText("ran", "first", 1)
	d.spawnWorker("older.yaml")
	id = d.insertRun("target=staging")
	d.awaitColumn("0", "SELECT attempt FROM {s}.jobs WHERE state = 'ready' AND kind = 'p:deploy' AND claim_seq > 0 AND parent_id = "+id)
	require.NoError(t, os.Remove(d.path("busy")))
	d.awaitColumn("", "SELECT id FROM {s}.jobs")
	d.ran("first staging")
	assert.NotContains(t, d.run("tree", "show", id).ok(), "warning")
}

func TestPipelinesInOneQueueRunOnlyTheirOwnChildren(t *testing.T) {
	t.Parallel()
	const file = `name: NAME
kinds: {child: {command: [sh, do, child-of-NAME]}}
steps:
  parent:
    queue: shared
    max_running: 1
    script: printf '{"kind":"child"}\n{"kind":"child","max_attempts":3}\n' > "$COPPICE_FAN_OUT_FILE"
    finalizer: ["true"]
`
	d := newServedDir(t, strings.ReplaceAll(file, "NAME", "p"))
	d.write("q.yaml", strings.ReplaceAll(file, "NAME", "q"))
	d.insertRun()
	d.serveUntilIdle("p.yaml", "--kind", "p:parent").ok()
	plain := d.insertDocument(`{"kind": "child", "queue": "elsewhere"}`)

	d.run("tree", "insert", d.path("q.yaml")).ok()
	assert.Regexp(t, `kind child in queue elsewhere .*no worker`, d.serveUntilIdle("q.yaml").ok())
	d.ran("child-of-q child-of-q")
	assert.Equal(t, "0 0 0", d.column("SELECT attempt FROM {s}.jobs WHERE kind = 'child'"))

	d.spawnWorker("q.yaml")
	d.serveUntilIdle("p.yaml").ok()
	d.ran("child-of-p child-of-p")
	assert.Equal(t, plain, d.column("SELECT id FROM {s}.jobs UNION SELECT id FROM {s}.dead_jobs"))
}

func TestUntilIdleGivesUpOnAStepThatItCannotStart(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nparams: {v: x}\nsteps: {pay: {command: [sh, do, pay]}}\n")
	d.env[app.KeysEnv] = "k1:" + strings.Repeat("A", 43) + "="
	d.insertRun()
	delete(d.env, app.KeysEnv)
	got := d.serveUntilIdle("p.yaml", "--due-within", "1s")
	assert.Equal(t, exitFailed, got.code)
	assert.Contains(t, got.err, "cannot start jobs of kind p:pay")
	assert.Contains(t, got.out, "left: 1 job of kind p:pay")
	assert.Equal(t, "0", d.column("SELECT attempt FROM {s}.jobs WHERE kind = 'p:pay'"))
}

func TestLocalRunWaitsOnlyBrieflyForAProgramThatCannotStart(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "steps: {pay: {command: [./pay]}}\n")
	busy, err := os.OpenFile(d.path("pay"), os.O_WRONLY|os.O_CREATE, 0o700)
	require.NoError(t, err)
	defer func() { require.NoError(t, busy.Close()) }()
	_, err = busy.WriteString("#!/bin/sh\n")
	require.NoError(t, err)
	d.run("run", d.path("p.yaml")).fails(exitFailed, "text file busy")
	assert.Equal(t, "1", d.column("SELECT attempt FROM {s}.dead_jobs WHERE claim_seq >= 3"))
}

func TestWorkerKeepsTheRateOfAStepsLimit(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nsteps: {a: {command: [echo], max_running: 2}}\n")
	const limit = "SELECT concat(max_running, '/', rate, '/', burst) FROM {s}.limits"
	d.run("limit", "set", "p:a", "--rate", "5/s", "--burst", "7").ok()
	d.serveFile().ok()
	assert.Equal(t, "2/5/7", d.column(limit))
	d.edit(", max_running: 2", "")
	d.serveFile().ok()
	assert.Equal(t, "/5/7", d.column(limit))
}
