package workcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
)

// A worker that was killed keeps its row until its lease expires. On its own machine, its process shows the truth sooner.

// localWorkers returns the rows of this machine's workers. On a cluster, it passes over a node that is down if it finds some on the others.
func localWorkers(ctx context.Context, db *pgdb.DB) ([]lease.FileWorker, error) {
	host, err := os.Hostname()
	if err != nil {
		return nil, fmt.Errorf("find the name of this machine: %w", err)
	}
	workers, err := gather(ctx, db, nil, func(node *pgdb.DB) ([]lease.FileWorker, error) { return lease.FileWorkers(ctx, node, host) })
	if err != nil && (len(workers) == 0 || !isNodeDown(ctx, db, err)) {
		return nil, err
	}
	return workers, nil
}

// hasExited reports whether no process has a worker's process id.
func hasExited(w lease.FileWorker) bool {
	process, err := os.FindProcess(w.PID)
	if err != nil {
		return true
	}
	defer func() { _ = process.Release() }()
	return errors.Is(process.Signal(syscall.Signal(0)), os.ErrProcessDone)
}

// takesHangups guards other programs from SIGHUP, which would end most of them. Process ids are reused, and containers can share a
// host name, so the id in a row may belong to another program.
func takesHangups(w lease.FileWorker) bool {
	if w.ReadAt == nil {
		return false
	}
	if _, err := os.Stat("/proc/self/cmdline"); err != nil { // as on macOS
		return !hasExited(w)
	}
	args, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", w.PID))
	return err == nil && strings.Contains(string(args), "\x00work\x00") && strings.Contains(string(args), "\x00--reload")
}
