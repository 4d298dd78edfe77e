//go:build unix

package cli

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

const fanOutsAfterOptional = yearlyPeriodsHeader + `  extra: {optional: true, command: [sh, do, extra]}
  rows: {after: extra, each: [x, y], command: [sh, do, "{}"], finalizer: [sh, do, sum]}
  needy: {after: extra, needs: [previous], each: [z], command: [sh, do, "{}"]}
  rollup: {after: extra, each: [w], command: [sh, do, "{}"], finalizer: [sh, do, total]}
  deep: {after: extra, optional: true, script: 'echo ''{"kind":"middle","children":[{"kind":"leaf"}]}'' > "$COPPICE_FAN_OUT_FILE"', finalizer: ["true"]}
kinds:
  middle: {command: ["false"], finalizer: [sh, do, middle]}
  leaf: {command: [sh, do, leaf]}
`

func TestRowsThatAreRetriedWithAnOptionalStepWaitForIt(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, fanOutsAfterOptional)
	const broken = "extra\nx\nz\ntotal\nleaf"
	const everything = "extra leaf middle sum total w x y z"
	root := func() string { return d.column("SELECT root_id FROM {s}.periods") }
	serve := func(failing, ran string) {
		t.Helper()
		d.write("broken", failing)
		d.serveFile()
		d.ran(ran)
	}
	retry := func() {
		t.Helper()
		d.runWords("dlq retry --all --yes").ok()
		require.Equal(t, "p:extra", d.column("SELECT string_agg(kind, ' ') FROM {s}.jobs WHERE state = 'ready'"))
		require.NotRegexp(t, "step_needs|_dependent|stuck_", d.run("doctor").out)
	}
	d.serveFile()
	d.runWords("schedule trigger p --param day=2025-01-01").ok()
	serve(broken, "extra leaf total w x y z")
	retry()
	serve(broken, "extra leaf total x z")
	retry()
	d.runWords("tree dead-letter --yes " + root()).ok()
	retry()
	serve("", "extra leaf middle sum total x z")
	require.Equal(t, "rollup rows", d.outdatedSteps())

	d.runWords("tree rerun --yes " + root() + " --from " + d.column("SELECT id FROM {s}.history WHERE kind = 'leaf'")).ok()
	serve("", "leaf middle")
	d.runWords("tree rerun --yes " + root()).ok()
	serve(broken, "extra leaf total w x y z")
	retry()
	d.runWords("tree cancel --yes " + root()).ok()
	d.runWords("tree rerun --yes " + root()).ok()
	serve("", everything)
	require.Empty(t, d.column("SELECT id FROM {s}.jobs"))
}

const stepsAfterOptional = `  extra: {optional: true, command: [sh, do, extra]}
  branch: {if: extra, command: [sh, do, branch]}
  last: {after: extra, command: [sh, do, last]}
  other: {command: [sh, do, other]}
`

func TestRunWithoutAPeriodStaysIncompleteUntilItsLaterStepsAreRepeated(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, "name: p\nschedule: '0 0 1 1 *'\nparams: {day: {date: 0d}, site: a}\nsteps:\n"+stepsAfterOptional)
	latest := func() string { return d.column("SELECT max(root_id) FROM {s}.period_runs") }
	do := func(command, broken, ran string, incomplete bool) (shown string) {
		t.Helper()
		d.write("broken", broken)
		d.runWords(command).ok()
		d.serveFile()
		d.ran(ran)
		require.Equal(t, incomplete, regexp.MustCompile(`(?m)^ *`+latest()+` `).MatchString(d.runWords("tree list --incomplete").ok()), command)
		require.Equal(t, incomplete, d.column("SELECT root_id FROM {s}.period_runs WHERE partial AND root_id = "+latest()) != "", command)
		return d.run("tree", "show", latest()).err
	}
	d.serveFile()
	do("schedule trigger p --param site=b", "extra", "extra last other", true)
	require.Contains(t, do("dlq retry --all --yes", "", "extra", true), "branch, last went on without")
	require.Contains(t, d.run("status").out, "incomplete trees")
	shown := do("tree rerun --yes --from other "+latest(), "", "other", true)
	require.Empty(t, do(regexp.MustCompile(`tree rerun \d+ --from \d+`).FindString(shown)+" --yes", "", "branch extra last", false))
	require.Empty(t, do("tree rerun --yes --from other "+latest(), "", "other", false))
}

func TestRetriedOptionalStepOutdatesLaterStepsThatLeftNoHistory(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, yearlyPeriodsHeader+stepsAfterOptional+"  late: {after: [extra, other], command: [sh, do, late]}\n")
	d.serveFile()
	d.runWords("queue retention p --history none --yes").ok()
	d.write("broken", "extra\nother")
	d.runWords("schedule trigger p").ok()
	d.serveFile()
	d.ran("extra last other")
	d.write("broken", "")
	d.runWords("dlq retry --all --yes").ok()
	d.serveFile().ok()
	d.ran("extra late other")
	require.Equal(t, "branch last", d.outdatedSteps())
}

func TestResumedLocalRunNamesTheStepsThatWentOnWithoutAnOptionalOne(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newServedDir(t, "steps:\n"+stepsAfterOptional)
	d.write("broken", "extra\nother")
	d.start()
	d.ran("extra last other")
	d.write("broken", "")
	require.Contains(t, d.start().err, "branch, last went on without")
	d.ran("extra other")
	require.NotContains(t, d.start("--from", "extra").err, "went on without")
	d.ran("branch extra last")
}
