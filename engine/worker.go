package engine

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/engine/internal/bridge"
	"github.com/coppicehq/coppice/engine/internal/ctxerr"
	"github.com/coppicehq/coppice/engine/internal/logwriter"
	"github.com/coppicehq/coppice/engine/internal/nodes"
	"github.com/coppicehq/coppice/engine/internal/settler"
	"github.com/coppicehq/coppice/internal/reload"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

// Errors from starting and stopping a worker.
var (
	// ErrStarted is returned by Start if the worker has already been started or stopped.
	ErrStarted = errors.New("coppice: the worker was already started; create a new one")
	// ErrHandlersRunning is returned by Stop if its context ends before the handlers do. They keep running, and the
	// worker's lease is renewed until they end.
	ErrHandlersRunning = errors.New("coppice: handlers are still running")
	// ErrUnrecorded is returned by Stop if some outcomes were not written, because the database was unavailable for a
	// whole lease or rejected them, or the pool was already closed. The worker has stopped. Those jobs run again when a
	// reaper rescues them, which consumes an attempt.
	ErrUnrecorded = errors.New("coppice: outcomes could not be recorded; those jobs run again when the worker's lease expires")
)

// Worker claims jobs from its queues, runs their handlers and settles them. Create one with [NewWorker]. It runs
// between Start and Stop and cannot be restarted. If its client is on the coordinator of a Citus cluster, it serves the nodes
// with one set of slots; see [WorkerConfig.Nodes].
type Worker struct {
	driverHandle
	reloadHandle
	env        *workerEnv
	lifecycle  *lifecycle
	fetchers   *fetcherSet
	runner     *runner
	settler    *settler.Settler
	cascader   *cascader
	lease      *leaseKeeper
	reconciler *reconciler
	listener   *listener
	unpublish  func()                // set by Start
	onNodes    atomic.Bool           // it has started on a coordinator, so env.nodes do its work
	quitErr    atomic.Pointer[error] // why it has stopped itself; nil: it has not
}

// NewWorker creates a worker with the handlers currently in reg. It performs no I/O. The error lists every problem in
// the configuration, including an empty registry.
func NewWorker(client *Client, reg *Registry, config WorkerConfig) (*Worker, error) {
	if client == nil || reg == nil {
		return nil, errors.New("coppice: a worker needs a client and a registry")
	}
	assigned, err := checkAssignment(client, reg, &config)
	if err != nil {
		return nil, err
	}
	handle, err := chain(runHandler, config.Middleware)
	if err != nil {
		return nil, err
	}
	return newWorker(client, assigned, handle, config), nil
}

func newWorker(client *Client, assigned *assignment, handle Next, config WorkerConfig) *Worker {
	env := newWorkerEnv(client, assigned, config)
	env.store = bridge.NewDatabase(client.db)
	env.commits = newCommitChecker(client.db)
	env.stats = newStatsWriter(client.db, config.Logger)
	env.jobLogs = logwriter.New(config.Logger, func(ctx context.Context, logs []joblog.Entry) error { return env.store.SaveLogs(ctx, logs) })
	w := &Worker{env: env, lifecycle: newLifecycle(), cascader: newCascader(env)}
	w.settler = settler.New(settler.Config{
		Sender: env.client.notifier.Sender(),
		DB:     client.db, Logger: config.Logger, WorkerID: env.ID,
		Timeout: config.callTimeout, RetryDelay: retryDelay, Linger: config.Linger,
		OnWritten: w.settled, OnDequeue: func() { w.fetchers.outcomesDequeued() },
	})
	circuits := newCircuitSet(assigned.handlers, config.Logger, env.renewSoon)
	w.runner = newRunner(env, handle, circuits, w.settler)
	w.fetchers = newFetcherSet(env, w.settler, w.runner.run)
	w.runner.batches = newBatchRunners(assigned.handlers, w.fetchers)
	w.settler.Receiver = w.fetchers
	w.reconciler = &reconciler{workerEnv: env, fetchers: w.fetchers}
	w.listener = &listener{workerEnv: env, fetchers: w.fetchers}
	w.lease = &leaseKeeper{
		registration: registration{workerEnv: env, fetchers: w.fetchers, cascader: w.cascader},
		circuits:     circuits, reconciler: w.reconciler, monitor: &monitor{workerEnv: env},
		abandonWrites: w.runner.fanOuts.abandon, quit: w.quit, renewed: newTrigger(),
	}
	w.driverHandle = bridge.NewHandle(driver{w})
	w.reloadHandle = reload.NewHandle(w.prepareReload)
	return w
}

