package engine

import (
	"context"
	"sync"
)

// lifecycle serializes a worker's start and stop, and tracks its background goroutines.
type lifecycle struct {
	startup      context.Context //nolint:containedctx // ends with the first Stop, which interrupts a Start in progress
	abortStartup context.CancelFunc

	background     context.Context //nolint:containedctx // of the settler and the tasks; no call bounds a worker's life
	stopBackground context.CancelFunc
	tasks          sync.WaitGroup
	settling       sync.WaitGroup
	unwritten      int   // outcomes that the settler gave up on; read after settling is done
	writeErr       error // the settler's latest error; likewise

	done chan struct{} // closed when the worker has completely stopped
	err  error         // nil, or ErrUnrecorded; written before done is closed

	mu      sync.Mutex // protects following fields
	started bool
	stopped bool
}

func newLifecycle() *lifecycle {
	l := &lifecycle{done: make(chan struct{})}
	l.startup, l.abortStartup = context.WithCancel(context.Background())
	l.background, l.stopBackground = context.WithCancel(context.Background())
	return l
}

// start calls f, unless the worker has already been started or stopped. stop ends the context of f.
func (l *lifecycle) start(ctx context.Context, f func(context.Context) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.started || l.stopped {
		return ErrStarted
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.startup, cancel)()
	err := f(ctx)
	l.started = err == nil
	return err
}

// spawn runs a task until stopBackground is called.
func (l *lifecycle) spawn(task func(context.Context)) { l.tasks.Go(func() { task(l.background) }) }

// stop prevents any further start, and reports whether the worker was started and so needs a shutdown.
func (l *lifecycle) stop() (started bool) {
	l.abortStartup() // start holds mu while it waits for the database
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.started && !l.stopped {
		l.finish(nil)
	}
	l.stopped = true
	return l.started
}

// finish records the result of the shutdown.
func (l *lifecycle) finish(err error) {
	l.err = err
	close(l.done)
}
