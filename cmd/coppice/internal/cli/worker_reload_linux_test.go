package cli

import (
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestWorkerReloadReportsEachOutcome(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	assert.Contains(t, f.run("worker", "reload").err, "no worker runs on this machine with --reload")
	w := startReloading(t, f)
	w.awaitColumn("1", `SELECT count(files_read_at) FROM {s}.workers`)
	id := w.column(`SELECT id FROM {s}.workers`)
	assert.Contains(t, w.run("worker", "reload", id+"0").err, "does not run on this machine")
	assert.Equal(t, 2, w.run("worker", "reload", "all").code)

	for _, field := range []string{"aftr", "aftr", "neds"} { // the same refusal twice must not look like no outcome
		w.put("a", "steps: {s: {script: ':', "+field+": x}}")
		refused := w.run("worker", "reload")
		assert.Equal(t, 1, refused.code)
		assert.Contains(t, refused.err, field)
		assert.Contains(t, refused.err, "worker "+id+" refused the files")
	}
	w.put("a", "steps: {s: {script: ':'}}")
	for range 2 { // nor must a reload that changes nothing
		assert.Equal(t, "worker "+id+" reloaded\n", w.run("worker", "reload", id).ok())
		assert.Equal(t, "{a}", w.column(`SELECT pipelines FROM {s}.workers`))
	}

	// A worker in another container has the same host name and pid, and an earlier id.
	w.exec(`INSERT INTO {s}.workers (id, expires_at, pid, name, host, queues, kinds, files_read_at) OVERRIDING SYSTEM VALUE
		SELECT 0, now() + interval '1 hour', pid, name, host, queues, kinds, files_read_at FROM {s}.workers`)
	assert.Equal(t, "worker "+id+" reloaded\n", w.run("worker", "reload").ok())
	w.exec(`UPDATE {s}.workers SET id = 99 WHERE id = 0`)
	w.run("worker", "reload", "99").fails(exitFailed, "run the command in its container")
	w.exec(`DELETE FROM {s}.workers WHERE id = 99`)
}

func TestWorkerReloadSignalsNoOtherProgram(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	w := startReloading(t, newFixture(t))
	w.awaitColumn("1", `SELECT count(files_read_at) FROM {s}.workers`)
	require.NoError(t, w.process.Process.Kill())
	other := exec.CommandContext(t.Context(), "sleep", "600")
	require.NoError(t, other.Start())
	w.exec(fmt.Sprintf(`UPDATE %s.workers SET pid = %d, expires_at = now() + interval '1 hour'`, w.Schema, other.Process.Pid))

	assert.Contains(t, w.run("worker", "reload").err, "no worker runs")
	require.NoError(t, other.Process.Signal(syscall.SIGTERM))
	assert.EqualError(t, other.Wait(), "signal: terminated")
}

func TestOtherWorkersMaskTheSecretsOfARefusedReload(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	w := startReloading(t, f, "--show-stderr")
	w.deploy("a", "steps: {s: {script: 'until test -e $OUT/go; do echo is $WORD >&2; sleep 0.1; done; echo $WORD'}}")
	w.trigger("a")
	refusing := startReloading(t, f)
	refusing.put("b", "secrets: [WORD]\nsteps: {")
	require.Contains(t, refusing.reload(), "reload failed")
	require.Eventually(t, func() bool { return strings.Contains(w.read("log"), "is [redacted]") }, time.Minute, 50*time.Millisecond)
	w.write("go", "")
	w.awaitColumn("bad_result", `SELECT reason FROM {s}.dead_jobs WHERE kind = 'a:s'`)
}
