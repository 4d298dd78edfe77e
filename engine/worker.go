package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/internal/faultlog"
	"github.com/coppicehq/coppice/store"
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
	// whole lease or refused them, or the pool was already closed. The worker has stopped. Those jobs run again when a
	// reaper rescues them, which consumes an attempt.
	ErrUnrecorded = errors.New("coppice: outcomes could not be recorded; those jobs run again when the worker's lease expires")
)

// Worker claims jobs from its queues, runs their handlers and settles them. Create one with [NewWorker]. It runs
// between Start and Stop and cannot be restarted.
type Worker struct {
	client   *Client
	config   WorkerConfig
	work     map[string]*handler
	finalize map[string]*handler
	handle   Next // the job's handler, wrapped in all middleware

	workKinds, finalizeKinds []string
	lanes                    map[string]*lane
	shedAfter                time.Duration // stuckAfter, except in tests
	held                     *claims
	sweeper                  *sweeper
	settler                  *settler
	linger                   linger
	beginner                 *beginner
	results                  *sharing[store.ResultsQuery, store.ResultsPage]
	born                     time.Time // for the monotonic clock
	id                       atomic.Int64
	releasing                atomic.Bool // the worker is stopping; unstarted jobs are released
	circuits                 map[*handler]*circuits
	telling                  atomic.Bool  // a heartbeat to publish circuit changes is scheduled
	fanOutsLeft              atomic.Int64 // fan-outs that were given up
	warned                   sync.Map     // warnings already logged; keys are of type warning

	// turns is a semaphore that limits concurrent claims to the size of the pool. Otherwise 1,000 lanes queued for
	// connections would delay outcomes, handlers and Stop, which does not interrupt claims.
	turns chan struct{}
	// scouting is held by the one scout that may have a connection.
	scouting sync.Mutex

	idBorn int64 // creation time of the worker's row; owned by keepLease once it runs
	// renewed is when the current lease was requested, since the worker's start. Owned by keepLease once it runs.
	renewed       time.Duration
	leaseTill     atomic.Int64  // ns since the worker's start; 0: it has not started
	listening     atomic.Bool   // wake-ups are being received
	reading       chan struct{} // cap 1: holds a value while refreshQueues reads
	lapsed        chan struct{} // cap 1: requests an early heartbeat
	beaten        chan struct{} // cap 1: a heartbeat has succeeded; beat sends, inspect receives
	comparisons   comparisons
	unhandledAt   time.Duration    // since the worker's start: earliest check for jobs without a handler; owned by inspect
	unhandled     map[warning]bool // handlers missing at the last check, true if logged; owned by inspect
	claimFailures *faultlog.Log
	leaseFailures *faultlog.Log
	refusedClaims *faultlog.Log // the database refuses to claim or start some jobs

	fanOutFailures *faultlog.Log
	stepFailures   *faultlog.Log
	deadJobs       *faultlog.Log
	failedAttempts *faultlog.Log
	panics         *faultlog.Log
	noReaper       *faultlog.Log
	unrescued      int // consecutive heartbeats that saw dead workers; owned by keepLease

	starts   context.Context //nolint:containedctx // ends with the first Stop, and a start that is on its way with it
	endStart context.CancelFunc

	handlers       context.Context //nolint:containedctx // of every handler; a worker's life has the bounds of no call
	cancelHandlers context.CancelCauseFunc
	fanOuts        context.Context //nolint:containedctx // of every write of one; ends where a worker that stops has had no answer for a lease
	endFanOuts     context.CancelFunc
	stopClaims     context.CancelFunc
	stopUpkeep     context.CancelFunc
	slots          sync.WaitGroup // slot goroutines
	claims         sync.WaitGroup // claiming goroutines
	upkeep         sync.WaitGroup // lease, inspections, sweeper, listener

	mu      sync.Mutex // protects following fields
	started bool
	stopped chan struct{} // closed when the worker has completely stopped
	ended   error         // nil, or ErrUnrecorded; written before stopped is closed
}

