//go:build unix

package chaos_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// standby starts a synchronous standby of the server, and returns its socket folder.
func (s *server) standby() string {
	s.t.Helper()
	primary := s.up.Info()
	postgres, err := os.Readlink(filepath.Join("/proc", strconv.Itoa(primary.PID), "exe"))
	if err != nil {
		s.t.Skip("/proc is needed to find the server's programs: ", err)
	}
	bin := filepath.Dir(postgres)
	if _, err := exec.LookPath(filepath.Join(bin, "pg_basebackup")); err != nil {
		s.t.Skip("pg_basebackup is not installed beside the server: ", err)
	}
	folder := filepath.Join(filepath.Dir(primary.Folder), "standby")
	owner, err := os.Stat(primary.Data)
	require.NoError(s.t, err)
	ids := owner.Sys().(*syscall.Stat_t)
	require.NoError(s.t, os.Mkdir(folder, 0o700))
	require.NoError(s.t, os.Chown(folder, int(ids.Uid), int(ids.Gid)))
	program := func(name string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(context.Background(), filepath.Join(bin, name), args...)
		cmd.Dir = folder
		if os.Geteuid() == 0 {
			cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: ids.Uid, Gid: ids.Gid}}
		}
		return cmd
	}
	data := filepath.Join(folder, "data")
	out, err := program("pg_basebackup", "-D", data, "-h", primary.Socket, "-U", "coppice", "-c", "fast", "-R").CombinedOutput()
	require.NoError(s.t, err, "%s", out)
	cmd := program("postgres", "-D", data, "-k", folder, "-c", "listen_addresses=", "-c", "max_connections=100",
		"-c", "hba_file="+filepath.Join(primary.Folder, "pg_hba.conf"))
	var log strings.Builder
	cmd.Stdout, cmd.Stderr = &log, &log
	require.NoError(s.t, cmd.Start())
	s.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGQUIT)
		_ = cmd.Wait()
		if s.t.Failed() {
			s.t.Log(log.String())
		}
	})
	pool := open(s.t, s.up.URL(), 1)
	// Set this after the base backup, or the standby would wait for a standby of its own.
	for _, text := range []string{`ALTER SYSTEM SET synchronous_standby_names = '*'`, `SELECT pg_reload_conf()`} {
		_, err := pool.Exec(s.t.Context(), text)
		require.NoError(s.t, err)
	}
	require.True(s.t, waitFor(time.Minute, func() bool {
		return queryInt(s.t, pool, `SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'`) == 1
	}), "the standby is in sync")
	return folder
}

func TestNothingIsLostWhenAStandbyTakesOver(t *testing.T) {
	testspeed.Long(t)
	t.Parallel()
	s := newServer(t)
	second := s.standby()
	url := "postgres://coppice@/coppice?host=" + s.up.Info().Socket + "," + second + "&port=5432,5432&target_session_attrs=read-write"
	watch := open(t, url, 4)
	r := newDeployment(t, url, engine.WorkerConfig{Lease: 3 * time.Second, Queues: defaultQueue(20)})
	r.addProcess(t)
	inserts := insertUntilStopped(t, r.client, watch, 5*time.Millisecond, 1_000)
	time.Sleep(time.Second) // let work build up
	taken := &fault{t: t, name: "the primary is killed, and a synchronous standby takes over", pool: watch}
	promoted := open(t, "postgres://coppice@/coppice?host="+second+"&port=5432", 1)
	r.journal.recordCrashes(t, watch, func() int {
		s.end(syscall.SIGKILL)
		_, err := promoted.Exec(t.Context(), `SELECT pg_promote()`)
		require.NoError(t, err)
		return 1
	})
	taken.awaitRecovery()
	time.Sleep(byMode(500*time.Millisecond, 10*time.Second)) // work on the new primary
	inserts.end()
	jobs := requireDrained(t, watch, r.client.Store(), int(inserts.jobs.Load()), 30*time.Second)
	t.Logf("%d inserts repeated", inserts.retries.Load())
	taken.report(jobs, r.journal.check(t, watch))
}
