package engine

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/coppicehq/coppice/engine/internal/holding"
	"github.com/coppicehq/coppice/engine/internal/settler"
	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

// runner runs the attempts of claimed jobs and hands their outcomes to the settler.
type runner struct {
	*workerEnv
	handle   Next // runHandler, wrapped in all middleware
	circuits *circuitSet
	batches  map[*handler]*batchRunner
	settler  *settler.Settler
	starts   *startRecorder
	fanOuts  *fanOutWriter
	results  *resultsBatcher
	inputs   *inputsBatcher

	ctx    context.Context //nolint:containedctx // the parent of all handlers' contexts; no call bounds a worker's life
	cancel context.CancelCauseFunc

	startValues func(key any) any // of the context that started the worker; nil before that
}

func newRunner(env *workerEnv, handle Next, circuits *circuitSet, outcomes *settler.Settler) *runner {
	r := &runner{
		workerEnv: env, handle: handle, circuits: circuits, settler: outcomes,
		starts: newStartRecorder(env), results: newResultsBatcher(env), inputs: newInputsBatcher(env),
	}
	r.fanOuts = newFanOutWriter(env, outcomes, r.queueOutcome)
	r.ctx, r.cancel = context.WithCancelCause(pgdb.ForHandler(context.Background()))
	return r
}

// cancelHandlers ends the grace period of a shutdown.
func (r *runner) cancelHandlers() { r.cancel(ErrShutdown) }

// run runs one claimed job of the fetcher's queue. It returns false if the handler was not called.
func (r *runner) run(f *fetcher, claimed *claim.Claim) (ran bool) {
	assigned := r.assigned.Load()
	h := assigned.handlers.work[claimed.Kind]
	if claimed.Kind == tree.GroupKind {
		h = new(handler)
	} else if claimed.Round > 0 {
		h = assigned.handlers.finalize[claimed.Kind]
	}
	if h == nil { // a reload has removed the kind since the claim
		f.release(claimed)
		return false
	}
	if gate := h.options.Gate; gate != nil && gate.Once && claimed.Round == 0 && !claim.IsOnce(claimed) {
		outcome := failure.OutcomeOf(claimed, settle.Released)
		settle.MakeOnce(&outcome)
		r.settler.Add(outcome)
		return false
	}
	// The settings of the job take precedence over those of the registration, and those over the worker's.
	timeout := cmp.Or(claimed.Timeout, h.options.timeout, r.config.Timeout)
	policy := cmp.Or(claimed.Backoff, h.options.backoff, r.config.Backoff).WithDefaults()
	a := jobAttempt{claim: claimed, handler: h, assigned: assigned, fetcher: f, info: newJobInfo(claimed, r.client), backoff: policy}
	a.info.runner, a.info.attempt = r, &a
	ctx, cancel := context.WithCancelCause(r.parentContext(h))
	defer cancel(nil)
	ctx = context.WithValue(ctx, jobKey{}, a.info)
	if how := r.held.Start(ctx, claimed.Fence, cancel); how != holding.Run {
		r.decline(claimed, how, 0)
		return false
	}
	defer func() { // also when the handler calls runtime.Goexit
		cancel(nil)
		r.held.Finish(claimed.Fence)
		r.concludeSafely(&a)
	}()
	if a.ctx = ctx; r.client.hooks.observesOutcomes() {
		a.started = time.Now()
	}
	if h.options.batch != nil {
		return r.batches[h].attempt(ctx, cancel, &a, timeout)
	}
	if h.options.Gate != nil && claimed.MaxAttempts == 1 {
		ctx = r.addGate(ctx, &a)
	}
	if !r.admit(ctx, &a) {
		return false
	}
	if timeout > 0 { // start the timeout now, since recording the start may have been slow
		var stop context.CancelFunc
		ctx, stop = context.WithTimeoutCause(ctx, timeout, ErrTimeout)
		defer stop()
	}
	return r.begin(ctx, &a)
}

// begin runs an admitted attempt, unless its job has since been held or lost.
func (r *runner) begin(ctx context.Context, a *jobAttempt) (ran bool) {
	if !r.held.Begin(ctx, a.claim.Fence) {
		a.declined = holding.Release
		return false
	}
	if a.handler.options.Gate != nil {
		ctx = startgate.WithKeys(ctx, startgate.Keys(a.claim.Keys))
		ctx = startgate.WithFile(ctx, a.handler.options.Gate.File)
	}
	r.try(ctx, a)
	if a.handler.options.Gate != nil && !a.releaseForKeys() {
		r.concludeGated(ctx, a)
	}
	return true
}

// decline queues the outcome of a claim whose handler must not start. It has no effect if the claim is lost.
func (r *runner) decline(claimed *claim.Claim, how holding.Disposition, delay time.Duration) {
	if how == holding.Ignore {
		return
	}
	outcome := failure.OutcomeOf(claimed, settle.Released)
	outcome.Delay = delay
	if how == holding.Stop {
		outcome.End = settle.Stopped
	}
	r.settler.Add(outcome)
}

// concludeSafely calls conclude, and fails the attempt if user code called from there ends the goroutine, for example
// [CircuitConfig.Counts] or the encoder of a child's args. Otherwise the worker would hold the job forever.
func (r *runner) concludeSafely(a *jobAttempt) {
	concluded := false
	defer func() {
		if !concluded {
			a.leave, a.panicked, a.stack, a.err = nil, true, string(debug.Stack()), panicError(nil)
			r.conclude(a)
		}
	}()
	r.conclude(a)
	concluded = true
}

