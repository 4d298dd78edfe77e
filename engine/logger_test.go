package engine_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testspeed"
	"github.com/coppicehq/coppice/tree"
)

// logHook is a log's handler that does what a test wants it to.
type logHook func()

func (h logHook) Enabled(context.Context, slog.Level) bool  { return true }
func (h logHook) Handle(context.Context, slog.Record) error { h(); return nil }
func (h logHook) WithAttrs([]slog.Attr) slog.Handler        { return h }
func (h logHook) WithGroup(string) slog.Handler             { return h }

func TestALogThatPanicsOrBlocksChangesNoOutcome(t *testing.T) {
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

// TestALogThatBlocksCostsNoLease has the worker log, on the goroutine that renews its lease, that a handler does not heed its context.
func TestALogThatBlocksCostsNoLease(t *testing.T) {
	t.Parallel()
	k := newFixture(t)
	over, goOn, blocks := make(chan struct{}), make(chan struct{}), make(chan struct{}, 1_000)
	t.Cleanup(func() { close(over) }) // once the worker has stopped
	k.onTask(func(context.Context, *engine.Job[task]) (any, error) {
		<-goOn
		return nil, nil
	})
	k.work(engine.WorkerConfig{Lease: time.Hour, RenewInterval: 100 * time.Millisecond, Logger: slog.New(logHook(func() {
		blocks <- struct{}{}
		<-over
	}))})
	defer close(goOn)
	k.insert(tree.New(task{}, tree.Timeout(time.Millisecond)))
	receive(t, blocks)
	beats := func() time.Time { return one[time.Time](k, `SELECT beat_at FROM coppice.workers`) }
	for range 3 {
		last := beats()
		k.eventually(func() bool { return beats().After(last) }, "no beat")
	}
}
