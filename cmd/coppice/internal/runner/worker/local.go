package worker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/human"
)

// A worker that was killed keeps its row until its lease expires. On its own machine, its process shows the truth sooner.

// Local returns the rows of this machine's workers. On a cluster, it passes over a node that is down if it finds some on the others.
func Local(ctx context.Context, db *pgdb.DB) ([]lease.FileWorker, error) {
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

// HasExited reports whether no process has a worker's process id.
func HasExited(w lease.FileWorker) bool {
	process, err := os.FindProcess(w.PID)
	if err != nil {
		return true
	}
	defer func() { _ = process.Release() }()
	return errors.Is(process.Signal(syscall.Signal(0)), os.ErrProcessDone)
}

// TakesHangups guards other programs from SIGHUP, which would end most of them. Process ids are reused, and containers can share a
// host name, so the id in a row may belong to another program.
func TakesHangups(w lease.FileWorker) bool {
	if w.ReadAt == nil {
		return false
	}
	if _, err := os.Stat("/proc/self/cmdline"); err != nil { // as on macOS
		return !HasExited(w)
	}
	args, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", w.PID))
	return err == nil && strings.Contains(string(args), "\x00work\x00") && strings.Contains(string(args), "\x00--reload")
}

// outcomeTimeout is how long "worker reload" waits for one worker. It allows for a try that runs into [reloadTimeout].
const outcomeTimeout = 2 * reloadTimeout

// SignalReload signals a process, and returns its worker, with the errors for which that has refused its files. The outcome of an earlier reload
// may still be on its way, so only a reading that began after the signal counts. Both times are from this machine's clock. That also tells
// the worker from one in another container with the same host name and process id.
func SignalReload(ctx context.Context, db *pgdb.DB, pid int) (none lease.FileWorker, _ error) {
	sentAt := time.Now().Truncate(time.Microsecond) // the database's precision
	process, err := os.FindProcess(pid)
	if err == nil {
		err = process.Signal(syscall.SIGHUP)
	}
	if err != nil {
		return none, fmt.Errorf("send SIGHUP: %w; run the command as the worker's user, or with sudo", err)
	}
	for deadline := time.Now().Add(outcomeTimeout); time.Now().Before(deadline); {
		if err := backoff.Sleep(ctx, 100*time.Millisecond); err != nil {
			return none, err
		}
		workers, err := Local(ctx, db)
		if isTemporary(err) { // the worker waits for the database too
			continue
		}
		if err != nil {
			return none, fmt.Errorf("it has got the signal, but the outcome is unknown: %w", err)
		}
		workers = slices.DeleteFunc(workers, func(w lease.FileWorker) bool { return w.PID != pid }) // its id changes if it loses its lease
		if len(workers) == 0 {
			return none, errors.New("it stopped, or lost its lease, before it reported an outcome")
		}
		if i := slices.IndexFunc(workers, func(w lease.FileWorker) bool { return w.ReadAt != nil && !w.ReadAt.Before(sentAt) }); i >= 0 {
			return workers[i], nil
		}
	}
	return none, fmt.Errorf("it has reported no outcome after %s; see its log", human.Duration(outcomeTimeout))
}