// ID identifies this run of the worker. It is 0 before Start. In a cluster it has an id on each node, and this is the lowest.
func (w *Worker) ID() tree.WorkerID {
	for _, m := range w.env.nodes.list() {
		if id := m.ID(); id != 0 {
			return id
		}
	}
	return w.env.ID()
}

// Done returns a channel that is closed when the worker has completely stopped.
func (w *Worker) Done() <-chan struct{} { return w.lifecycle.done }

// Start checks the schema version, registers the worker and begins to claim jobs. ctx applies only to the startup:
// handlers inherit its values only with [InheritValues], and never its cancellation. Start may be
// called again after any error other than [ErrStarted]. In a cluster it needs the coordinator and one node, and the others join
// when they are up.
func (w *Worker) Start(ctx context.Context) error {
	return w.lifecycle.start(ctx, func(ctx context.Context) error {
		if w.env.siblings == nil { // a node's worker has those of the coordinator's
			w.runner.startValues = context.WithoutCancel(ctx).Value
		}
		err := w.lease.acquire(ctx)
		if nodes.IsCoordinator(err) {
			if err = w.startOnNodes(ctx); err == nil {
				return nil
			}
		}
		if err != nil {
			return fmt.Errorf("coppice: start the worker: %w", err)
		}
		life := w.lifecycle
		w.fetchers.start()
		w.publish()
		life.settling.Go(func() { life.unwritten, life.writeErr = w.settler.Run(life.background) })
		life.spawn(w.lease.run)
		life.spawn(w.lease.inspect)
		life.spawn(w.cascader.run)
		life.spawn(w.env.stats.run)
		life.spawn(w.env.jobLogs.Run)
		if !w.env.config.PollOnly {
			life.spawn(w.listener.run)
		}
		return nil
	})
}

// Run starts the worker, runs it until ctx ends or [Worker.Stop] is called, and stops it. It returns after the last
// handler has returned. To cut the grace period short, for example on a second signal, call Stop with a cancelled
// context.
//
// A worker checks the schema's version with its heartbeats. If it can no longer use the schema, it cancels its handlers and stops itself.
// Run and Stop then return *migrations.NewerError or *migrations.OutdatedError.
//
// Other errors: [ErrUnrecorded], and those of [Worker.Start]. If ctx or Stop interrupts or prevents the start, Run returns
// nil.
func (w *Worker) Run(ctx context.Context) error {
	if err := w.Start(ctx); err != nil {
		if ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx))) {
			return nil
		}
		if w.lifecycle.startup.Err() != nil && (errors.Is(err, context.Canceled) || w.ID() == 0) {
			// If Run has its own goroutine, Stop may even be called before the start.
			return nil
		}
		return err
	}
	select {
	case <-ctx.Done():
	case <-w.Done():
	}
	return w.Stop(context.WithoutCancel(ctx))
}

// cancelWait is how long Stop waits for cancelled handlers to return after its own context has ended.
const cancelWait = 250 * time.Millisecond

// Stop shuts the worker down. It stops claiming, releases unstarted jobs, and gives handlers the grace period to
// finish. It then cancels their contexts with [ErrShutdown] and releases their jobs too. Releasing a job does not
// consume an attempt.
//
// Once everything has ended, Stop returns nil, or [ErrUnrecorded] if some outcomes could not be written. If ctx ends
// first, it returns [ErrHandlersRunning] with the jobs' ids, or the context's error. The shutdown then continues in the
// background, with the lease still renewed, until [Worker.Done] is closed. Stop may be called again.
func (w *Worker) Stop(ctx context.Context) error {
	if !w.lifecycle.stop() {
		return nil
	}
	if !w.env.stopping.Swap(true) {
		go func() { // it outlives the call
			err := w.shutdown()
			if reason := w.quitErr.Load(); reason != nil {
				err = errors.Join(*reason, err)
			}
			w.lifecycle.finish(err)
		}()
	}
	select {
	case <-w.Done():
		return w.lifecycle.err
	case <-ctx.Done():
	}
	w.runner.cancelHandlers() // ctx has ended, so skip the rest of the grace period
	select {
	case <-w.Done():
		return w.lifecycle.err
	case <-time.After(cancelWait):
	}
	ids := w.env.held.Running()
	for _, m := range w.env.nodes.list() {
		ids = append(ids, m.env.held.Running()...)
	}
	if len(ids) > 0 {
		return fmt.Errorf("%w: %d jobs, among them %v: %w", ErrHandlersRunning, len(ids), ids[:min(len(ids), 10)], ctxerr.Of(ctx))
	}
	return fmt.Errorf("coppice: the worker is still writing outcomes: %w", ctxerr.Of(ctx))
}

