//go:build unix

package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// processName makes the test binary act as the command.
const processName = "coppice-under-test"

func TestMain(m *testing.M) {
	if os.Args[0] == processName {
		main()
	}
	testdb.MainWithFewPartitions(m)
}

func command(t *testing.T, db *testdb.DB, args ...string) *exec.Cmd {
	t.Helper()
	binary, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), binary, args...)
	cmd.Args[0], cmd.Env = processName, append(os.Environ(), "COPPICE_DATABASE_URL="+db.URL)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

// stoppingWorker returns a worker that has reacted to SIGTERM, and when that was sent. Its program runs until the pipe is closed.
func stoppingWorker(t *testing.T, db *testdb.DB) (worker *exec.Cmd, pipe *os.File, signalled time.Time) {
	t.Helper()
	require.NoError(t, command(t, db, "job", "insert", "--kind", "k").Run())
	path := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(path, 0o600))
	worker = command(t, db, "work", "--kind", "k", "--grace", "10m", "--", "cat", path)
	stderr, err := worker.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, worker.Start())
	pipe, err = os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	signalled = time.Now()
	require.NoError(t, worker.Process.Signal(syscall.SIGTERM))
	for lines := bufio.NewScanner(stderr); !strings.Contains(lines.Text(), "stopping"); {
		require.True(t, lines.Scan())
	}
	return worker, pipe, signalled
}

func TestSignalsThatArriveTogetherCountOnce(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const together = 250 * time.Millisecond // half of what the command allows
	for range 10 {
		f := storetest.New(t)
		worker, pipe, signalled := stoppingWorker(t, f.DB)
		require.NoError(t, syscall.Kill(-worker.Process.Pid, syscall.SIGTERM)) // as timeout(1) does next
		apart := time.Since(signalled)
		require.NoError(t, pipe.Close())
		if err := worker.Wait(); apart < together {
			require.NoError(t, err)
			assert.Equal(t, "completed", f.QueryText(`SELECT state::text FROM coppice.history`))
			return
		}
	}
	t.Fatal("the machine is too busy to send two signals together")
}

func TestALaterSignalEndsTheCommand(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	worker, pipe, _ := stoppingWorker(t, storetest.New(t).DB)
	ended := make(chan error, 1)
	go func() { ended <- worker.Wait() }()
	require.Eventually(t, func() bool { return worker.Process.Signal(syscall.SIGTERM) != nil }, storetest.Timeout, 50*time.Millisecond)
	assert.EqualError(t, <-ended, "signal: terminated")
	require.NoError(t, pipe.Close())
}

func TestAProgramThatPrintsManyLinesFinishes(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := storetest.New(t)
	for _, ending := range []string{"0", "65", "1"} {
		require.NoError(t, command(t, f.DB, "job", "insert", "--kind", "k", "--args", ending).Run())
	}
	dir := t.TempDir()
	out, _ := command(t, f.DB, "work", "--kind", "k", "--until-idle", "--", "sh", "-c", `[ "$COPPICE_FINALIZER" ] && exit; read code
		yes "$(printf %0200d 0)" | head -n 50000; touch "$0/$code"
		[ $code = 1 ] || exit $code; : > "$COPPICE_FAN_OUT_FILE"`, dir).CombinedOutput()
	assert.FileExists(t, filepath.Join(dir, "0"), "%s", out)
	assert.Equal(t, "bad_result fatal", f.QueryText(`SELECT string_agg(reason::text, ' ' ORDER BY id) FROM coppice.dead_jobs`))
	assert.Equal(t, 1, f.QueryInt(`SELECT count(*) FROM coppice.history`), "a fan-out needs no result")
}

func TestAnEncodingErrorNamesTheRemedy(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	db := testdb.NewEncoded(t, "EUC_JP")
	const remedy = "client_encoding=UTF8"
	insert := []string{"job", "insert", "--kind", "k", "--args", `"日本語"`}
	for _, args := range [][]string{insert, {"job", "list", "--kind", "日本語"}} {
		out, err := command(t, db, args...).CombinedOutput()
		require.Error(t, err)
		assert.Equal(t, 1, strings.Count(string(out), remedy), "%s", out)
	}
	converting := &testdb.DB{URL: db.URL + "&" + remedy}
	require.NoError(t, command(t, converting, insert...).Run())
	out, err := command(t, converting, "job", "insert", "--kind", "k", "--args", `"😀"`).CombinedOutput()
	require.Error(t, err)
	assert.NotContains(t, string(out), remedy, "the database lacks the character")
}
