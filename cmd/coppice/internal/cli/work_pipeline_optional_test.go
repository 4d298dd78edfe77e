//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

const optionalPipeline = `name: p
schedule: {cron: "0 0 1 1 *", pause_on_failure: true}
params: {day: {date: 0d}}
steps:
  first: {command: [sh, do, first]}
  extra: {after: first, optional: true, command: [sh, do, extra]}
  branch: {if: extra, command: [sh, do, branch]}
  last: {after: extra, script: 'sh do "last$extra"'}
on_failure: {script: 'cut -d "]" -f 1 | cut -d "[" -f 2 >> alerts'}
`

// unscheduledOptionalPipeline has runs that do not supersede each other.
func unscheduledOptionalPipeline() string {
	_, steps, _ := strings.Cut(optionalPipeline, "steps:")
	return "name: p\nsteps:" + steps
}

func (d *pipelineDir) deadStep(root, name string) string {
	return d.deadIn(root + " AND child_key = '" + name + "'")
}

func TestOptionalStepAlertsAndMarksItsRunUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, optionalPipeline)
	record := func() string {
		return d.column(`SELECT concat_ws(' ', p.state, p.missing, r.partial, s.state) FROM {s}.periods p
			JOIN {s}.period_runs r USING (root_id) JOIN {s}.period_steps s USING (root_id) WHERE s.name = 'extra'`)
	}
	d.serveFile()
	d.write("broken", "extra")
	d.run("schedule", "trigger", "p").ok()
	d.serveFile()
	d.ran("extra first last")
	id := d.column("SELECT root_id FROM {s}.periods")
	assert.Equal(t, "completed f t dead", record())
	assert.Equal(t, `"extra"`+"\n", d.read("alerts"))
	assert.Regexp(t, `active .* ! `, d.run("schedule", "list").ok())
	assert.Contains(t, d.run("schedule", "periods", "p").ok(), "completed (in part)")
	assert.Regexp(t, `dead p:extra .*, optional`, d.run("tree", "show", id).ok())
	assert.Contains(t, d.run("status").out, "incomplete trees")
	assert.NotContains(t, d.run("status").out+d.run("dlq", "list").ok(), "orphan")

	d.write("broken", "")
	d.run("dlq", "retry", "--queue", "p", "--yes").ok()
	d.serveFile().ok()
	d.ran("extra")
	assert.Equal(t, "completed f f completed", record())

	d.write("broken", "extra")
	d.run("tree", "rerun", id, "--from", "extra", "--yes").ok()
	d.serveFile()
	d.ran("extra last")
	d.run("dlq", "complete", d.column("SELECT id FROM {s}.dead_jobs"), "--result", "1", "--why", "by hand", "--yes").ok()
	assert.Equal(t, "completed f f completed", record())
	assert.NotContains(t, d.run("status").out, "incomplete trees")
}

func TestLiveRunGoesOnWhateverBecomesOfItsDeadOptionalStep(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, unscheduledOptionalPipeline())
	d.edit("  last:", "  ok: {wait_for: ok}\n  end: {after: [ok, extra], command: [sh, do, end]}\n  last:")
	d.write("broken", "extra")
	actions := [][]string{{"retry"}, {"dismiss"}, {"delete"}, {"complete", "--result", "1"}}
	var runs []string
	for range actions {
		runs = append(runs, d.insertRun())
	}
	late := d.insertRun()
	d.serveFile()
	d.write("ran", "")
	d.write("broken", "")
	for i, action := range actions {
		args := append([]string{"dlq", action[0], d.deadIn(runs[i]), "--why", "test"}, action[1:]...)
		assert.NotContains(t, d.run(append(args, "--dry-run")...).ok(), "cancel")
		d.run(append(args, "--yes")...).ok()
	}
	d.run("dlq", "undismiss", d.column("SELECT id FROM {s}.dismissed_jobs"), "--yes")
	assert.Empty(t, d.deadIn(runs[1]))
	assert.NotContains(t, d.run("doctor").out, "early_dependent")
	for _, id := range append(runs, late) {
		d.run("signal", "send", id, "ok").ok()
	}
	d.serveFile().ok()
	d.ran("end end end end end extra")
	assert.Equal(t, "completed", d.column("SELECT DISTINCT state FROM {s}.history WHERE kind = 'pipeline:p'"))
	assert.Equal(t, strings.Repeat(`"extra"`+"\n", 5), d.read("alerts"))

	d.run("dlq", "retry", d.deadIn(late), "--yes").ok()
	d.run("tree", "rerun", runs[1], "--from", "last", "--yes").ok()
	d.serveFile().ok()
	d.ran("extra last")
	assert.Empty(t, d.column("SELECT id FROM {s}.jobs"))
}

