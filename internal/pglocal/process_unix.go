//go:build unix

package pglocal

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"time"

	"github.com/coppicehq/coppice/internal/util/backoff"
)

// launchIsServer is true because the launched process is the server.
const launchIsServer = true

// launchCommand runs the server directly, which is faster than pg_ctl.
func launchCommand(b binaries, f folder) *exec.Cmd {
	//nolint:noctx // the server outlives this program
	return exec.Command(b.path("postgres"), "-D", f.data(), "-c", "config_file="+f.config())
}

// fastShutdownTimeout bounds a fast shutdown. An immediate shutdown follows, which costs only a WAL replay at the next
// start.
const fastShutdownTimeout = time.Minute

// shutDown stops a running server without waiting for its clients, and returns once it
// is gone.
func shutDown(ctx context.Context, f folder, p *postmaster, _ binaries) error {
	if err := kill(p.pid, syscall.SIGINT); err != nil {
		return err
	}
	deadline := time.Now().Add(fastShutdownTimeout)
	for isServer(p.pid, f.data()) {
		if backoff.Sleep(ctx, pollInterval) != nil {
			return fmt.Errorf("pglocal: wait for the server to stop: %w", context.Cause(ctx))
		}
		if time.Now().After(deadline) {
			if err := kill(p.pid, syscall.SIGQUIT); err != nil {
				return err
			}
			deadline = deadline.Add(fastShutdownTimeout)
		}
	}
	return nil
}

func kill(pid int, signal syscall.Signal) error {
	if err := syscall.Kill(pid, signal); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("pglocal: stop the server, process %d: %w", pid, err)
	}
	return nil
}

// collect removes the zombie of a child process, without waiting, and reports whether there was one.
func collect(pid int) bool {
	got, err := syscall.Wait4(pid, nil, syscall.WNOHANG, nil)
	return err == nil && got == pid
}
