package pglocal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/coppicehq/coppice/internal/util/backoff"
)

// Log messages of startup failures that are worth retrying.
const (
	portTaken  = "Address already in use"           // another program took the port first
	childAlive = "pre-existing shared memory block" // a child of a killed server is still running
)

// launch starts a server, creating the data folder first if necessary.
func (f folder) launch(ctx context.Context, o Options, b binaries, acc *account) (*postmaster, error) {
	if err := f.ensureData(ctx, o, b, acc); err != nil {
		return nil, err
	}
	if err := f.makeRun(acc); err != nil {
		return nil, err
	}
	for {
		p, err := f.launchOnce(ctx, o, b, acc)
		var failed *ServerError
		if !errors.As(err, &failed) || !errors.Is(err, errExited) {
			return p, err
		}
		switch {
		case strings.Contains(failed.head, childAlive), !f.usesSocket() && strings.Contains(failed.head, portTaken):
			if backoff.Sleep(ctx, 10*pollInterval) != nil {
				return nil, err
			}
		case f.running() != nil: // started by a program that was then killed
			return f.await(ctx, func() bool { return f.running() != nil })
		default:
			return nil, err
		}
	}
}

// makeRun makes the folder of the socket, for the account that runs the server.
func (f folder) makeRun(acc *account) error {
	err := os.Mkdir(f.run(), 0o700)
	if err == nil || os.IsExist(err) {
		err = acc.chown(f.run())
	}
	if err != nil {
		return fmt.Errorf("pglocal: create the socket folder: %w", err)
	}
	return nil
}

func (f folder) launchOnce(ctx context.Context, o Options, b binaries, acc *account) (*postmaster, error) {
	addr, err := f.newAddress()
	if err != nil {
		return nil, err
	}
	if err := writeSettings(f, addr, o.Unsafe); err != nil {
		return nil, err
	}
	if err := f.clearStale(acc); err != nil {
		return nil, err
	}
	log, offset, err := f.openLog()
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }() // the server has it open
	cmd := launchCommand(b, f)
	cmd.Dir = f.data()
	cmd.Stdout, cmd.Stderr = log, log
	runAs(cmd, acc)
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("pglocal: start %s: %w", cmd.Path, err)
	}
	p, err := f.await(ctx, watch(cmd, o))
	if err == nil {
		return p, nil
	}
	if !errors.Is(err, errExited) {
		f.abandon(b)
	}
	return nil, &ServerError{Err: err, Log: f.logTail(offset), LogPath: f.log(), head: f.logPart(offset, headLength)}
}

// abandon stops a server whose start timed out or was cancelled. Its own error is dropped in favor of that cause.
func (f folder) abandon(b binaries) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if p := f.running(); p != nil {
		_ = shutDown(ctx, f, p, b)
	}
}

// watch returns a function that reports whether a launch may still lead to a running server.
func watch(cmd *exec.Cmd, o Options) (alive func() bool) {
	if o.NoGoroutine && launchIsServer {
		pid := cmd.Process.Pid
		_ = cmd.Process.Release() // it frees only the handle
		return func() bool { return !collect(pid) }
	}
	exited := make(chan struct{})
	go reap(cmd, exited)
	return func() bool {
		select {
		case <-exited:
			return false
		default:
			return true
		}
	}
}

// reap waits for the launched process, which would otherwise remain as a zombie that looks alive. It closes exited if
// the exit means that no server is running.
func reap(cmd *exec.Cmd, exited chan<- struct{}) {
	if err := cmd.Wait(); err != nil || launchIsServer {
		close(exited)
	}
}
