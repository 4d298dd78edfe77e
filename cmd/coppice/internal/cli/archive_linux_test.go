package cli

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// archivingProcess returns the command as a process whose archive is dir. It runs after the shell commands in setup.
func (f *fixture) archivingProcess(t *testing.T, dir, setup, args string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), "bash", "-c", setup+`exec -a "$0" "$1" `+args, workerProcessName, self)
	cmd.Env = append(os.Environ(), app.DatabaseEnv+"="+f.URL, app.ArchiveEnv+"="+dir)
	return cmd
}

// awaitAdvisoryLocks waits until n advisory locks meet a condition.
func (f *fixture) awaitAdvisoryLocks(t *testing.T, where string, n int) {
	t.Helper()
	require.Eventually(t, func() bool {
		var found int
		return f.Pool.QueryRow(t.Context(), `SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND `+where+
			` AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`).Scan(&found) == nil && found == n
	}, time.Minute, 5*time.Millisecond)
}

// startUntil starts a process, and returns once it has run a statement such as "DELETE ON jobs". It waits there until proceed is called.
func (f *fixture) startUntil(t *testing.T, cmd *exec.Cmd, event string) (proceed func()) {
	t.Helper()
	f.exec(`CREATE FUNCTION {s}.pause() RETURNS trigger LANGUAGE plpgsql SET lock_timeout = 0
		AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN NULL; END';
		CREATE TRIGGER pause AFTER ` + strings.Replace(event, "ON ", "ON {s}.", 1) + ` FOR EACH ROW EXECUTE FUNCTION {s}.pause()`)
	tx, err := f.Pool.Begin(t.Context())
	require.NoError(t, err)
	t.Cleanup(func() { _ = tx.Rollback(t.Context()) })
	_, err = tx.Exec(t.Context(), `SELECT pg_advisory_xact_lock(1)`)
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	f.awaitAdvisoryLocks(t, "NOT granted", 1)
	return func() { require.NoError(t, tx.Rollback(t.Context())) }
}

func TestAnArchiveGetsEachPurgedDeadLetterOnceDespiteAFailure(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	killAfter := func(t *testing.T, f *fixture, dir, event string) {
		t.Helper()
		killed := f.archivingProcess(t, dir, "", "reaper run")
		proceed := f.startUntil(t, killed, event)
		require.NoError(t, killed.Process.Kill())
		require.Error(t, killed.Wait())
		// A statement that has been sent may still commit.
		f.exec(`SELECT pg_terminate_backend(pid, 60000) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`)
		proceed()
	}
	for name, c := range map[string]struct {
		killedAfter    string
		dead, archived int
	}{
		"a full disk":             {},
		"killed during the purge": {killedAfter: "DELETE ON dead_jobs", dead: 50},
		"killed after the write":  {killedAfter: "DELETE ON archive_batches", archived: 50},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, dir := newFixture(t), t.TempDir()
			f.addEvidence(50)
			f.advanceSequences()
			want := slices.Collect(strings.Lines(f.run("dlq", "export").ok()))
			if c.killedAfter != "" {
				killAfter(t, f, dir, c.killedAfter)
			} else {
				out, err := f.archivingProcess(t, dir, "ulimit -f 4; ", "reaper run").CombinedOutput() // the write stops partway
				require.Error(t, err)
				require.Contains(t, string(out), "file too large")
			}
			f.awaitAdvisoryLocks(t, "true", 0)
			require.Equal(t, c.dead, strings.Count(f.run("dlq", "export").ok(), "\n"))
			require.Equal(t, c.archived, strings.Count(readArchive(t, dir), "\n"))

			f.run("work", "--kind", "k", "--until-idle", "--archive-dir", dir, "true").ok()
			require.Empty(t, f.run("dlq", "export").ok())
			require.Equal(t, "0", f.text(`SELECT count(*)::text FROM coppice.archive_batches`))
			require.ElementsMatch(t, want, slices.Collect(strings.Lines(asExported(readArchive(t, dir)))))
			f.run("doctor").ok()
		})
	}
}

func TestAPacedRetryBesideAReaperLosesNoExpiredDeadLetter(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const selected, others = 75, 5
	f, dir := newFixture(t), t.TempDir()
	f.run("reaper", "run").ok() // it could not create the history's partitions beside the waiting retry
	f.addEvidence(selected + others)
	f.advanceSequences()
	want := f.run("dlq", "export", "--where", fmt.Sprint("id>", selected)).ok()

	var out bytes.Buffer
	retry := f.archivingProcess(t, dir, "", fmt.Sprintf("dlq retry --where 'id<=%d' --rate 25 --wait --yes", selected))
	retry.Stdout, retry.Stderr = &out, &out
	proceed := f.startUntil(t, retry, "INSERT ON jobs")
	f.run("reaper", "run", "--archive-dir", dir).ok()
	require.Equal(t, others, strings.Count(readArchive(t, dir), "\n"), "what the retry has not selected is purged as usual")
	require.Contains(t, f.run("status").ok(), fmt.Sprint(selected, " dead letters overdue for a purge, which retention spares for bulk operation 1"))
	proceed()

	worker := f.archivingProcess(t, dir, "", "work --kind k --queue q true")
	require.NoError(t, worker.Start())
	ended := make(chan error, 1)
	go func() { ended <- retry.Wait() }()
	for len(ended) == 0 {
		f.run("reaper", "run", "--archive-dir", dir).ok()
	}
	require.NoError(t, <-ended, out.String())
	require.NoError(t, worker.Process.Signal(os.Interrupt))
	require.NoError(t, worker.Wait())
	require.Equal(t, fmt.Sprint(selected), f.text(`SELECT count(*)::text FROM coppice.history WHERE state = 'completed'`), out.String())
	require.ElementsMatch(t, slices.Collect(strings.Lines(want)), slices.Collect(strings.Lines(asExported(readArchive(t, dir)))))
	f.run("doctor").ok()
}
