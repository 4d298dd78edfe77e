package cli

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testcluster"
)

const recordedPipeline = "name: p\nsteps:\n  load: {script: echo 1}\n"

// startRecorded starts a worker process, and returns it with a function that stops it.
func startRecorded(t *testing.T, url string, flags ...string) (_ *os.Process, stop func()) {
	t.Helper()
	worker := &exec.Cmd{
		Path: "/proc/self/exe", Env: []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + t.TempDir(), "TOKEN=hunter22"}, Stderr: t.Output(),
		Args: append([]string{workerProcessName, "work", "--database-url", url}, flags...),
	}
	require.NoError(t, worker.Start())
	stop = func() {
		_ = worker.Process.Signal(os.Interrupt)
		_ = worker.Wait()
	}
	t.Cleanup(stop)
	return worker.Process, stop
}

func (s *console) awaitProblems(problemType string, n int) (found []view.StatusProblem) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		found = s.problemsOf(problemType)
		return len(found) == n
	}, time.Minute, 100*time.Millisecond, problemType)
	return found
}

func TestStatusFollowsTheFilesOfWorkers(t *testing.T) {
	t.Parallel()
	const text = recordedPipeline + "secrets: [TOKEN]\n"
	d := newServedDir(t, text)
	d.write("copy.yaml", strings.ReplaceAll(text, "\n", "\r\n"))
	first, _ := startRecorded(t, d.URL, "--config", d.path("p.yaml"), "--reload", "--lease", "6s")
	second, stopSecond := startRecorded(t, d.URL, "--config", d.path("copy.yaml"), "--kind", "p:load")
	d.awaitColumn("2", `SELECT count(*) FROM {s}.workers JOIN {s}.schedules USING (file_digests)`)
	require.NotContains(t, d.run("status", "--strict").ok(), "problems")

	d.write("p.yaml", text+"hunter22: 1\n")
	require.NoError(t, first.Signal(syscall.SIGHUP))
	failed := d.awaitProblems("failed_reload", 1)[0]
	require.NotContains(t, failed.Errors[0], "hunter22")
	require.Regexp(t, fmt.Sprintf(`pid %d\) .* ago.*\n    .*p.yaml: line 5`, first.Pid), d.run("status").ok())
	require.Equal(t, exitFailed, d.run("status", "--exit-code").code)
	require.Equal(t, []string{"worker", "reload"}, failed.Command)

	t.Log("the record returns after a lost lease")
	d.exec(`DELETE FROM {s}.workers WHERE reload_errors IS NOT NULL`)
	d.awaitColumn("1", `SELECT count(*) FROM {s}.workers WHERE reload_failed_at < started_at`)

	d.write("p.yaml", strings.Replace(text, "echo 1", "echo 2", 1))
	require.NoError(t, first.Signal(syscall.SIGHUP))
	different := d.awaitProblems("different_files", 1)[0]
	require.Regexp(t, fmt.Sprintf(`newer on .* pid %d\) than on .* pid %d\)`, first.Pid, second.Pid), different.Text)
	d.run("status", "--strict").ok()
	d.awaitColumn("2", `SELECT cardinality(file_digests) FROM {s}.schedules`)
	d.exec(`UPDATE {s}.workers SET files_loaded_at = ARRAY[now() - interval '2 minutes']`)
	require.Equal(t, exitFailed, d.run("status", "--strict").code)
	d.run("status", "--exit-code").ok()
	stopSecond()
	d.run("status", "--strict").ok()
}

