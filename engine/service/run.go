package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// releaseTimeout limits the wait for wake-ups and hooks at the end, and again the wait for the pool to close.
const releaseTimeout = 5 * time.Second

// Run starts the service, runs it, and shuts it down. Once it has started, it outlasts any outage of the database. It shuts down
// with *migrations.NewerError or *migrations.OutdatedError if the schema gets a version that the program cannot use.
//
// Each task is called on its own goroutine when the service has started: an HTTP server that inserts jobs, for example,
// or the whole work of a batch program. The service shuts down when ctx ends, [Service.Stop] is called or any task returns,
// with or without an error, in this order:
//
//  1. The tasks' context is cancelled and the scheduler stops, so that no new jobs are inserted. Jobs continue to run
//     until the tasks have returned, for at most the worker's grace period.
//  2. The worker stops as in [engine.Worker.Stop]: running handlers get the grace period, and their outcomes are written.
//  3. The reaper stops.
//  4. Wake-ups are sent, hooks are called, and a pool that the service opened is closed.
//
// Run returns after the last task and handler. It returns the errors of the start, of the tasks and of the shutdown,
// or [ErrStarted]. The end of ctx is not an error in itself. But so that an unfinished batch does not look like a
// success, it is one if it keeps tasks from beginning, or if a task returns it. A server's task should return nil.
func (s *Service) Run(ctx context.Context, tasks ...func(context.Context) error) error {
	if slices.ContainsFunc(tasks, func(task func(context.Context) error) bool { return task == nil }) {
		return errors.New("coppice: run the service: a task is nil")
	}
	if s.used.Swap(true) {
		return ErrStarted
	}
	defer close(s.stopped)
	s.err = s.run(ctx, tasks)
	return s.err
}

// run is the life of a service, from its start to the end of its shutdown.
func (s *Service) run(ctx context.Context, tasks []func(context.Context) error) (err error) {
	schedules := bridge.OfScheduler(s.scheduler)
	schedules.Begin()
	caller := ctx
	ctx, shutDown := context.WithCancel(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		select {
		case <-s.stopRequested:
			shutDown()
		case <-s.worker.Done(): // the program may stop the worker itself
			shutDown()
		case <-ctx.Done():
		}
	}()
	producers := &group{caller: caller, ended: make(chan error, len(tasks)+1)}
	defer func() {
		shutDown()
		<-watched
		err = errors.Join(err, s.shutdown(context.WithoutCancel(ctx), producers))
	}()

	if err := s.start(ctx); err != nil {
		switch {
		case ctx.Err() == nil && !isClosed(s.worker.Done()):
			return err
		case len(tasks) > 0:
			return fmt.Errorf("coppice: the service was stopped before its tasks began: %w", cmp.Or(ctx.Err(), context.Canceled))
		}
		return nil
	}
	if s.reaper != nil {
		if err := s.reaper.Start(); err != nil {
			return err
		}
	}
	_ = schedules.RunOnStart(ctx) // the running scheduler tries again, and logs the failure
	close(s.started)
	producers.start(ctx, shutDown, s.scheduler.Run)
	for _, task := range tasks {
		producers.start(context.WithValue(ctx, taskKey{s}, true), shutDown, task)
	}
	<-ctx.Done()
	return nil
}

// shutdown stops the parts in the order that Run describes. The producers' context has ended, and ctx never does.
func (s *Service) shutdown(ctx context.Context, producers *group) error {
	grace := time.NewTimer(max(s.grace, 0))
	defer grace.Stop()
	if !producers.wait(grace.C) && s.grace > 0 {
		s.logger.Warn("coppice: tasks of the service are still running after the grace period; stopping the worker",
			"tasks", producers.running)
	}
	err := s.worker.Stop(ctx)
	err = errors.Join(err, s.stopReaper(ctx))
	producers.wait(nil) // they may still use the pool
	if err := s.release(); err != nil {
		s.logger.Warn("coppice: the service stops before every wake-up was sent and every hook called; no job is lost", "error", err)
	}
	return errors.Join(append(producers.errs, err)...)
}

// release flushes the client and closes the service's own pool.
func (s *Service) release() error {
	defer s.closePool()
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	return s.client.Close(ctx)
}

// closePool closes the service's own pool. A connection that the program has not released, or that is cut off, would
// block that, so it continues in the background if it takes too long.
func (s *Service) closePool() {
	if !s.ownsPool {
		return
	}
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		s.pool.Close()
		cluster.Close(pgdb.Of(s.client.Store()))
	}()
	select {
	case <-closed:
	case <-time.After(releaseTimeout):
		s.logger.Warn("coppice: the service stops while connections of its pool are still open", "connections", s.pool.Stat().TotalConns())
	}
}

// group runs the functions that may insert jobs. Only one goroutine uses it.
type group struct {
	caller  context.Context //nolint:containedctx // of Run, which the group does not outlive
	ended   chan error      // has room for all
	running int
	errs    []error
}

// start calls f on a new goroutine, and shutDown when it ends.
func (g *group) start(ctx context.Context, shutDown func(), f func(context.Context) error) {
	g.running++
	go func() {
		err := errors.New("coppice: a task of the service ended its goroutine (runtime.Goexit)")
		defer func() {
			g.ended <- err
			shutDown()
		}()
		if err = f(ctx); ctx.Err() != nil && g.caller.Err() == nil && errors.Is(err, context.Canceled) {
			err = nil // another task began the shutdown, and its result is the one that counts
		}
	}()
}

// wait reports whether all functions ended before the timeout, which may be nil.
func (g *group) wait(timeout <-chan time.Time) bool {
	for ; g.running > 0; g.running-- {
		select {
		case err := <-g.ended:
			g.errs = append(g.errs, err)
		case <-timeout:
			return false
		}
	}
	return true
}
