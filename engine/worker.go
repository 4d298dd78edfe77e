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

// Errors of a worker's life.
var (
	// ErrStarted refuses a second start: a worker lives once.
	ErrStarted = errors.New("coppice: the worker was started before; make a new one")
	// ErrHandlersRunning is what Stop returns when its context ended before the handlers did. They run on,
	// and the worker's lease is renewed until they end.
	ErrHandlersRunning = errors.New("coppice: handlers are still running")
	// ErrUnrecorded is what Stop returns when the database did not take outcomes for as long as the worker's
	// lease, or refuses them, or the pool was closed before. It has stopped; those jobs run again, at the cost of an attempt, when a reaper takes them back.
	ErrUnrecorded = errors.New("coppice: outcomes could not be recorded; those jobs run again when the worker's lease is over")
)

// Worker claims jobs of its queues, runs their handlers and settles them. It comes from [NewWorker] and lives once: Start, then Stop.
type Worker struct {
	client   *Client
	config   WorkerConfig
	work     map[string]*handler
	finalize map[string]*handler
	handle   Next // a job's handler, under all middleware

	workKinds, finalizeKinds []string
	lanes                    map[string]*lane
	shedAfter                time.Duration // stuckAfter, but for tests
	held                     *claims
	sweeper                  *sweeper
	settler                  *settler
	beginner                 *beginner
	results                  *sharing[store.ResultsQuery, store.ResultsPage]
	born                     time.Time // for the monotonic clock
	id                       atomic.Int64
	releasing                atomic.Bool // what has not started goes back
	circuits                 map[*handler]*circuits
	telling                  atomic.Bool  // a beat is on its way that tells of circuits
	fanOutsLeft              atomic.Int64 // fan-outs that were given up
	warned                   sync.Map     // what the log has said once, as warning

	// turns has a value for each lane that claims, as many as the pool has connections: a thousand lanes in its line would keep outcomes and handlers
	// waiting behind them, and Stop, which cuts no claim short.
	turns chan struct{}
	// scouting is held by the one scout that may have a connection.
	scouting sync.Mutex

	idBorn        int64            // when the row was made that id names; keepLease's alone once that runs
	renewed       time.Duration    // since the worker's start: when it asked for the lease that it has; keepLease's alone once that runs
	leaseTill     atomic.Int64     // ns since the worker's start; 0: it has not started
	listening     atomic.Bool      // wake-ups are heard
	reading       chan struct{}    // cap 1: holds a value while refreshQueues reads
	lapsed        chan struct{}    // cap 1: a claim found that the lease is over
	compareAt     time.Duration    // since the worker's start: not before, beats look for unknown claims; keepLease's alone
	unhandledAt   time.Duration    // likewise, for jobs that nobody has the handler for
	unhandled     map[warning]bool // those of the last look, and whether the log has said so; keepLease's alone
	claimFailures *faultlog.Log
	leaseFailures *faultlog.Log
	refusedClaims *faultlog.Log // the database lets some jobs not be claimed

	fanOutFailures *faultlog.Log
	stepFailures   *faultlog.Log
	deadJobs       *faultlog.Log
	failedAttempts *faultlog.Log
	panics         *faultlog.Log
	noReaper       *faultlog.Log
	unrescued      int // beats in a row that saw dead workers; keepLease's alone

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
	upkeep         sync.WaitGroup // lease, listener

	mu      sync.Mutex // protects following fields
	started bool
	stopped chan struct{} // closed when nothing of the worker runs any more
	ended   error         // nil, or ErrUnrecorded; written before stopped is closed
}