// NewWorker creates a worker with the handlers currently in reg. It performs no I/O. The error lists every problem in
// the configuration, including an empty registry.
func NewWorker(client *Client, reg *Registry, config WorkerConfig) (*Worker, error) {
	if client == nil || reg == nil {
		return nil, fmt.Errorf("coppice: a worker needs a client and a registry")
	}
	config, err := config.withDefaults(client)
	work, finalize := reg.snapshot()
	if len(work)+len(finalize) == 0 {
		err = errors.Join(err, errors.New("coppice: the registry has no handlers; register some with engine.Work or engine.Finalize"))
	}
	if err != nil {
		return nil, err
	}
	handle, err := chain(runHandler, config.Middleware)
	if err != nil {
		return nil, err
	}
	w := &Worker{
		client: client, config: config, work: work, finalize: finalize, handle: handle, held: newClaims(), born: time.Now(), stopped: make(chan struct{}),
	}
	w.starts, w.endStart = context.WithCancel(context.Background())
	w.lapsed, w.reading, w.beaten = make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{}, 1)
	w.turns = make(chan struct{}, client.store.Pool().Config().MaxConns)
	w.claimFailures = faultlog.New(config.Logger, slog.LevelWarn, "coppice: claim failed; trying again", "coppice: claims succeed again")
	w.refusedClaims = faultlog.New(config.Logger, slog.LevelError,
		"coppice: the database rejects claiming or starting some jobs; they are skipped and tried again later, while others run", "")
	w.leaseFailures = faultlog.New(config.Logger, slog.LevelWarn, "coppice: lease not renewed; trying again", "coppice: the lease is renewed again")
	w.fanOutFailures = faultlog.New(config.Logger, slog.LevelWarn, "coppice: fan-out not written yet; trying again", "coppice: fan-outs are written again")
	w.stepFailures = faultlog.New(config.Logger, slog.LevelWarn,
		"coppice: could not record the start of a once-only step, so it has not run; trying again", "coppice: once-only steps can be recorded again")
	w.deadJobs = faultlog.Events(config.Logger, slog.LevelWarn, "coppice: job is dead", deadLines)
	w.failedAttempts = faultlog.Events(config.Logger, slog.LevelInfo, "coppice: an attempt failed and will be tried again", 1)
	w.panics = faultlog.Events(config.Logger, slog.LevelWarn, "coppice: a handler panicked and will be tried again; coppice job show --stacks prints the stack trace", 1)
	w.noReaper = faultlog.Once(config.Logger, slog.LevelWarn,
		"coppice: no reaper is rescuing the jobs of dead workers: they stay running", "coppice: the jobs of dead workers are being rescued again")
	w.workKinds, w.finalizeKinds = sortedKeys(w.work), sortedKeys(w.finalize)
	w.shedAfter = stuckAfter
	w.lanes = make(map[string]*lane, len(config.Queues))
	for name, q := range config.Queues {
		w.lanes[name] = newLane(w, name, q.MaxRunning)
	}
	w.makeCircuits()
	w.sweeper = newSweeper(client, config.Logger)
	w.results = newResults(client.store)
	w.settler = newSettler(client.store, w.ID, config.patience, config.Logger)
	w.linger.interval, w.settler.linger = config.Linger, &w.linger
	w.beginner = &beginner{worker: w}
	w.settler.written, w.settler.failed, w.settler.shorter = w.written, client.unanswered, w.nudge
	return w, nil
}

// deadLines is how many dead jobs are logged with their errors per [faultlog.Every]. An outage may kill thousands per
// second, and all of them are in the dead-letter queue.
const deadLines = 50

func sortedKeys[V any](of map[string]V) []string { return slices.Sorted(maps.Keys(of)) }

// ID identifies this run of the worker. It is 0 before Start.
func (w *Worker) ID() tree.WorkerID { return tree.WorkerID(w.id.Load()) }

// Done returns a channel that is closed when the worker has completely stopped.
func (w *Worker) Done() <-chan struct{} { return w.stopped }

func (w *Worker) sinceStart() time.Duration { return time.Since(w.born) }

// Start checks the schema version, registers the worker and begins to claim jobs. ctx applies only to the startup:
// handlers inherit neither its cancellation nor its values. Use [Middleware] to pass values to them. Start may be
// called again after any error other than [ErrStarted].
func (w *Worker) Start(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.started {
		return ErrStarted
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.starts, cancel)()
	if err := w.begin(ctx); err != nil {
		return fmt.Errorf("coppice: start the worker: %w", err)
	}
	w.started = true
	w.leaseTill.Store(int64(w.renewed + w.config.Lease))
	var claiming, keeping context.Context
	w.handlers, w.cancelHandlers = context.WithCancelCause(context.Background())
	w.fanOuts, w.endFanOuts = context.WithCancel(context.Background())
	claiming, w.stopClaims = context.WithCancel(context.Background())
	keeping, w.stopUpkeep = context.WithCancel(context.Background())
	w.client.addWaker(w) // before the first claims, so that no insert is missed
	for _, l := range w.lanes {
		w.claims.Go(func() { l.loop(claiming) })
	}
	go w.settler.loop(keeping)
	w.upkeep.Go(func() { w.keepLease(keeping) })
	w.upkeep.Go(func() { w.inspect(keeping) })
	w.upkeep.Go(func() { w.sweeper.loop(keeping) })
	if !w.config.PollOnly {
		w.upkeep.Go(func() { w.listen(keeping) })
	}
	return nil
}

