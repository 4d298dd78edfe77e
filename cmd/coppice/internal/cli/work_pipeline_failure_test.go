//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
)

const cleanedPipeline = `name: p
schedule: {cron: "0 0 1 1 *"}
params: {day: {date: 0d}}
steps:
  a: {command: [sh, do, "load-{day}"]}
on_failure: {script: 'sh do "clean-$day"', queue: cleanup}
`

func TestCleanupDoesNotRunAfterARepair(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, cleanedPipeline)
	d.write("broken", "load-2020-01-01\nclean-2020-01-01\nload-2021-01-01\n")
	d.insertRun("day=2020-01-01")
	d.serveFile()
	d.insertRun("day=2021-01-01") // its cleanup is still waiting at the time of the repair
	d.serveFile("--kind", "p:a")
	d.ran("clean-2020-01-01 load-2020-01-01 load-2021-01-01")

	d.write("broken", "")
	d.run("dlq", "retry", "--all", "--yes").ok()
	d.serveFile("--kind", "p:a", "--kind", "pipeline:p").ok()
	d.exec("DELETE FROM {s}.history")
	assert.Contains(t, d.run("dlq", "retry", "--all", "--yes").ok(), "belongs to an earlier failure")
	d.run("dlq", "retry", d.column("SELECT id FROM {s}.dead_jobs"), "--yes").ok()
	d.serveFile().ok()
	d.ran("load-2020-01-01 load-2021-01-01")
}

func TestBackfillSupersedesTheCleanupsOfItsTicks(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, cleanedPipeline)
	backfill := []string{"schedule", "backfill", "p", "--from", "2020-01-01", "--to", "2021-01-01", "--yes"}
	d.write("broken", "load-2020-01-01\nclean-2020-01-01\nload-2021-01-01\nclean-2021-01-01\n")
	d.serveFile().ok()
	d.run(backfill...).ok()
	d.serveFile()
	d.ran("clean-2020-01-01 clean-2021-01-01 load-2020-01-01 load-2021-01-01")
	d.run("dlq", "delete", d.column("SELECT min(id) FROM {s}.dead_jobs"), "--yes").ok()
	d.exec("DELETE FROM {s}.history") // of that run, only the cleanup is left

	d.write("broken", "")
	d.run(append(backfill, "--rerun")...).ok()
	d.serveFile().ok()
	d.run("dlq", "retry", "--all", "--yes").ok()
	d.serveFile().ok()
	d.ran("load-2020-01-01 load-2021-01-01")
}

func TestCleanupGetsTheParamsOfItsRunOrDoesNotRun(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, cleanedPipeline)
	oldKey := "k1:" + strings.Repeat("A", 43) + "="
	newKey := "k2:" + strings.Repeat("E", 43) + "="
	d.env[app.KeysEnv] = oldKey
	d.run("queue", "retention", "p", "--history", "none", "--yes").ok()
	d.run("tree", "cancel", d.insertRun("day=2020-01-01"), "--yes").ok()
	older := d.insertRun("day=2021-01-01")
	d.run("tree", "cancel", older, "--yes").ok()
	d.exec("UPDATE {s}.failures SET kind = NULL, args = NULL, created_at = NULL WHERE root_id = " + older) // as in release 0.4.0
	d.insertDocument(`{"kind": "pipeline:p", "queue": "p", "args": {"day": ".."}, "children": [{"kind": "p:a", "key": "a"}],
		"on_failure": {"kind": "p:on_failure", "queue": "cleanup"}}`)
	assert.Empty(t, d.column("SELECT root_id FROM {s}.failures WHERE args::text LIKE '%2020-01%'"))

	d.env[app.KeysEnv] = newKey + "," + oldKey
	d.run("encryption", "reencrypt", "--yes").ok()
	d.env[app.KeysEnv] = newKey
	d.serveFile()
	d.ran("clean-2020-01-01")
	problems := d.column("SELECT error FROM {s}.dead_jobs WHERE queue = 'cleanup'")
	assert.Contains(t, problems, "its params are no longer stored")
	assert.Contains(t, problems, `no valid value for the param "day"`)
}

func TestFailureJobThatBacksOffIsSkippedAfterARepair(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "kinds: {load: {command: [sh, do, load]}, clean: {command: [sh, do, clean]}, alert: {command: [sh, do, alert]}}")
	insert := func(onFailure string) string {
		return d.insertDocument(`{"kind": "load", "max_attempts": 1, "on_failure": {"kind": "` + onFailure + `"}}`)
	}
	d.write("broken", "load")
	repaired := insert("clean")
	announced := insert("alert")
	insert("clean")
	d.serveFile("--kind", "load")
	d.exec("UPDATE {s}.jobs SET attempt = 1 WHERE kind = 'clean'")
	d.write("broken", "")
	d.write("ran", "")
	d.run("dlq", "retry", repaired, announced, "--yes").ok()
	d.serveFile().ok()
	d.ran("alert clean load load")
}

func TestCalledFileDoesNotRunWithoutARenamedParam(t *testing.T) {
	t.Parallel()
	const steps = "\nsteps: {a: {command: [sh, clean.sh]}}\non_failure: {script: sh clean.sh}\n"
	d := newServedDir(t, "name: p\nparams: {region: {required: true}}"+steps)
	d.write("clean.sh", `sh do "clean-$region"`)
	d.insertDocument(`{"kind": "pipeline:p", "queue": "p", "args": {"area": "eu"},
		"children": [{"kind": "p:a", "key": "a", "max_attempts": 1}], "on_failure": {"kind": "p:on_failure", "queue": "p"}}`)
	d.serveFile()
	d.ran("")
	problems := d.column("SELECT error FROM {s}.dead_jobs")
	assert.Contains(t, problems, `no value for the param "region"`)
	assert.Contains(t, problems, `no valid value for the param "region"`)
}