func TestOnlyOptionalStepsAreTolerated(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, unscheduledOptionalPipeline())
	stalled := func() string {
		return d.column("SELECT id FROM {s}.jobs WHERE stalled_at IS NOT NULL AND state = 'waiting'")
	}
	d.write("broken", "first")
	id := d.insertRun()
	d.serveFile()
	d.ran("first")

	d.write("broken", "extra\nlast")
	d.run("dlq", "retry", "--all", "--yes").ok()
	d.serveFile()
	d.ran("extra first last")
	assert.Equal(t, "\"first\"\n\"extra\",\"last\"\n", d.read("alerts"))
	d.run("dlq", "dismiss", d.deadStep(id, "extra"), "--why", "test", "--yes").ok()
	assert.Equal(t, id, stalled())
	d.run("dlq", "dismiss", d.deadStep(id, "last"), "--why", "test", "--yes").ok()
	assert.Equal(t, "cancelled", d.column("SELECT state FROM {s}.history WHERE id = "+id))

	d.write("broken", "extra")
	id = d.insertRun()
	d.serveFile()
	d.ran("extra first last")
	d.write("broken", "branch")
	d.run("tree", "rerun", id, "--from", "branch", "--yes").ok()
	assert.Equal(t, "0", d.column("SELECT tolerate_count FROM {s}.jobs WHERE parent_id IS NULL"))
	d.serveFile()
	d.ran("branch extra")
	assert.NotEmpty(t, stalled())
}

const optionalFanOuts = `name: p
kinds:
  middle: {script: 'echo ''{"kind":"leaf"}'' > "$COPPICE_FAN_OUT_FILE"', finalizer: ["true"]}
  leaf: {command: [sh, do, leaf]}
steps:
  rows: {optional: true, each: [x, y], max_running: 1, command: [sh, do, "{}"], finalizer: [sh, do, sum]}
  tolerant: {optional: true, tolerate: 1, each: [z], command: [sh, do, "{}"], finalizer: [sh, do, tolerant]}
  deep: {optional: true, script: 'echo ''{"kind":"middle"}'' > "$COPPICE_FAN_OUT_FILE"', finalizer: [sh, do, deep]}
  slow: {optional: true, timeout: 50ms, command: [sleep, "60"]}
  file: {optional: true, each: absent.csv, command: [sh, do, "{}"]}
  last: {after: [rows, tolerant, deep, slow], command: [sh, do, last]}
on_failure: {script: 'cat >> alerts'}
`

func TestOptionalStepDiesOfItsRowsAndChildren(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, optionalFanOuts)
	d.write("broken", "x\nz\nleaf")
	id := d.insertRun()
	d.serveFile()
	d.ran("last leaf tolerant x y z")
	assert.JSONEq(t, `{"failed": ["rows", "deep", "slow", "file"], "tree": `+id+`}`, d.read("alerts"))

	d.write("broken", "")
	d.run("dlq", "delete", d.deadStep(id, "slow"), d.deadStep(id, "file"), "--yes").ok()
	d.run("dlq", "retry", "--kind", "leaf", "--yes").ok()
	d.serveFile().ok()
	d.ran("deep leaf sum x")
}

func TestLocalRunCompletesWithoutItsOptionalSteps(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, optionalFanOuts)
	d.edit("on_failure:", "  other: {command: [sh, do, other]}\non_failure:")
	d.write("broken", "x\nother")
	assert.Contains(t, d.start().err, "other failed")
	d.ran("deep last leaf other tolerant x y z")

	d.write("broken", "")
	d.write("alerts", "")
	d.edit("  other:", "  renamed:")
	got := d.start()
	assert.Equal(t, "last\nother\n", got.ok())
	d.ran("other sum x")
	assert.Contains(t, got.err, "went on without 2 failed optional steps: slow, file")
	assert.Contains(t, d.read("alerts"), `"failed":["slow","file"]`)
}
