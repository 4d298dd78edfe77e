package cli

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestAMistakeKeepsANewPipelineOutAndAKnownOneInService(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	file := func(script string) string {
		return "params: {day: {date: -1d}}\nsteps:\n  s: {script: '" + script + " >> $OUT/ran'}\n"
	}
	w := startReloading(t, newFixture(t))
	w.deploy("known", file("echo right"))
	w.awaitColumn("known", `SELECT name FROM {s}.schedules`)
	w.put("known", file("echo wrong$dya"))
	assert.Regexp(t, `reload failed.*\n.*known.yaml: line 4: steps.s: \$dya is empty`, w.reload())

	t.Log("a restart")
	w.put("new", file("echo new$dya"))
	require.NoError(t, w.process.Process.Signal(os.Interrupt))
	require.NoError(t, w.process.Wait())
	w.launch()
	problem := w.awaitProblems("wrong_file", 1)[0]
	require.Len(t, problem.Errors, 2)
	assert.Regexp(t, `known.yaml: line 4: .*; the file runs as it is`, problem.Errors[0])
	assert.Regexp(t, `new.yaml: line 4: .*; the pipeline new does not run`, problem.Errors[1])
	assert.Contains(t, w.read("log"), "error: "+problem.Errors[1])
	assert.Equal(t, exitFailed, w.run("status", "--exit-code").code)
	w.trigger("known")
	w.awaitText("ran", "wrong\n", 1)

	t.Log("an urgent fix of something else")
	w.put("known", "# moved\n"+file("echo urgent$dya"))
	assert.Contains(t, w.reload(), "reloaded: changed known\n")
	assert.Equal(t, "known", w.column(`SELECT name FROM {s}.schedules`))
	w.put("known", file("echo urgent$dya $dayy"))
	assert.Regexp(t, `reload failed.*\n.*\$dayy is empty.*\n$`, w.reload())

	w.put("known", file("echo right"))
	w.put("new", file("echo new"))
	assert.Contains(t, w.reload(), "reloaded: added new; changed known\n")
	w.awaitProblems("wrong_file", 0)
	w.awaitColumn("2", `SELECT count(*) FROM {s}.schedules`)
	w.trigger("new")
	w.awaitText("ran", "new\n", 1)
}

func TestAWorkerThatLeavesAPipelineOutFailsWhenItIsIdle(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nsteps: {s: {script: echo 1}}")
	d.write("wrong.yaml", "name: wrong\nsteps: {check: {script: test -f x}, then: {if: check, script: echo 1}}")
	d.insertRun()
	d.run("work", "--config", d.path(""), "--until-idle").fails(1, "left out for their mistakes: wrong")
	assert.Equal(t, "0", d.column(`SELECT count(*) FROM {s}.jobs`))
}
