package pglocal

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/coppicehq/coppice/internal/util/backoff"
)

// ensureRunning returns the cluster's server once it accepts connections, starting it if necessary. The caller holds
// the cluster's lock.
func (f folder) ensureRunning(ctx context.Context, o Options, b binaries) (*postmaster, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, o.startTimeout(),
		fmt.Errorf("not accepting connections after %v", o.startTimeout()))
	defer cancel()
	alive := func() bool { return f.running() != nil || f.responds(ctx) }
	for alive() {
		p, err := f.await(ctx, alive)
		switch {
		case err == nil:
			return p, nil
		case !errors.Is(err, errExited):
			return nil, &ServerError{Err: err, Log: f.logTail(0), LogPath: f.log()}
		}
	}
	acc, err := serverAccount(ctx, f, b)
	if err != nil {
		return nil, err
	}
	if o.Unsafe {
		// The server that was kept for debugging is gone, so the new one need not stay up.
		_ = os.Remove(f.keep())
	}
	p, err := f.launch(ctx, o, b, acc)
	var failed *ServerError
	if o.Unsafe && errors.As(err, &failed) && ctx.Err() == nil {
		// Without fsync a crash of the machine can leave data that no server can read.
		if err := os.RemoveAll(f.data()); err != nil {
			return nil, errors.Join(failed, err)
		}
		return f.launch(ctx, o, b, acc)
	}
	return p, err
}

// responds reports whether the server accepts connections. Its process may be invisible, in another container that
// shares the folder.
func (f folder) responds(ctx context.Context) bool {
	p := f.postmaster()
	if p == nil {
		return false
	}
	_, err := f.ping(ctx, p.addr)
	return err == nil
}

// errExited reports that the server's process ended.
var errExited = errors.New("the server process exited")

// await returns the server once it accepts connections. It fails with errExited when alive returns false, with the
// cause when ctx ends, and with any error from ping that is not transient.
func (f folder) await(ctx context.Context, alive func() bool) (*postmaster, error) {
	var last error
	for {
		// Ping before calling alive: the server may exit during a failed ping.
		p := f.postmaster()
		if p != nil {
			if p.version, last = f.ping(ctx, p.addr); last == nil {
				return p, nil
			}
			if !isTransient(last) && ctx.Err() == nil {
				return nil, last
			}
		}
		if !alive() {
			return nil, errExited
		}
		if backoff.Sleep(ctx, pollInterval) != nil {
			return nil, errors.Join(context.Cause(ctx), last)
		}
	}
}
