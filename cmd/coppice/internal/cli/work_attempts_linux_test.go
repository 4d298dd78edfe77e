package cli

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
)

// payments has a step, a row and a child that hang in a worker process, but not in [pipelineDir.serveFile].
const payments = `name: p
kinds:
  child: {command: [sh, -c, 'sh do child; [ -z "$WORKER" ] || exec sleep 600']}
steps:
  pay: {script: 'sh do pay; [ -z "$WORKER" ] || exec sleep 600'}
  rows: {each: [row], script: 'sh do "$1"; [ -z "$WORKER" ] || exec sleep 600'}
  parent:
    script: echo '{"kind":"child"}' > "$COPPICE_FAN_OUT_FILE"
    finalizer: ["true"]
  again: {max_attempts: 2, script: 'sh do again; [ -z "$WORKER" ] || exec sleep 600'}
on_failure: {script: cat >> alerts}
`

// spawnWorker starts a worker process for a file. Its TMPDIR is the folder tmp, and its log is the file's name with ".log".
func (d *pipelineDir) spawnWorker(file string, flags ...string) *exec.Cmd {
	d.t.Helper()
	require.NoError(d.t, os.MkdirAll(d.path("tmp"), 0o700))
	log, err := os.Create(d.path(file + ".log"))
	require.NoError(d.t, err)
	worker := &exec.Cmd{
		Path: "/proc/self/exe", Env: []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + d.path("tmp"), "WORKER=" + file}, Stderr: log,
		Args: append([]string{
			workerProcessName, "work", "--config", d.path(file), "--concurrency", "8", "--grace", "0s", "--database-url", d.URL,
		}, flags...),
	}
	require.NoError(d.t, worker.Start())
	require.NoError(d.t, log.Close())
	d.t.Cleanup(func() {
		_ = worker.Process.Kill()
		_ = worker.Wait()
		d.t.Log(d.read(file + ".log"))
	})
	d.awaitText(file+".log", "running ", 1)
	return worker
}

// awaitText waits until a file has a text n times.
func (d *pipelineDir) awaitText(file, text string, n int) {
	d.t.Helper()
	require.Eventually(d.t, func() bool { return strings.Count(d.read(file), text) >= n }, time.Minute, 20*time.Millisecond, text)
}

func (d *pipelineDir) shutDown(worker *exec.Cmd) {
	d.t.Helper()
	require.NoError(d.t, worker.Process.Signal(os.Interrupt))
	require.NoError(d.t, worker.Wait())
}

// crash kills a worker, and rescues its jobs.
func (d *pipelineDir) crash(worker *exec.Cmd) {
	d.t.Helper()
	require.NoError(d.t, worker.Process.Kill())
	require.Error(d.t, worker.Wait())
	require.EventuallyWithT(d.t, func(c *assert.CollectT) { // the server may still be running its last heartbeat
		d.exec("UPDATE {s}.workers SET expires_at = '-infinity'")
		d.run("reaper", "run", "--drain")
		assert.Empty(c, d.column("SELECT id FROM {s}.jobs WHERE state = 'running'"))
	}, time.Minute, 50*time.Millisecond)
}

func TestInterruptedProgramUsesItsOnlyAttempt(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, payments)
	for _, c := range []struct {
		cause, lease string
		interrupt    func(*exec.Cmd)
	}{
		{"shutdown", "1m", d.shutDown},
		{"died", "1m", func(worker *exec.Cmd) {
			d.crash(worker)
			d.exec("UPDATE {s}.jobs SET run_at = now() WHERE state = 'scheduled'")
		}},
		{"renew its lease", "3s", func(worker *exec.Cmd) {
			d.run("queue", "pause", "p", "--yes").ok()
			tx, err := d.Pool.Begin(t.Context())
			require.NoError(t, err)
			defer tx.Rollback(context.Background())
			_, err = tx.Exec(t.Context(), "UPDATE "+d.Schema+".workers SET expires_at = now() + interval '1 hour'") // blocks heartbeats
			require.NoError(t, err)
			d.awaitText("p.yaml.log", "handlers are cancelled", 1)
			require.NoError(t, tx.Commit(t.Context()))
			d.shutDown(worker)
			d.run("queue", "resume", "p", "--yes").ok()
		}},
	} {
		d.write("alerts", "")
		id := d.insertRun()
		worker := d.spawnWorker("p.yaml", "--lease", c.lease)
		d.awaitText("ran", "\n", 4)
		c.interrupt(worker)
		d.serveFile()
		d.ran("again again child pay row")
		assert.Equal(t, "child p:pay p:rows",
			d.column("SELECT kind FROM {s}.dead_jobs WHERE reason = 'lost' AND attempt = 1 AND error LIKE '%"+c.cause+"%'"), c.cause)
		assert.JSONEq(t, `{"failed": ["pay", "rows", "parent"], "tree": `+id+`}`, d.read("alerts"))

		d.run("dlq", "retry", "--queue", "p", "--yes").ok()
		d.serveFile().ok()
		d.ran("child pay row")
		assert.Empty(t, d.column("SELECT id FROM {s}.jobs UNION SELECT id FROM {s}.history WHERE started_at IS NULL"))
	}
}

