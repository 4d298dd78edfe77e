package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// reloadingWorker is "coppice work --reload" on the folder "p".
type reloadingWorker struct {
	*pipelineDir
	process *exec.Cmd
}

// startReloading starts on an empty folder, as a new installation does.
func startReloading(t *testing.T, f *fixture, flags ...string) *reloadingWorker {
	t.Helper()
	w := &reloadingWorker{pipelineDir: &pipelineDir{f, t.TempDir()}}
	require.NoError(t, os.Mkdir(w.path("p"), 0o700))
	w.launch(flags...)
	return w
}

func (w *reloadingWorker) launch(flags ...string) {
	w.t.Helper()
	require.NoError(w.t, os.MkdirAll(w.path("tmp"), 0o700))
	log, err := os.Create(w.path("log"))
	require.NoError(w.t, err)
	process := &exec.Cmd{
		Path: "/proc/self/exe", Dir: w.dir, Stderr: log, SysProcAttr: &syscall.SysProcAttr{Setpgid: true},
		Env:  []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + w.path("tmp"), "OUT=" + w.dir, "WORD=open-sesame"},
		Args: append([]string{workerProcessName, "work", "--reload", "--config", "p", "--database-url", w.URL}, flags...),
	}
	races := w.t.TempDir()
	process.Env = append(process.Env, fmt.Sprintf("GORACE=atexit_sleep_ms=0 log_path=%q", filepath.Join(races, "race")))
	require.NoError(w.t, process.Start())
	require.NoError(w.t, log.Close())
	w.t.Cleanup(func() {
		_ = process.Process.Kill()
		_ = process.Wait()
		w.t.Log(w.read("log"))
		// A killed process has no exit code that could report a race, and a later launch empties its log.
		reports, _ := filepath.Glob(filepath.Join(races, "*"))
		for _, path := range reports {
			report, _ := os.ReadFile(path)
			w.t.Errorf("the worker has a data race:\n%s", report)
		}
	})
	w.process = process
	w.awaitText("log", "running ", 1)
}

// hangUp signals the whole process group, as a terminal does.
func (w *reloadingWorker) hangUp() {
	w.t.Helper()
	require.NoError(w.t, syscall.Kill(-w.process.Process.Pid, syscall.SIGHUP))
}

// reload returns what the worker has logged about it.
func (w *reloadingWorker) reload() (text string) {
	w.t.Helper()
	seen := len(w.read("log"))
	w.hangUp()
	require.Eventually(w.t, func() bool {
		text = w.read("log")[seen:]
		return strings.Contains(text, "reloaded: ") || strings.Contains(text, "reload failed")
	}, time.Minute, 5*time.Millisecond)
	return text
}

func (w *reloadingWorker) put(name, text string) { w.write("p/"+name+".yaml", "name: "+name+"\n"+text) }

func (w *reloadingWorker) deploy(name, text string) {
	w.t.Helper()
	w.put(name, text)
	require.Contains(w.t, w.reload(), "reloaded: ")
}

func (w *reloadingWorker) trigger(name string) {
	w.t.Helper()
	w.run("schedule", "trigger", name).ok()
}

func (w *reloadingWorker) awaitStatus(failed bool) {
	w.t.Helper()
	require.Eventually(w.t, func() bool {
		return strings.Contains(w.run("status", "--json").out, "failed_reload") == failed
	}, time.Minute, 100*time.Millisecond)
}

// gated returns a script that notes its start, and waits for a file with the same name.
func (*reloadingWorker) gated(name string) string {
	return fmt.Sprintf(`echo %s >> $OUT/ran; until test -e $OUT/%[1]s; do sleep 0.05; done`, name)
}

