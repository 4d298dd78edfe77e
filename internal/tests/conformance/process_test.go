//go:build unix

package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// patience bounds every wait. No test depends on something taking less.
const patience = 90 * time.Second

// eventually calls done until it returns true. Unlike require.Eventually, it stays in the test's goroutine.
func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for pause := 5 * time.Millisecond; !done(); pause = min(2*pause, 100*time.Millisecond) {
		require.True(t, time.Now().Before(deadline), "gave up waiting: %s", what)
		time.Sleep(pause) // poll another process
	}
}

// process is a program that a test has started.
type process struct {
	cmd    *exec.Cmd
	log    string // the file with its output
	exited chan struct{}

	application string // the name of its connections to the database
}

// start runs cmd until the test ends. A failed test logs the end of its output.
func start(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{cmd: cmd, log: filepath.Join(t.TempDir(), "log"), exited: make(chan struct{})}
	log, err := os.Create(p.log)
	require.NoError(t, err)
	cmd.Stdout, cmd.Stderr = log, log
	require.NoError(t, cmd.Start())
	require.NoError(t, log.Close())
	go func() {
		_ = cmd.Wait()
		close(p.exited)
	}()
	t.Cleanup(func() {
		p.kill()
		if output := p.output(); t.Failed() && output != "" {
			t.Logf("output of %q:\n%s", cmd.Args[1:], output[max(len(output)-3000, 0):])
		}
	})
	return p
}

func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

func (p *process) output() string {
	text, _ := os.ReadFile(p.log)
	return string(text)
}

// awaitOutput returns the first group of a pattern, once the process has printed it.
func (p *process) awaitOutput(t *testing.T, pattern string) string {
	t.Helper()
	var match []string
	eventually(t, "the output "+pattern, func() bool {
		match = regexp.MustCompile(pattern).FindStringSubmatch(p.output())
		return match != nil
	})
	return match[1]
}

func (p *process) signal(t *testing.T, signal syscall.Signal) {
	t.Helper()
	require.NoError(t, p.cmd.Process.Signal(signal))
}

// kill sends SIGKILL, and waits for the process to end.
func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	<-p.exited
}

// stop asks the process to shut down, and waits until it has.
func (p *process) stop(t *testing.T) {
	t.Helper()
	p.signal(t, syscall.SIGTERM)
	eventually(t, "the process exits after SIGTERM", p.hasExited)
}

// isRunning reports whether a process exists and has not exited. An orphan may stay a zombie in a container.
func isRunning(pid int) bool {
	stat, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return syscall.Kill(pid, 0) == nil && !regexp.MustCompile(`\) [ZX] `).Match(stat)
}