func TestInterruptedFailureJobIsNotRepeated(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nsteps: {a: {script: exit 1}}\non_failure: {script: 'sh do refund; exec sleep 600'}\n")
	d.insertRun()
	worker := d.spawnWorker("p.yaml")
	d.awaitText("ran", "refund", 1)
	d.shutDown(worker)
	assert.Equal(t, "p:on_failure", d.column("SELECT kind FROM {s}.dead_jobs WHERE error LIKE '%shutdown%'"))
}

func TestStepWhoseOutcomeIsLostIsNotRepeated(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nsteps: {pay: {command: [sh, do, pay]}}\n")
	// The settle leaves no trace, as on a standby that takes over without it.
	d.exec(`CREATE SEQUENCE {s}.settles;
		CREATE FUNCTION {s}.lose() RETURNS trigger LANGUAGE plpgsql AS
			$$BEGIN IF nextval('{s}.settles') = 1 THEN RETURN NULL; END IF; RETURN OLD; END$$;
		CREATE TRIGGER lose BEFORE DELETE ON {s}.jobs FOR EACH ROW EXECUTE FUNCTION {s}.lose()`)
	d.insertRun()
	worker := d.spawnWorker("p.yaml")
	d.awaitText("p.yaml.log", "claims were lost", 1)
	d.shutDown(worker)
	assert.Equal(t, "p:pay", d.column("SELECT kind FROM {s}.dead_jobs WHERE error LIKE '%outcome was lost%'"))
	d.ran("pay")
}

func TestStepKeepsItsAttemptUntilItsProgramStarts(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nsteps: {a: {command: [echo, a]}, pay: {after: a, command: [sh, do, pay]}}\n")
	d.insertRun()
	d.serveFile("--kind", "p:a").ok()
	const reading = `SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'`
	// Only a read of the inputs needs a value, and waits for the lock.
	d.exec(`ALTER TABLE {s}.results RENAME TO stored_results;
		CREATE FUNCTION {s}.slowly(v json) RETURNS json STABLE LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(7); RETURN v; END';
		CREATE VIEW {s}.results AS SELECT ` + strings.ReplaceAll(d.column(`SELECT column_name FROM information_schema.columns
			WHERE table_schema = '{s}' AND table_name = 'results' AND column_name <> 'value'`), " ", ", ") +
		`, {s}.slowly(value) AS value FROM {s}.stored_results`)
	tx, err := d.Pool.Begin(t.Context())
	require.NoError(t, err)
	defer tx.Rollback(context.Background())
	_, err = tx.Exec(t.Context(), "SELECT pg_advisory_xact_lock(7)")
	require.NoError(t, err)
	endRead := func() { d.exec("SELECT pg_terminate_backend(pid, 60000) FROM (" + reading + ") r") }
	spawn := func() *exec.Cmd {
		endRead()
		worker := d.spawnWorker("p.yaml")
		d.awaitColumn("true", "SELECT EXISTS ("+reading+")")
		return worker
	}
	const attempts = "SELECT attempt FROM {s}.jobs WHERE kind = 'p:pay'"

	worker := spawn()
	d.exec("SELECT pg_cancel_backend(pid) FROM (" + reading + ") r")
	d.awaitText("p.yaml.log", "could not start a job", 1)
	d.awaitColumn("true", "SELECT EXISTS ("+reading+")")
	d.shutDown(worker)
	assert.Equal(t, "0", d.column(attempts))
	d.crash(spawn())
	assert.Equal(t, "0", d.column(attempts))

	t.Log("a step that keeps losing workers may be what crashes them")
	d.exec("UPDATE {s}.jobs SET lost = 3 WHERE kind = 'p:pay'")
	spawn()
	assert.Equal(t, "1", d.column(attempts+" AND started_at IS NOT NULL"))
	d.run("queue", "pause", "p", "--yes").ok()
	endRead()
	d.awaitColumn("0", attempts)
	require.NoError(t, tx.Rollback(t.Context()))
	d.exec("DROP VIEW {s}.results; ALTER TABLE {s}.stored_results RENAME TO results")
	d.run("queue", "resume", "p", "--yes").ok()
	d.awaitColumn("", "SELECT id FROM {s}.jobs")
	d.ran("pay")
}

