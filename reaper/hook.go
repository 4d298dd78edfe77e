package reaper

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/coppicehq/coppice/internal/util/faultlog"
)

// hookTimeout is how long a pass waits for OnPass, so that a hung call does not stop the schedule forever.
const hookTimeout = 10 * time.Second

var errHookTimeout = errors.New("timed out")

// hook calls [Config.OnPass], one call at a time, and survives calls that hang or panic.
type hook struct {
	onPass   func(Pass) // nil: none
	logger   *slog.Logger
	timeout  time.Duration // hookTimeout, except in tests
	failures *faultlog.Log
	running  chan struct{} // semaphore held during a call
	hung     atomic.Bool   // the last call timed out
}

func newHook(onPass func(Pass), logger *slog.Logger) *hook {
	return &hook{
		onPass: onPass, logger: logger, timeout: hookTimeout, running: make(chan struct{}, 1),
		failures: faultlog.New(logger, slog.LevelWarn,
			"coppice: reaper OnPass is blocked; passes continue without it", "coppice: reaper OnPass returns again"),
	}
}

// call reports p, unless an earlier call is taking too long. It stops waiting when ctx ends.
func (h *hook) call(ctx context.Context, p Pass) {
	if h.onPass == nil {
		return
	}
	timer := time.NewTimer(h.timeout)
	defer timer.Stop()
	timedOut := func() {
		h.hung.Store(true)
		h.failures.Failed(errHookTimeout, "pass", p.Name)
	}
	select {
	case h.running <- struct{}{}:
	default:
		if h.hung.Load() {
			timedOut()
			return
		}
		select {
		case h.running <- struct{}{}:
			timer.Reset(h.timeout)
		case <-ctx.Done():
			return
		case <-timer.C:
			timedOut()
			return
		}
	}
	done := make(chan struct{})
	go func() {
		defer func() {
			<-h.running
			close(done)
		}()
		cron.Recover(panicLogger{h.logger})(cron.FuncJob(func() { h.onPass(p) })).Run()
	}()
	select {
	case <-done:
		h.hung.Store(false)
		h.failures.Recovered()
	case <-ctx.Done():
	case <-timer.C:
		timedOut()
	}
}

// panicLogger logs the panics that cron recovers, such as those of OnPass.
type panicLogger struct{ logger *slog.Logger }

// Info does nothing, because cron does not report panics through it.
func (panicLogger) Info(string, ...any) {}

func (p panicLogger) Error(err error, _ string, attrs ...any) {
	p.logger.Error("coppice: reaper pass panicked; the next will still run", append([]any{"error", err}, attrs...)...)
}