// conclude hands the outcome of a finished attempt to the settler. It calls no user code after doing so.
func (r *runner) conclude(a *jobAttempt) {
	if a.info.usedTx.Load() && r.concludeTx(a) {
		a.expectLog(r.fanOuts.ctx)
		a.endLog()
		return
	}
	if a.leave != nil {
		a.leave()
	}
	a.concludeOnce()
	if a.declined != holding.Ignore {
		a.endLog()
		r.decline(a.claim, a.declined, a.delay)
		return
	}
	updateMean(&a.fetcher.prefetch.resultSize, int64(len(a.result)))
	if errors.Is(a.cause, ErrClaimLost) && !a.interrupted && (!errors.Is(a.cause, errLeaseExpired) || !a.finished()) {
		a.endLog()
		r.held.Forget(a.claim.Fence)
		r.requestReconcile()
		r.reports.report(a, StatusLost)
		r.logs.job(slog.LevelDebug, "coppice: claim lost while the handler ran", a.claim)
		return
	}
	if a.mayHaveHappened() || !r.fanOuts.settle(a) {
		r.queueOutcome(a)
	}
}

// queueOutcome hands the settler the outcome of an attempt that has not fanned out, or whose fan-out was rejected.
func (r *runner) queueOutcome(a *jobAttempt) {
	a.endLog()
	var stop *StopError
	if a.err != nil && !a.mayHaveHappened() && errors.As(a.cause, &stop) {
		outcome := classifyStopped(a, stop)
		settle.SetLogged(&outcome, a.logged())
		r.settler.Add(r.reports.observed(a, outcome))
		r.logs.job(slog.LevelDebug, "coppice: job stopped", a.claim, slog.String("closing", stop.Closing), slog.String("why", stop.Why))
		return
	}
	outcome := failure.OutcomeOf(a.claim, settle.Completed)
	settle.SetLogged(&outcome, a.loggedSuccess())
	switch {
	case a.err != nil:
		outcome = classify(a)
		settle.SetLogged(&outcome, a.logged())
		a.setNewKeys(&outcome)
	case a.skipped != "":
		outcome.Error = tree.CleanText(a.skipped, tree.MaxErrorBytes)
		outcome.Result = a.result // only a once-only job has one
	default:
		outcome.Result = a.result
	}
	outcome.Location, outcome.Keep = a.claim.Location, a.keepsHistory()
	if outcome = r.reports.observed(a, outcome); a.mayLinger() {
		r.settler.AddLingering(outcome)
	} else {
		r.settler.Add(outcome)
	}
	// Log last, so that a blocked logger (an unread pipe, for example) delays only this slot and not the outcome.
	switch {
	case a.err != nil:
		r.logs.failed(a.claim, &outcome)
	case a.skipped != "":
		r.logs.job(slog.LevelDebug, "coppice: job skipped", a.claim, slog.String("why", outcome.Error))
	}
}

// admit checks the job's circuit and then, if required, records the job's start, or checks a once-only job. The circuit comes first, because once
// the start is recorded, losing the worker could kill a job that never ran. If admit returns false, a holds the reason.
func (r *runner) admit(ctx context.Context, a *jobAttempt) bool {
	returned := false
	defer a.catch(ctx, &returned)
	a.err = r.circuits.enter(a)
	switch request := a.onceRequest(); {
	case a.err != nil:
	case request != nil:
		r.admitOnce(ctx, a, *request)
	case a.claim.MustBegin && !a.gate.defersStart():
		how, delay := r.starts.record(ctx, a.fetcher, a.claim.Fence)
		if a.err = context.Cause(ctx); a.err == nil && how != holding.Run {
			a.declined, a.delay = how, delay
		}
	}
	returned = true
	return a.err == nil && a.declined == holding.Ignore && a.skipped == ""
}

// try calls the handler and records in a how the attempt ended.
func (r *runner) try(ctx context.Context, a *jobAttempt) {
	returned := false
	defer a.catch(ctx, &returned)
	if a.claim.Kind != tree.GroupKind { // no middleware sees a group, since reapers complete groups too
		a.err = r.callHandler(ctx, a)
	}
	if a.err != nil {
		if a.batch != nil {
			a.batch.finish()
		}
		a.returned = a.err
		a.err = explainJoin(a.err)
		if c := controlOf(a.err); c != nil && c.action == actSkip {
			a.skipped, a.result, a.err = c.Error(), nil, nil
		}
	}
	if a.err == nil {
		a.result, a.err = a.info.storedResult(a.result, a.assigned.maxResultBytes)
	} else if err := a.info.undecrypted.err(); err != nil {
		a.err = err
	}
	returned = true
}

// callHandler runs the middleware and the handler, unless the job is a failure job whose failure is over.
func (r *runner) callHandler(ctx context.Context, a *jobAttempt) error {
	switch why, err := onfailure.WhySkipped(ctx, r.client.db, a.claim); {
	case err != nil:
		r.logs.job(slog.LevelWarn, "coppice: failure job postponed", a.claim, slog.Any("error", err))
		return Snooze(time.Second)
	case why != "":
		return Skip(why)
	}
	return r.client.hooks.first.run(ctx, a.info)
}

// runHandler is the innermost [Next]: it calls the job's handler.
func runHandler(ctx context.Context, info *JobInfo) error {
	a := info.attempt
	a.ctx = ctx
	call := func() (err error) {
		a.result, err = a.handler.run(ctx, info, a.claim, info.runner.childrenOf(info, a.claim))
		return err
	}
	if a.once == onceMarked {
		return a.callOnceOnly(ctx, call)
	}
	return call()
}

func (r *runner) childrenOf(job *JobInfo, c *claim.Claim) *Children {
	if c.Round == 0 {
		return nil
	}
	return &Children{
		Completed: c.Completed, Dead: c.Dead, Cancelled: c.Cancelled, Removed: c.Removed,
		job: job, runner: r, fence: c.Fence, root: c.RootID,
	}
}