func TestReloadLetsRunningStepsFinishWithTheirOldFile(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := startReloading(t, newFixture(t))
	id := w.column(`SELECT id FROM {s}.workers`)
	w.put("gone", "steps: {s: {script: '"+w.gated("never")+"'}}")
	w.put("a", `steps:
  fan:
    script: |
      `+w.gated("old")+`
      echo '{"kind": "child"}' > $COPPICE_FAN_OUT_FILE
kinds: {child: {script: echo child1 >> $OUT/ran}}`)
	assert.Contains(t, w.reload(), "reloaded: added a, gone\n")
	w.trigger("a")
	w.trigger("gone")
	w.awaitText("ran", "\n", 2)

	require.NoError(t, os.Remove(w.path("p/gone.yaml")))
	w.put("a", "steps: {fan: {script: echo finalizer2 >> $OUT/ran}}")
	w.put("b", "grace: none\nsecrets: [WORD]\nsteps: {s: {queue: other, script: 'echo $WORD >&2; "+w.gated("last")+"; exit 1'}}")
	assert.Contains(t, w.reload(), "reloaded: added b; changed a; removed gone\n")
	assert.Equal(t, id+"{a,b,other}", w.column(`SELECT id || queues::text FROM {s}.workers`))
	assert.NotContains(t, w.column(`SELECT kinds FROM {s}.workers`), "gone")

	w.run("tree", "cancel", w.column(`SELECT root_id FROM {s}.jobs WHERE kind = 'gone:s'`), "--yes").ok()
	w.awaitColumn("cancelled", `SELECT state FROM {s}.history WHERE kind = 'gone:s'`)
	w.write("old", "")
	w.awaitColumn("ready", `SELECT state FROM {s}.jobs WHERE kind = 'child'`) // the new file would refuse this fan-out
	w.deploy("a", "steps: {fan: {script: echo finalizer3 >> $OUT/ran}}\nkinds: {child: {script: echo child3 >> $OUT/ran}}")
	w.awaitColumn("", `SELECT kind FROM {s}.jobs`)
	w.ran("child3 finalizer3 never old")

	w.trigger("b")
	w.awaitText("ran", "last", 1)
	require.NoError(t, w.process.Process.Signal(os.Interrupt))
	w.awaitText("log", "draining", 1)
	w.hangUp()
	w.awaitText("log", "not reloading, because the worker is stopping", 1)
	w.write("last", "")
	require.NoError(t, w.process.Wait())
	assert.Contains(t, w.read("log"), "[redacted]")
	assert.NotContains(t, w.read("log"), "open-sesame")
}

func TestFailedReloadChangesNothing(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := startReloading(t, newFixture(t))
	version := func(n int) string {
		return fmt.Sprintf("schedule: {cron: '%d 0 29 2 *'}\nsteps: {s: {max_running: %[1]d, script: echo v%[1]d >> $OUT/ran}}\n", n)
	}
	const stored = `SELECT name || ' ' || cron FROM {s}.schedules UNION ALL SELECT key || '=' || max_running FROM {s}.limits`
	w.deploy("a", version(1))
	refused := func(reasons ...string) {
		t.Helper()
		text := w.reload()
		for _, reason := range append(reasons, "reload failed") {
			assert.Contains(t, text, reason)
		}
		assert.Equal(t, "a 1 0 29 2 * a:s=1", w.column(stored))
	}
	require.NoError(t, os.Remove(w.path("p/a.yaml")))
	refused("has no .yaml or .yml file any more")
	w.put("a", version(2)+"lease: 5m")
	w.put("b", "steps: {s: {scrip: x}}")
	w.put("c", "steps: [")
	refused("b.yaml: line 2", "c.yaml", `cannot change "lease"`)
	for _, name := range []string{"a", "b", "c"} {
		w.put(name, version(2))
	}
	w.exec(`ALTER TABLE {s}.schedules ADD CONSTRAINT no_c CHECK (name <> 'c')`)
	refused("no_c")
	w.awaitStatus(true)
	w.trigger("a")
	w.awaitText("ran", "v1", 1)

	// The folder becomes a link, which is then swapped.
	require.NoError(t, os.Rename(w.path("p"), w.path("refused")))
	refused("no such file")
	for i, n := range []int{3, 1} { // the second is a rollback
		require.NoError(t, os.Symlink(t.TempDir(), w.path("link")))
		require.NoError(t, os.Rename(w.path("link"), w.path("p")))
		w.deploy("a", version(n))
		assert.Equal(t, fmt.Sprintf("a %d 0 29 2 * a:s=%[1]d", n), w.column(stored), i)
	}

	w.awaitStatus(false)
	w.run("limit", "set", "a:s", "--max", "7").ok()
	w.run("schedule", "pause", "a").ok()
	w.deploy("a", strings.Replace(version(1), "29 2", "28 2", 1))
	assert.Equal(t, "a 1 0 28 2 * a:s=7", w.column(stored))
	assert.Equal(t, "a", w.column(`SELECT name FROM {s}.schedules WHERE paused_at IS NOT NULL`))
	w.deploy("a", version(4))
	assert.Equal(t, "a 4 0 29 2 * a:s=4", w.column(stored))
	w.deploy("a", "steps: {s: {script: 'true'}}")
	assert.Empty(t, w.column(`SELECT key FROM {s}.limits`))

	require.NoError(t, os.Remove(w.path("p/a.yaml")))
	assert.Contains(t, w.reload(), "create the file "+w.path("p/.empty"))
	w.write("p/.empty", "")
	assert.Contains(t, w.reload(), "reloaded: removed a")
	assert.Equal(t, "{}", w.column(`SELECT kinds FROM {s}.workers`))
}

func TestReloadingWorkerWithoutFilesIsIdle(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.insertDocument(`{"kind": "k"}`)
	assert.Contains(t, f.run("work", "--reload", "--config", t.TempDir(), "--until-idle").ok(), "no worker runs that kind")
}