func TestRenamedPipelineKeepsItsPauseOrSaysThatItLostIt(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, recordedPipeline)
	const paused = `SELECT name FROM {s}.schedules WHERE paused_at IS NOT NULL`
	worker, stop := startRecorded(t, d.URL, "--config", d.dir, "--reload")
	reload := func(want string) {
		require.NoError(t, worker.Signal(syscall.SIGHUP))
		d.awaitColumn(want, `SELECT name FROM {s}.schedules WHERE file_path IS NOT NULL`)
	}
	d.awaitColumn("p", `SELECT name FROM {s}.schedules WHERE file_path IS NOT NULL`)
	d.runConfirmed([]string{"schedule", "pause", "p", "--why", "bad data"}, []string{"queue", "pause", "p"})

	t.Log("a copy is no rename, nor is a pipeline with other steps")
	d.write("copy.yaml", strings.Replace(recordedPipeline, "name: p", "name: copy", 1))
	require.NotContains(t, d.run("work", "--config", d.path("copy.yaml"), "--until-idle").err, "seems to replace")
	d.write("other.yaml", "name: other\nsteps: {mail: {script: echo}}")
	d.write("q.yaml", "name: q\nsteps: {load: {script: echo edited}}")
	require.NoError(t, os.Remove(d.path("p.yaml")))
	reload("copy other p q")
	require.Equal(t, "p q", d.column(paused))
	require.Equal(t, "p q", d.column(`SELECT name FROM {s}.queues WHERE paused_at IS NOT NULL`))
	require.Contains(t, d.run("schedule", "show", "q").ok(), "it replaces p, which was paused: bad data")
	d.runConfirmed([]string{"queue", "resume", "p"}, []string{"queue", "resume", "q"}, []string{"schedule", "resume", "p"})

	t.Log("a pause also follows a rollback")
	d.exec(expireDeclarations + ` WHERE name = 'p'`)
	d.write("q.yaml", recordedPipeline)
	reload("copy other p q")
	d.awaitColumn("p q", paused)
	stop()
	d.runConfirmed([]string{"schedule", "resume", "p"})

	t.Log("a restart keeps the pause too")
	const steps = "\nsteps: {load: {script: echo}, more: {script: echo}}"
	d.write("q.yaml", "name: restarted"+steps)
	require.Contains(t, d.run("work", "--config", d.dir, "--until-idle").err, "to start it, run coppice schedule resume restarted")
	require.Equal(t, "q restarted", d.column(paused))
	d.runConfirmed([]string{"schedule", "resume", "q"})

	t.Log("a pipeline that only looks like one that left long ago gets a warning")
	d.exec(`UPDATE {s}.schedules SET seen_at = seen_at - interval '1 hour' WHERE name = 'restarted'`)
	require.NoError(t, os.Remove(d.path("q.yaml")))
	d.write("r.yaml", "name: r"+strings.ReplaceAll(steps, "echo", "echo other"))
	require.Contains(t, d.run("work", "--config", d.dir, "--until-idle").err, "to stop it, run coppice schedule pause r")
	require.Equal(t, "restarted", d.column(paused))
	d.run("status", "--exit-code").ok()
	require.Equal(t, exitFailed, d.run("status", "--strict").code)
	d.runConfirmed(d.problemsOf("lost_pause")[0].Command)
	require.Equal(t, "r restarted", d.column(paused))
	d.runConfirmed([]string{"schedule", "resume", "r"})
	require.Empty(t, d.problemsOf("lost_pause"))
}

func TestClusterStatusComparesTheFilesOfWorkersOnDifferentNodes(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	k := newConsole(t)
	k.env[app.DatabaseEnv] = c.URL
	var last *os.Process
	var path string
	for _, node := range []string{"1", "2"} {
		path = t.TempDir() + "/p.yaml"
		require.NoError(t, os.WriteFile(path, []byte(recordedPipeline+"# "+node), 0o600))
		last, _ = startRecorded(t, c.URL, "--config", path, "--reload", "--nodes", node)
	}
	k.awaitProblems("different_files", 1)
	require.NoError(t, os.Remove(path))
	require.NoError(t, last.Signal(syscall.SIGHUP))
	require.Regexp(t, "^a reload failed", k.awaitProblems("failed_reload", 1)[0].Text)
}