func TestWorkerThatCannotStartAStepPutsItBackAndSaysWhy(t *testing.T) {
	t.Parallel()
	d := newServedDir(t, "name: p\nparams: {v: x}\nsteps: {pay: {command: [./pay]}}\n")
	require.NoError(t, exec.Command("sh", "-ec", `printf '#!/bin/sh\necho $PPID > supervisor; sh do pay' > "$0"; chmod +x "$0"`, d.path("pay")).Run())
	worker := d.spawnWorker("p.yaml", "--health", "127.0.0.1:0")
	address := regexp.MustCompile(`http://127\S+`).FindString(d.read("p.yaml.log"))
	readiness := func() int {
		response, err := http.Get(address + "readyz")
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		return response.StatusCode
	}
	const postponed = "SELECT kind FROM {s}.jobs WHERE circuit IS NOT NULL"
	completes := func() {
		t.Helper()
		d.awaitColumn("", "SELECT id FROM {s}.jobs")
		d.ran("pay")
		assert.Empty(t, d.column("SELECT error FROM {s}.job_errors"))
	}

	t.Log("TMPDIR is unusable for a while")
	require.NoError(t, os.RemoveAll(d.path("tmp")))
	d.insertRun()
	d.awaitColumn("1", "SELECT count(circuits) FROM {s}.workers")
	assert.Equal(t, http.StatusServiceUnavailable, readiness())
	assert.Regexp(t, `p:pay that 1 worker cannot start: .*TMPDIR`, d.run("status").out)
	require.NoError(t, os.Mkdir(d.path("tmp"), 0o700))
	completes()
	assert.Equal(t, http.StatusOK, readiness())

	t.Log("the supervisor ends before it has read its request")
	supervisor, err := strconv.Atoi(strings.TrimSpace(d.read("supervisor")))
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(supervisor, syscall.SIGSTOP))
	d.insertRun()
	d.awaitColumn("1", "SELECT count(started_at) FROM {s}.jobs")
	require.NoError(t, syscall.Kill(supervisor, syscall.SIGKILL))
	completes()

	t.Log("the system refuses the program, which a deployment is writing")
	busy, err := os.OpenFile(d.path("pay"), os.O_WRONLY, 0)
	require.NoError(t, err)
	d.insertRun()
	d.awaitColumn("p:pay", postponed)
	require.NoError(t, busy.Close())
	completes()

	t.Log("a missing program is the step's own failure")
	require.NoError(t, os.Rename(d.path("pay"), d.path("gone")))
	id := d.insertRun()
	d.awaitColumn("p:pay", "SELECT kind FROM {s}.dead_jobs")
	require.NoError(t, os.Rename(d.path("gone"), d.path("pay")))
	d.run("tree", "cancel", id, "--yes").ok()

	t.Log("the worker lacks the run's key")
	d.env[app.KeysEnv] = fmt.Sprintf("k1:%s=", strings.Repeat("A", 43))
	d.insertRun()
	d.awaitColumn("p:pay", postponed)
	d.shutDown(worker)
	d.serveFile().ok()
	d.ran("pay")
}
