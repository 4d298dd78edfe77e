//go:build unix

package ledger

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// binary is a coppice command. It is also the migrator of the test's databases, so that every release gets its own schema.
type binary struct{ path, schemaHash string }

func (b binary) Hash() (string, error) { return b.schemaHash, nil }

func (b binary) Migrate(ctx context.Context, url string) error {
	cmd := exec.CommandContext(ctx, b.path, "migrate", "up")
	cmd.Env = []string{"COPPICE_DATABASE_URL=" + url}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	_, err = conn.Exec(ctx, noPartitionsSQL)
	_, vacuumErr := conn.Exec(ctx, `VACUUM (FULL, FREEZE) pg_attribute, pg_class, pg_proc, pg_index, pg_trigger, pg_type`)
	return errors.Join(err, vacuumErr, conn.Close(ctx))
}

// noPartitionsSQL keeps the history in its default partition, in the way and for the reason of [testdb.MainWithFewPartitions].
const noPartitionsSQL = `DO $$ BEGIN FOR n IN -1..9 LOOP
	EXECUTE format('CREATE TYPE coppice.history_%s AS ()', to_char(current_date + n, 'YYYYMMDD'));
END LOOP; END $$`

func commandUnderTest(t *testing.T) binary {
	t.Helper()
	path := os.Getenv("COPPICE_TEST_COMMAND")
	if path == "" {
		path = build(t)
	}
	schema, err := exec.Command(path, "migrate", "print").Output()
	require.NoError(t, err)
	return binary{path, fmt.Sprintf("%x on %s", sha256.Sum256(schema), time.Now().Format(time.DateOnly))}
}

func build(t *testing.T) string {
	t.Helper()
	const root = "../../.."
	// This package does not import the product, so go test would reuse its result after a change. Reading the folders prevents that.
	require.NoError(t, filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if slices.Contains([]string{"bin", "clients", "web"}, filepath.Base(path)) || os.IsNotExist(err) {
			return filepath.SkipDir
		}
		return err
	}))
	path := filepath.Join(t.TempDir(), "coppice")
	out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", path, root+"/cmd/coppice").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return path
}

// process is a command that has started. It is killed if it outlives its scenario.
type process struct {
	*exec.Cmd
	exited chan struct{}
}

func (p process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

func (s *scenario) prepare(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), s.binary.path, args...)
	cmd.Args[0] = "coppice" // which the advice repeats
	cmd.Dir = s.dir
	// Most of a scenario's time goes into planning statements, which each connection does for itself.
	cmd.Env = []string{"COPPICE_DATABASE_URL=" + s.db.URL + "&pool_max_conns=2", "PATH=" + os.Getenv("PATH"), "GOGC=400"}
	return cmd
}

func (s *scenario) start(cmd *exec.Cmd) process {
	s.check(cmd.Start())
	p := process{cmd, make(chan struct{})}
	go func() {
		defer close(p.exited)
		_ = cmd.Wait() // the exit code is in ProcessState
	}()
	s.t.Cleanup(func() { <-p.exited })
	return p
}

// reply is what a command has printed.
type reply struct {
	code           int
	stdout, stderr string
}

func (s *scenario) call(args ...string) reply {
	var stdout, stderr bytes.Buffer
	cmd := s.prepare(args...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	p := s.start(cmd)
	s.await("the end of "+commandLine(args).String(), func() bool {
		if commandLine(args).name() == "schedule trigger" && s.activity().SchedulerDue { // it waits for the worker's answer
			s.reload()
		}
		select {
		case <-p.exited:
			return true
		case <-time.After(20 * time.Millisecond):
			return false
		}
	})
	return reply{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

// must runs a command that has no reason to fail.
func (s *scenario) must(args ...string) string {
	r := s.call(args...)
	if r.code != 0 {
		s.fail(commandsWork, "%v exits with %d: %s%s", commandLine(args), r.code, r.stderr, r.stdout)
	}
	return r.stdout
}

func (s *scenario) query(into any, args ...string) {
	s.check(json.Unmarshal([]byte(s.must(commandLine(args).with("--json")...)), into))
}

const workerLog = "worker.log"

func (s *scenario) startWorker() {
	log, err := os.Create(s.path(workerLog))
	s.check(err)
	args := []string{"work", "--config=.", "--reload", "--concurrency=64", "--grace=1ms", "--lease=10m"}
	for _, p := range s.pipelines {
		args = append(args, "--queue="+p.name)
	}
	cmd := s.prepare(args...)
	cmd.Stderr = log
	s.worker = new(s.start(cmd))
	s.check(log.Close())
	s.await("the worker's start", func() bool { return strings.Contains(s.workerOutput(), "Ctrl-C") })
}

// workerOutput returns the log of a worker that should be serving its files.
func (s *scenario) workerOutput() string {
	exited := s.worker.hasExited()
	text := s.read(workerLog)
	if exited || strings.Contains(text, "reload failed") {
		s.fail(commandsWork, "the worker does not serve its files: %s", text)
	}
	return text
}

// reload makes the worker read its files. That also wakes its scheduler, which otherwise looks for work once a second.
func (s *scenario) reload() {
	reloads := func() int { return strings.Count(s.workerOutput(), "reloaded:") }
	before := reloads()
	s.check(s.worker.Process.Signal(syscall.SIGHUP))
	s.await("a reload", func() bool { return reloads() > before })
}

func (s *scenario) stopWorker() {
	if s.worker == nil {
		return
	}
	_ = s.worker.Process.Signal(syscall.SIGTERM) // it may have exited
	select {
	case <-s.worker.exited:
	case <-time.After(patience):
		s.t.Fatalf("the worker does not stop: %s", s.read(workerLog))
	}
}
