package schedule

import (
	"context"
	"errors"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// startReleaser releases steps with needs beside the loop, so that a long pass over the ticks does not delay them. It does nothing
// until a listener of the process or the loop's poll wakes it.
func (l *loop) startReleaser(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	l.needsDue = make(chan struct{}, 1)
	var running sync.WaitGroup
	running.Go(func() {
		defer notify.OnNeeds(l.db, l.wakeReleaser)()
		for {
			select {
			case <-ctx.Done():
				return
			case <-l.needsDue:
				l.release(ctx)
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func (l *loop) wakeReleaser() {
	select {
	case l.needsDue <- struct{}{}:
	default:
	}
}

func (l *loop) release(ctx context.Context) {
	switch err := l.runner.TryReleaseNeeds(ctx); {
	case err == nil || ctx.Err() != nil:
	case errors.Is(err, needs.ErrBusy): // the other process may have looked too early, and may have no listener
		_ = backoff.Sleep(ctx, lockedGap/2)
		l.wakeReleaser()
	default:
		l.failures.Failed(err)
		_ = backoff.Sleep(ctx, lockedGap)
	}
}
