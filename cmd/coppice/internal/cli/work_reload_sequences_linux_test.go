package cli

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestPauseFollowsARenameAndNoOtherPipeline(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const paused = `SELECT name FROM {s}.schedules WHERE paused_at IS NOT NULL`
	const text = "steps: {run: {script: echo sales}}"
	w := startReloading(t, newFixture(t))
	remove := func(name string) { require.NoError(t, os.Remove(w.path("p/"+name+".yaml"))) }
	w.put("stays", "steps: {other: {script: echo}}")
	w.deploy("a", text)
	remove("a")
	w.deploy("b", text)
	w.run("schedule", "pause", "b").ok()
	remove("b")
	w.deploy("a", text)
	require.Equal(t, "a b", w.column(paused), "a rename that is rolled back at once")

	remove("a")
	w.reload()
	w.deploy("backup", "steps: {run: {script: echo backup}}")
	require.Equal(t, "a b", w.column(paused), "a later reload brings a pipeline with the same step")

	w.exec(`UPDATE {s}.schedules SET seen_at = seen_at - interval '1 day' WHERE paused_at IS NOT NULL`)
	require.True(t, w.awaitProblems("undeclared_pipeline", 2)[0].NeedsAttention)
	w.put("mail", "steps: {run: {script: echo mail}}")
	require.NoError(t, w.process.Process.Signal(os.Interrupt))
	require.NoError(t, w.process.Wait())
	w.launch()
	require.Equal(t, "a b", w.column(paused), "a later start does")

	w.run("schedule", "pause", "mail").ok()
	remove("mail")
	w.put("second", "steps: {run: {script: echo second}}")
	w.launch()
	require.Equal(t, "a b mail", w.column(paused), "another machine serves the paused one from a folder of the same name")
}

func TestReloadOfAnUnchangedFileKeepsTheLimitsOfANewerOne(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	behind := startReloading(t, f)
	behind.deploy("a", "steps: {s: {max_running: 5, script: echo}, t: {script: echo}}")
	startReloading(t, f).deploy("a", "steps: {s: {max_running: 1, script: echo}, t: {max_running: 2, script: echo}}")
	behind.deploy("b", "steps: {s: {script: echo}}")
	require.Equal(t, "a:s=1 a:t=2", behind.column(`SELECT key || '=' || max_running FROM {s}.limits`))
}

func TestFilesThatAreWithdrawnDuringAnOutageNeverApply(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := startReloading(t, onOwnServer(t).fixture)
	w.loseDatabase()
	w.put("wrong", "steps: {s: {script: echo}}")
	w.hangUp()
	w.awaitText("log", "the reload waits for the database", 1)
	require.NoError(t, os.Remove(w.path("p/wrong.yaml")))
	w.put("right", "schedule: '@daily'\nsteps: {s: {needs: [elsewhere], script: echo}}")
	w.hangUp()
	w.awaitText("log", "elsewhere", 1) // the warning shows that the file was read
	w.exec(`ALTER ROLE app CONNECTION LIMIT -1`)
	w.awaitText("log", "reloaded: added right\n", 1)
	require.Equal(t, "right", w.column(`SELECT name FROM {s}.schedules`))
}

func TestPipelineThatIsServedNowAndThenPassesTheStrictStatus(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, recordedPipeline)
	d.run("work", "--config", d.dir, "--until-idle").ok()
	d.exec(expireDeclarations)
	require.Contains(t, d.run("status", "--strict").ok(), "no worker has declared pipeline p")
}