// NewWorker makes a worker of what is registered now. It does no I/O. Errors: everything that is wrong with
// the configuration, and that there is no handler at all, at once.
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
	w.lapsed, w.reading = make(chan struct{}, 1), make(chan struct{}, 1)
	w.turns = make(chan struct{}, client.store.Pool().Config().MaxConns)
	w.claimFailures = faultlog.New(config.Logger, slog.LevelWarn, "coppice: claim failed; trying again", "coppice: claims succeed again")
	w.refusedClaims = faultlog.New(config.Logger, slog.LevelError,
		"coppice: the database does not let some jobs be claimed, or begin; they are left out and tried again, others run", "")
	w.leaseFailures = faultlog.New(config.Logger, slog.LevelWarn, "coppice: lease not renewed; trying again", "coppice: the lease is renewed again")
	w.fanOutFailures = faultlog.New(config.Logger, slog.LevelWarn, "coppice: fan-out not written yet; trying again", "coppice: fan-outs are written again")
	w.stepFailures = faultlog.New(config.Logger, slog.LevelWarn,
		"coppice: a once-only step is not marked yet and has not begun; trying again", "coppice: once-only steps are marked again")
	w.deadJobs = faultlog.Events(config.Logger, slog.LevelWarn, "coppice: job is dead", deadLines)
	w.failedAttempts = faultlog.Events(config.Logger, slog.LevelInfo, "coppice: an attempt failed and will be made again", 1)
	w.panics = faultlog.Events(config.Logger, slog.LevelWarn, "coppice: a handler panicked and will be tried again; coppice job show --stacks has where", 1)
	w.noReaper = faultlog.Once(config.Logger, slog.LevelWarn,
		"coppice: nobody takes back the jobs of workers that died: they stay running", "coppice: the jobs of workers that died are taken back again")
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
	w.beginner = &beginner{worker: w}
	w.settler.written, w.settler.failed, w.settler.shorter = w.written, client.unanswered, w.nudge
	return w, nil
}

// deadLines is how many jobs that died are logged in [faultlog.Every], each with its error: an outage may kill thousands a second, and the dead-letter queue has them all.
const deadLines = 50

func sortedKeys[V any](of map[string]V) []string { return slices.Sorted(maps.Keys(of)) }

// ID names this run of the worker; 0 before Start.
func (w *Worker) ID() tree.WorkerID { return tree.WorkerID(w.id.Load()) }

// Done is closed when the worker has stopped and nothing of it runs any more.
func (w *Worker) Done() <-chan struct{} { return w.stopped }

func (w *Worker) sinceStart() time.Duration { return time.Since(w.born) }

// Start checks the schema's version, registers the worker and begins to claim. ctx bounds the start alone: handlers have neither its end nor
// its values, which [Middleware] may give them. After an error other than [ErrStarted] it may be called again.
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
	w.client.addWaker(w) // before the first claims, so that no insert falls between
	for _, l := range w.lanes {
		w.slots.Add(l.slots)
		for range l.slots {
			go l.slot()
		}
		w.claims.Go(func() { l.loop(claiming) })
	}
	go w.settler.loop(keeping)
	w.upkeep.Go(func() { w.keepLease(keeping) })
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

// unregister takes back what a start that failed has registered: it would count as a worker until its lease is over.
func (w *Worker) unregister(ctx context.Context) {
	id := tree.WorkerID(w.id.Swap(0))
	if id == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second) // the start's may be what ended it
	defer cancel()
	if err := w.client.store.Unregister(ctx, id); err != nil {
		w.config.Logger.Debug("coppice: worker not unregistered; its lease will run out", "error", err)
	}
}

// takeOver takes back what others of this worker's name left behind.
func (w *Worker) takeOver(ctx context.Context) error {
	got, err := w.client.store.TakeOver(ctx, w.ID())
	w.client.wakeAll(got.Woken)
	w.client.ended(got.Ended)
	w.sweeper.add(got.Closing)
	if got.Workers > 0 {
		w.config.Logger.Info("coppice: took back the jobs of the process before", "name", w.config.Name, "retried", got.Retried, "dead", got.DeadLettered)
	}
	return err
}

// prepareHistory makes the history's partitions for the days to come. Without them outcomes go to the default
// partition, so it is no reason not to work: the role may lack the right to create tables.
func (w *Worker) prepareHistory(ctx context.Context) {
	if _, err := w.client.store.EnsureHistory(ctx); err != nil {
		w.config.Logger.Warn("coppice: the history's partitions could not be made; finished jobs go to its default partition", "error", err)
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

// refreshQueues reads what the queues' rows say, for one caller at a time: the older of two answers must not come last.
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
			l.wake() // to give back, or to claim again
		}
	}
	return nil
}

