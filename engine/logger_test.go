package engine_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// logHook is a log handler that calls a test's function.
type logHook func()

func (h logHook) Enabled(context.Context, slog.Level) bool  { return true }
func (h logHook) Handle(context.Context, slog.Record) error { h(); return nil }
func (h logHook) WithAttrs([]slog.Attr) slog.Handler        { return h }
func (h logHook) WithGroup(string) slog.Handler             { return h }

func TestLogThatPanicsOrBlocksChangesNoOutcome(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	over := make(chan struct{})
	t.Cleanup(func() { close(over) }) // once the workers have stopped
	for name, hook := range map[string]logHook{
		"panics": func() { panic("the disk for the log is full") },
		"blocks": func() { <-over },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newFixture(t)
			k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
				return nil, engine.Fatal(errors.New("no such account"))
			})
			k.work(engine.WorkerConfig{Logger: slog.New(hook)})
			k.await(k.insert(tree.New(task{})).ID, tree.Dead)
		})
	}
}

// TestBlockedLogDoesNotDelayHeartbeats has the goroutine that renews the lease log that a handler ignores cancellation.
func TestBlockedLogDoesNotDelayHeartbeats(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	over, resume, blocks := make(chan struct{}), make(chan struct{}), make(chan struct{}, 1_000)
	t.Cleanup(func() { close(over) }) // once the worker has stopped
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		<-resume
		return nil, nil
	})
	k.work(engine.WorkerConfig{Lease: time.Hour, RenewInterval: 100 * time.Millisecond, Logger: slog.New(logHook(func() {
		blocks <- struct{}{}
		<-over
	}))})
	defer close(resume)
	k.insert(tree.New(task{}, tree.Timeout(time.Millisecond)))
	receive(t, blocks)
	beats := func() time.Time { return one[time.Time](k, `SELECT beat_at FROM coppice.workers`) }
	for range 3 {
		last := beats()
		k.eventually(func() bool { return beats().After(last) }, "no heartbeat")
	}
}