func (w *Worker) begin(ctx context.Context) error {
	if err := w.client.store.CheckSchema(ctx); err != nil {
		return err
	}
	w.prepareHistory(ctx)
	err := w.register(ctx)
	if err == nil && w.config.Sole {
		err = w.takeOver(ctx)
	}
	if err != nil {
		w.unregister(ctx)
	}
	return err
}

// unregister removes the registration of a failed start, which would otherwise count as a worker until its lease
// expires.
func (w *Worker) unregister(ctx context.Context) {
	id := tree.WorkerID(w.id.Swap(0))
	if id == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second) // ctx may have ended
	defer cancel()
	if err := w.client.store.Unregister(ctx, id); err != nil {
		w.config.Logger.Debug("coppice: could not unregister the worker; its lease will expire", "error", err)
	}
}

// takeOver rescues the jobs of other workers with this worker's name.
func (w *Worker) takeOver(ctx context.Context) error {
	got, err := w.client.store.TakeOver(ctx, w.ID())
	w.client.wakeAll(got.Woken)
	w.client.ended(got.Ended)
	w.sweeper.add(got.Closing)
	if got.Workers > 0 {
		w.config.Logger.Info("coppice: rescued the jobs of this worker's previous process", "name", w.config.Name, "retried", got.Retried, "dead", got.DeadLettered)
	}
	return err
}

// prepareHistory creates the history partitions for the coming days. A failure is only logged, because the role may not
// be allowed to create tables, and outcomes then go to the default partition.
func (w *Worker) prepareHistory(ctx context.Context) {
	if _, err := w.client.store.EnsureHistory(ctx); err != nil {
		w.config.Logger.Warn("coppice: could not create history partitions; finished jobs go to the default partition", "error", err)
	}
}

func (w *Worker) register(ctx context.Context) error {
	host, _ := os.Hostname()
	asked := w.sinceStart()
	id, born, err := w.client.store.Register(ctx, store.WorkerInfo{
		Name: w.config.Name, Host: tree.CleanText(host, tree.MaxKindBytes), PID: os.Getpid(), Queues: w.queueNames(),
		Kinds: w.workKinds, Finalizes: w.finalizeKinds, Lease: w.config.Lease,
	})
	if err != nil {
		return err
	}
	w.id.Store(int64(id))
	w.idBorn = born
	w.renewed = asked
	return w.refreshQueues(ctx)
}

func (w *Worker) queueNames() []string { return sortedKeys(w.lanes) }

// refreshQueues reads the queue settings. Calls are serialized so that an older result cannot overwrite a newer one.
func (w *Worker) refreshQueues(ctx context.Context) error {
	select {
	case w.reading <- struct{}{}:
		defer func() { <-w.reading }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	settings, err := w.client.store.Settings(ctx, w.queueNames())
	if err != nil {
		return err
	}
	for name, q := range settings {
		l := w.lanes[name]
		l.keeps.Store(q.KeepHistory > 0)
		if l.paused.Swap(q.Paused) != q.Paused {
			l.wake() // to release jobs or resume claiming
		}
	}
	return nil
}

// Run starts the worker, runs it until ctx ends or [Worker.Stop] is called, and stops it. It returns after the last
// handler has returned. To cut the grace period short, for example on a second signal, call Stop with a cancelled
// context.
//
// Errors: [ErrUnrecorded], and those of [Worker.Start]. If ctx or Stop interrupts or prevents the start, Run returns
// nil.
func (w *Worker) Run(ctx context.Context) error {
	if err := w.Start(ctx); err != nil {
		if ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx))) {
			return nil
		}
		if w.starts.Err() != nil && (errors.Is(err, context.Canceled) || w.ID() == 0) {
			// If Run has its own goroutine, Stop may even be called before the start.
			return nil
		}
		return err
	}
	select {
	case <-ctx.Done():
	case <-w.stopped:
	}
	return w.Stop(context.WithoutCancel(ctx))
}