// Run starts the worker, works until ctx ends or somebody calls [Worker.Stop], and stops it: it returns when the last handler has. Who cannot wait for
// the grace period, as at a second signal, calls Stop with a context that has ended: it cuts that short. Errors: those
// of [Worker.Start], unless it was ctx or a Stop that ended the start, or came before it, and [ErrUnrecorded].
func (w *Worker) Run(ctx context.Context) error {
	if err := w.Start(ctx); err != nil {
		if ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx))) {
			return nil
		}
		if w.starts.Err() != nil && (errors.Is(err, context.Canceled) || w.ID() == 0) { // a Stop may also come first, where Run has a goroutine of its own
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

// Stop ends the worker: it claims no more, gives back what has not started, at no cost, and lets handlers
// finish for the grace period; then their contexts end with [ErrShutdown], and what they were doing
// goes back at no cost too. It returns nil when everything has ended and is recorded, and
// [ErrUnrecorded] when it has ended and some outcomes are not. If ctx ends first it returns
// [ErrHandlersRunning] with the jobs' ids, or ctx's error; the worker then goes on ending in the
// background, its lease renewed, and [Worker.Done] tells when. It may be called again.
func (w *Worker) Stop(ctx context.Context) error {
	w.endStart() // which has the lock for as long as the database does not answer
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
	w.cancelHandlers(ErrShutdown) // the caller's patience is over, whatever is left of the grace
	select {
	case <-w.stopped:
		return w.ended
	case <-time.After(stopLinger): // handlers that heed their context are given the time to say so
	}
	if ids := w.held.running(); len(ids) > 0 {
		return fmt.Errorf("%w: %d jobs, among them %v: %w", ErrHandlersRunning, len(ids), ids[:min(len(ids), 10)], whyEnded(ctx))
	}
	return fmt.Errorf("coppice: the worker is still writing outcomes: %w", whyEnded(ctx))
}

// stopLinger is how long Stop waits, once its context has ended, for handlers that return when theirs does.
const stopLinger = 250 * time.Millisecond

// end takes the worker apart, in the order that loses nothing (docs/internals.md, Stop).
func (w *Worker) end() {
	w.client.removeWaker(w)
	w.stopClaims()
	// The grace period begins now: a claim may be in line for a connection behind handlers that end with it.
	grace := time.AfterFunc(max(w.config.Grace, 0), func() { w.cancelHandlers(ErrShutdown) })
	w.claims.Wait() // lanes are closed; slots give back what has not started
	w.slots.Wait()
	grace.Stop()
	w.cancelHandlers(ErrShutdown) // none runs; starts that nobody waits for any more would be recorded first, however long the database is away
	for _, events := range []*faultlog.Log{w.deadJobs, w.failedAttempts, w.panics} {
		events.Flush()
	}
	w.settler.close()
	select {
	case <-w.settler.done:
	case <-time.After(w.config.Lease):
		// The database is gone, and what is not written by now may be others' to do again.
	}
	w.stopUpkeep()
	<-w.settler.done
	if n := w.settler.left + int(w.fanOutsLeft.Load()); n > 0 {
		w.ended = fmt.Errorf("%w: %d jobs", ErrUnrecorded, n)
		attrs := []any{"jobs", n}
		if why := w.settler.lastError; why != nil && w.settler.left > 0 { // a fan-out that was given up has its own line
			w.ended = fmt.Errorf("%w: %w", w.ended, why)
			attrs = append(attrs, "error", why)
		}
		w.config.Logger.Warn("coppice: the worker stops without having written every outcome; those jobs run again when its lease is over", attrs...)
	}
	w.upkeep.Wait()
	w.endFanOuts()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if err := w.giveBackUnknown(ctx); err != nil {
		w.config.Logger.Debug("coppice: claims not compared", "error", err)
	}
	if err := w.client.store.Unregister(ctx, w.ID()); err != nil {
		w.config.Logger.Debug("coppice: worker not unregistered; its lease will run out", "error", err)
	}
	if err := w.client.notes.flush(ctx); err != nil { // a program that ends now would take the wake-ups for what it gave back with it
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

// written follows a settle's commit: the claims are over, and what became ready or comes due is looked at.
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
	w.client.ended(got.Ended)
	w.logCompleted(batch, got)
}

// nudge has lanes that were full, since too much waited to be written, look again.
func (w *Worker) nudge() {
	for _, l := range w.lanes {
		l.nudge()
	}
}
