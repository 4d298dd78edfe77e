//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// followRefusal runs the command with which a refusal ends.
func (d *pipelineDir) followRefusal(refused result, want string) {
	d.t.Helper()
	refused.fails(exitFailed, "coppice "+want+"\n")
	d.runWords(want).ok()
}

func TestAnEditThatNoProgramWouldSeeIsRefused(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, `name: sales
params:
  region: eu
  day: {date: -1d}
steps:
  fetch: {script: 'test "$region" != eu'}
  load: {after: fetch, script: 'test "$region" = asia'}
`)
	root := d.insertRun("day=2026-03-02")
	d.runWords("job edit --set regoin=us "+root).fails(exitFailed, `did you mean "region"?`)
	d.runWords("job edit --set regoin=us --kind pipeline:sales --yes").fails(exitFailed, `did you mean "region"?`)
	d.runWords(`job edit --patch {"region":7} `+root).fails(exitFailed, "must be a string")
	d.runWords("job edit --args [] "+root).fails(exitFailed, "an object of strings")
	d.edit("  region: eu\n", "  region: eu\n  gained: x\n")
	d.serveFile()
	d.runWords("job edit --set day=today "+root).fails(exitFailed, "YYYY-MM-DD")
	d.runWords("job edit --set gained=y " + root).ok()

	step := d.column(`SELECT id FROM {s}.dead_jobs`)
	d.runWords("dlq edit --all --set region=us --yes").fails(exitFailed, "does not read its args")
	d.runWords("dlq edit --set regoin=us "+step).fails(exitFailed, `did you mean "region"?`)
	d.followRefusal(d.runWords("dlq edit --set region=asia --retry "+step), "job edit "+root+" --set region=asia")
	d.do("tree dead-letter --yes %s", root)
	d.followRefusal(d.runWords("dlq edit --set region=us --retry "+step), "dlq edit "+root+" --set region=us --retry")
	d.serveFile()

	step = d.column(`SELECT id FROM {s}.dead_jobs WHERE child_key = 'load'`)
	d.followRefusal(d.runWords("dlq edit --set region=asia --retry "+step),
		"schedule trigger sales --param day=2026-03-02 --param gained=y --param region=asia")
	d.serveFile()
	require.Equal(t, "completed", d.column(`SELECT state FROM {s}.history WHERE child_key = 'load'`))
	d.runWords("dlq edit --priority 1 " + step).ok()
}

func TestUpdatingAScheduleFromAFileWarnsOfWhatItResets(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: sales\nschedule: '@daily'\nparams: {region: eu}\nsteps:\n  load: {script: 'true'}\n")
	const own = "--cron @weekly --zone Asia/Kolkata --jitter 5m0s --param region=us"
	d.do("schedule create sales-us --job %s %s", d.path("p.yaml"), own)
	update := "schedule update sales-us --job " + d.path("p.yaml")
	require.Contains(t, strings.ReplaceAll(d.runWords(update+" --dry-run").err, "'", ""), "to keep them, also pass "+own+"\n")
	require.NotContains(t, d.runWords(update+" "+own).err, "warning")
	require.Contains(t, d.runWords(`schedule update sales-us --args {"region":"asia"} --dry-run`).err, "--param region=VALUE")

	d.terminal = true
	d.stdin = "n\n"
	d.runWords(update).fails(exitFailed, "aborted")
	d.terminal = false
	require.Contains(t, d.runWords(update+" --json").ok(), "the file resets")
	require.Equal(t, "@daily", d.column(`SELECT cron FROM {s}.schedules`))
}
