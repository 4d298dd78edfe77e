//go:build unix

package cli

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// dailyPipeline prints the result of its first step.
const dailyPipeline = `steps:
  one: {command: [sh, -c, 'sh do one-$DAY']}
  two: {after: one, command: [sh, -c, 'sh do two >&2 && cat "$COPPICE_INPUTS_FILE"']}
`

// failOnMonday returns a run of dailyPipeline whose second step has failed in tree 1.
func failOnMonday(t *testing.T, flags ...string) *pipelineDir {
	t.Helper()
	d := newPipelineDir(t, dailyPipeline)
	d.write("broken", "two\n")
	d.start(append(flags, "--env", "DAY=mon")...).fails(exitFailed, "two failed")
	d.ran("one-mon two")
	return d
}

// stores reports whether any table has a text as plaintext.
func (f *fixture) stores(text string) bool {
	return f.text(`SELECT bool_or(strpos(query_to_xml(format('SELECT t::text FROM %s t', oid::regclass), false, false, '')::text, '`+text+`') > 0)::text
		FROM pg_class WHERE relnamespace = '{s}'::regnamespace AND relkind = 'r'`) == "true"
}

func TestRunWithAnotherValueIsAnotherRun(t *testing.T) {
	t.Parallel()
	d := failOnMonday(t, "--env", "TOKEN=hunter2")
	assert.True(t, d.stores("TOKEN"))
	assert.False(t, d.stores("hunter2"))
	d.write("broken", "")
	d.env["DAY"] = "tue"
	got := d.start("--env", "DAY")
	assert.Contains(t, got.ok(), "one-tue")
	assert.Regexp(t, `tree 1 is unfinished, but ran with another value of DAY.*\n.*--continue 1`, got.err)
	d.ran("one-tue two")
	got = d.start("--env", "DAY=mon", "--env", "DEBUG=1")
	assert.Contains(t, got.ok(), "one-mon")
	assert.Regexp(t, `warning: .*DEBUG.*\nwarning: .*TOKEN`, got.err)
	d.ran("two")
}

func TestRunChoosesAmongSeveralRuns(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := failOnMonday(t)
	d.start().fails(exitFailed, "continuing tree 1")
	d.start("--env", "DAY=tue").fails(exitFailed, "a separate run") // although the last invocation had no DAY
	d.ran("one-tue two two")
	d.start().fails(exitFailed, "several runs could continue (tree 4, tree 1)")
	d.start("--continue", "2").fails(exitFailed, "it can continue tree 4, tree 1")
	d.write("broken", "")
	d.start("--new", "--env", "DAY=tue").ok()
	d.ran("one-tue two")
	assert.Contains(t, d.start("--from", "two", "--env", "DAY=tue").ok(), "one-tue")
	assert.Contains(t, d.start("--continue", "1", "--env", "DAY=monday").ok(), `"one-mon"`)
	d.ran("two two")
	assert.Contains(t, d.start("--from", "two", "--env", "DAY=wed").ok(), "one-wed")
}

func TestRunAsksOnATerminalWhetherToContinue(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := failOnMonday(t)
	d.write("broken", "")
	d.terminal = true
	for _, c := range []struct{ answer, want string }{{"\n", "one-tue"}, {"y\n", "one-mon"}} {
		d.stdin = c.answer
		got := d.start("--env", "DAY=tue")
		assert.Contains(t, got.ok(), c.want)
		assert.Contains(t, got.err, "Continue tree 1")
	}
}

func TestASeparateRunHasTheSettingsOfTheFirstQueue(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := failOnMonday(t)
	queue := d.shownJob("1").Queue
	d.run("queue", "hide", queue).ok()
	d.run("queue", "retention", queue, "--dead", "30d", "--archive", "required", "--yes").ok()
	d.start("--env", "DAY=tue").fails(exitFailed, "add --reveal")
	assert.Equal(t, "2", d.text(`SELECT count(*)::text FROM {s}.queues WHERE archive AND dead_retention = '30 days'`))
}

func TestRunEachKeepsRunsWithOtherValuesApart(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, "")
	d.stdin = "a\nb\n"
	on := func(day string) result {
		return d.run("run", "--each", "-", "--lines", "--env", "DAY="+day, "--", "sh", "-c", `sh "$0" $1-$DAY`, d.path("do"), "{}")
	}
	d.write("broken", "b-mon\n")
	on("mon").fails(exitFailed, "sh failed")
	assert.Equal(t, "a-tue\nb-tue\n", on("tue").ok())
	d.write("broken", "")
	assert.Equal(t, "a-mon\nb-mon\n", on("mon").ok())
	d.ran("a-mon a-tue b-mon b-mon b-tue")
}

func TestRunPrefersTheFlagToTheVariablesOfTheFile(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := newPipelineDir(t, `steps:
  a: {command: [sh, -c, 'sh do $TARGET'], env: {TARGET: prod}, pass_env: [TOKEN]}
  b: {after: a, command: ["false"], env: {PATH: "/bin:/usr/bin"}}`)
	d.env["TOKEN"] = "old"
	d.start("--env", "TARGET=staging").fails(exitFailed, "b failed")
	d.ran("staging")
	d.start().fails(exitFailed, "another value of TARGET, so this is a separate run")
	d.ran("prod")
	d.env["TOKEN"] = "new"
	require.NoError(t, os.Symlink("/bin/pwd", d.path("false")))
	got := d.start("--env", "PATH="+d.dir, "--continue", "4")
	got.ok()
	assert.Contains(t, got.err, "another value of PATH, TOKEN")
	d.ran("")
}