// quit stops the worker in the background, without a grace period. Run and Stop then return the reason.
func (w *Worker) quit(reason error) {
	if w.quitErr.CompareAndSwap(nil, new(fmt.Errorf("coppice: the worker has stopped: %w", reason))) {
		w.env.config.Logger.Error("coppice: the worker stops, because it can no longer use the schema", "error", reason)
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		go func() { _ = w.Stop(ended) }() // the program's own call gets the result
	}
}

// announceStopAfter is when a worker that still waits for handlers sends an extra heartbeat, so that it no longer counts as serving its
// queues. One that stops sooner deletes its row instead.
const announceStopAfter = 50 * time.Millisecond

// shutdown stops the parts in an order that loses nothing (docs/internals/leases.md, Shutdown).
func (w *Worker) shutdown() error {
	env, life := w.env, w.lifecycle
	defer w.unpublish()
	if w.onNodes.Load() {
		life.stopBackground()
		life.tasks.Wait()
		return env.nodes.stopErr
	}
	w.fetchers.stop()
	// Start the grace period now: a claim may be waiting for a connection that handlers hold until they are cancelled.
	grace := time.AfterFunc(max(env.assigned.Load().grace, 0), w.runner.cancelHandlers)
	announce := time.AfterFunc(announceStopAfter, env.renewSoon)
	w.fetchers.wait()
	announce.Stop()
	grace.Stop()
	w.runner.fanOuts.wait() // they may still add outcomes
	env.logs.flush()

	w.settler.Close()
	// After a lease the database is unavailable, and other workers may rerun the jobs with unwritten outcomes.
	deadline := time.AfterFunc(env.config.Lease, life.stopBackground)
	life.settling.Wait()
	deadline.Stop()
	life.stopBackground()
	err := env.logs.unrecorded(life.unwritten, int(w.runner.fanOuts.abandoned.Load()), life.writeErr)
	life.tasks.Wait()

	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	if err := w.reconciler.reconcile(ctx); err != nil {
		env.config.Logger.Debug("coppice: could not compare claims with the database", "error", err)
	}
	w.lease.unregister(ctx, w.ID())
	if err := env.client.flushWakeups(ctx); err != nil { // or an exit would lose the wake-ups for released jobs
		env.config.Logger.Debug("coppice: wake-ups not sent; polling will find the jobs", "error", err)
	}
	if ctx.Err() == nil { // otherwise the database does not respond
		env.stats.flush(life.background)
	}
	if err := env.jobLogs.Flush(ctx); err != nil {
		env.config.Logger.Warn("coppice: the worker stops before all job logs are saved", "error", err)
	}
	if err := env.client.hooks.flush(context.Background()); err != nil {
		env.config.Logger.Warn("coppice: the worker stops before hooks have been given every event", "error", err)
	}
	return err
}

// settled passes the result of a committed settle to the parts that it concerns.
func (w *Worker) settled(batch []settle.Outcome, result *settle.Result) {
	w.env.held.Drop(batch)
	w.fetchers.settled(batch, result)
	w.cascader.add(result.Closing)
	if len(result.Ended) > 0 {
		w.settler.PauseLinger()
	}
	w.env.client.notify(result.Woken, result.Ended)
	w.env.stats.Settled(batch, result.Lost)
	w.env.reports.settled(batch, result)
	w.env.logs.completed(batch, result)
}
