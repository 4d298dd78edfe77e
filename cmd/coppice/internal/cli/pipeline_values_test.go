//go:build unix

package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
)

func TestEveryCommandThatReadsAFileShowsItsWarnings(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nsteps:\n  s:\n    script:\n      sh do a\n      sh do b\n    env: {DB: scratch}\n")
	const warning = "p.yaml: line 5: steps.s: YAML joins"
	file := d.path("p.yaml")
	for _, args := range [][]string{
		{"tree", "insert", file},
		{"schedule", "create", "other", "--cron", "@manual", "--job", file},
		{"schedule", "update", "other", "--job", file},
		{"run", file},
	} {
		d.terminal = true
		d.stdin = "n\n"
		got := d.run(args...)
		got.fails(exitFailed, "aborted")
		assert.Equal(t, 1, strings.Count(got.err, warning), got.err)
		d.ran("")
		for _, flag := range []string{"--dry-run", "--yes"} {
			got = d.run(append(args, flag)...)
			got.ok()
			assert.Equal(t, 1, strings.Count(got.err, warning), got.err)
		}
		if args[0] != "run" && args[1] != "create" {
			assert.Contains(t, d.run(append(args, "--dry-run", "--json")...).ok(), warning)
		}
	}
	d.terminal = false
	for _, got := range []result{d.start("--env", "DB=prod"), d.serveFile("--env", "DB=prod")} {
		got.ok()
		assert.Contains(t, got.err, warning)
		assert.Contains(t, got.err, "line 7: steps.s.env.DB: --env DB overrides")
	}
	d.ran("a a a")
	assert.Contains(t, d.run("run", "--dry-run", "--each", "-", "--lines", "--", "echo", "{{First Name}}").err, "warning: {{First Name}} reaches")
}

func TestResultsAndOptionsReachCalledFilesAndChildren(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: p
kinds:
  k: {script: 'sh do "$COPPICE_KEY:$COPPICE_MAX_ATTEMPTS:$COPPICE_PRIORITY"'}
steps:
  total: {script: echo 42}
  long: {script: seq 20000}
  rows: {after: [total, long], each: [x], script: sh called, max_attempts: 3, priority: 4}
  parent: {after: total, script: 'sh called; cp children "$COPPICE_FAN_OUT_FILE"', finalizer: [date], priority: 5}
`)
	d.env[app.KeysEnv] = "k1:" + strings.Repeat("A", 43) + "="
	d.write("called", `sh do "$total:$COPPICE_MAX_ATTEMPTS:$COPPICE_PRIORITY"`)
	d.write("children", `{"kind": "k", "key": "a", "max_attempts": 9, "queue": "default"}
		{"kind": "k", "key": "b", "max_attempts": 10, "priority": 0}
		{"kind": "k", "key": "c", "max_attempts": 11, "children": [{"kind": "k", "key": "d", "max_attempts": null, "priority": null}]}`)
	id := d.insertRun()
	for _, run := range []func(...string) result{d.serveFile, d.start} {
		assert.Contains(t, run().err, "a child names another queue")
		d.ran("42:1:5 42:3:4 a:9:5 b:10:0 c:11:5 d:1:5")
	}
	for step, want := range map[string]string{"rows": `the result of "long" is not in $long`, "parent": "a child names another queue"} {
		job := d.column("SELECT id FROM {s}.history WHERE child_key = '" + step + "' AND root_id = " + id)
		assert.Contains(t, d.run("job", "logs", job).ok(), want)
	}
}

func TestTheZoneOfAFileAppliesToItsDatesAndSchedules(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nzone: Pacific/Pago_Pago\nparams: {day: {date: 0d}}\nsteps: {s: {script: date}}")
	day := func() string {
		return strings.TrimPrefix(d.start("--dry-run").ok(), "# --param day=")[:len(time.DateOnly)]
	}
	behind := day()
	d.edit("Pago_Pago", "Kiritimati") // 25 hours ahead
	assert.Less(t, behind, day())
	d.serveFile().ok()
	d.run("schedule", "create", "other", "--cron", "@yearly", "--job", d.path("p.yaml")).ok()
	assert.Equal(t, 2, strings.Count(d.run("schedule", "list").ok(), "Pacific/Kiritimati"))
}