// Stop shuts the worker down. It stops claiming, releases unstarted jobs, and gives handlers the grace period to
// finish. It then cancels their contexts with [ErrShutdown] and releases their jobs too. Releasing a job does not
// consume an attempt.
//
// Once everything has ended, Stop returns nil, or [ErrUnrecorded] if some outcomes could not be written. If ctx ends
// first, it returns [ErrHandlersRunning] with the jobs' ids, or the context's error. The shutdown then continues in the
// background, with the lease still renewed, until [Worker.Done] is closed. Stop may be called again.
func (w *Worker) Stop(ctx context.Context) error {
	w.endStart() // Start holds mu while it waits for the database
	w.mu.Lock()
	if w.stopClaims == nil { // it has not started, and never will
		if !w.started {
			w.started = true
			close(w.stopped)
		}
		w.mu.Unlock()
		return nil
	}
	if !w.releasing.Swap(true) {
		go w.end() //nolint:gosec // it outlives the call on purpose
	}
	w.mu.Unlock()
	select {
	case <-w.stopped:
		return w.ended
	case <-ctx.Done():
	}
	w.cancelHandlers(ErrShutdown) // ctx has ended, so skip the rest of the grace period
	select {
	case <-w.stopped:
		return w.ended
	case <-time.After(stopLinger): // give handlers that honor their context time to return
	}
	if ids := w.held.running(); len(ids) > 0 {
		return fmt.Errorf("%w: %d jobs, among them %v: %w", ErrHandlersRunning, len(ids), ids[:min(len(ids), 10)], whyEnded(ctx))
	}
	return fmt.Errorf("coppice: the worker is still writing outcomes: %w", whyEnded(ctx))
}

// stopLinger is how long Stop waits for cancelled handlers to return after its own context has ended.
const stopLinger = 250 * time.Millisecond

// end shuts the worker down in an order that loses nothing (docs/internals/leases.md, Shutdown).
func (w *Worker) end() {
	w.client.removeWaker(w)
	w.stopClaims()
	// Start the grace period now: a claim may be waiting for a connection that handlers hold until they are cancelled.
	grace := time.AfterFunc(max(w.config.Grace, 0), func() { w.cancelHandlers(ErrShutdown) })
	w.claims.Wait() // lanes are closed; slots release unstarted jobs
	w.slots.Wait()
	grace.Stop()
	// No handler is running. This stops the beginner, which would otherwise keep trying to record abandoned starts for
	// as long as the database is down.
	w.cancelHandlers(ErrShutdown)
	for _, events := range []*faultlog.Log{w.deadJobs, w.failedAttempts, w.panics} {
		events.Flush()
	}
	w.settler.close()
	select {
	case <-w.settler.done:
	case <-time.After(w.config.Lease):
		// The database is unavailable, and other workers may by now rerun the jobs with unwritten outcomes.
	}
	w.stopUpkeep()
	<-w.settler.done
	if n := w.settler.left + int(w.fanOutsLeft.Load()); n > 0 {
		w.ended = fmt.Errorf("%w: %d jobs", ErrUnrecorded, n)
		attrs := []any{"jobs", n}
		if why := w.settler.lastError; why != nil && w.settler.left > 0 { // abandoned fan-outs are logged separately
			w.ended = fmt.Errorf("%w: %w", w.ended, why)
			attrs = append(attrs, "error", why)
		}
		w.config.Logger.Warn("coppice: the worker stops without having written every outcome; those jobs run again when its lease expires", attrs...)
	}
	w.upkeep.Wait()
	w.endFanOuts()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := w.giveBackUnknown(ctx); err != nil {
		w.config.Logger.Debug("coppice: could not compare claims with the database", "error", err)
	}
	if err := w.client.store.Unregister(ctx, w.ID()); err != nil {
		w.config.Logger.Debug("coppice: could not unregister the worker; its lease will expire", "error", err)
	}
	if err := w.client.notes.flush(ctx); err != nil { // or an exit would lose the wake-ups for released jobs
		w.config.Logger.Debug("coppice: wake-ups not sent; polling will find the jobs", "error", err)
	}
	close(w.stopped)
}

// wake is a hint that queues may have jobs.
func (w *Worker) wake(queues []string) {
	for _, q := range queues {
		if l, ok := w.lanes[q]; ok {
			l.wake()
		}
	}
}

// written runs after a settle commits. It drops the claims and signals the jobs that became ready or will become due.
func (w *Worker) written(batch []store.Ending, got *store.Settled) {
	w.held.drop(batch)
	room := map[string]struct{}{}
	for i := range batch {
		e := &batch[i]
		l := w.lanes[e.Queue]
		if e.End == store.EndRetry || e.End == store.EndSnoozed || e.Delay > 0 {
			l.dueIn(e.Delay)
		}
		if l.makesRoom() {
			room[e.Queue] = struct{}{}
		}
	}
	if len(room) > 0 {
		w.client.Wake(sortedKeys(room)...)
	}
	for queue, places := range got.Ready {
		if l := w.lanes[queue]; l != nil {
			l.known.add(places)
		}
	}
	if len(got.Woken) > 0 {
		w.client.Wake(got.Woken...)
	}
	w.sweeper.add(got.Closing)
	if len(got.Ended) > 0 {
		w.linger.pause()
	}
	w.client.ended(got.Ended)
	w.logCompleted(batch, got)
}

// nudge wakes lanes that stopped claiming because too many outcomes were unwritten.
func (w *Worker) nudge() {
	for _, l := range w.lanes {
		l.nudge()
	}
}
