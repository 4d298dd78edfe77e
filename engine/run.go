package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// run runs one claimed job and hands its outcome to the settler. It returns false if the handler was not called.
func (w *Worker) run(claim *store.Claim) (worked bool) {
	h := w.work[claim.Kind]
	if claim.Round > 0 {
		h = w.finalize[claim.Kind]
	}
	a := attempt{claim: claim, handler: h, info: newJobInfo(claim, w.client), backoff: w.backoffOf(h, claim)}
	a.info.worker, a.info.attempt = w, &a
	ctx, cancel := context.WithCancelCause(w.handlers)
	defer cancel(nil)
	ctx = context.WithValue(ctx, jobKey{}, a.info)
	if do := w.held.start(ctx, claim.Fence, cancel); do != goRun {
		w.decline(claim, do)
		return false
	}
	defer func() { // also when the handler calls runtime.Goexit
		cancel(nil)
		w.held.stop(claim.Fence)
		w.concludeAnyway(&a)
	}()
	if !w.admit(ctx, &a) {
		return false
	}
	if d := w.timeoutOf(h, claim); d > 0 { // start the timeout now, since recording the start may have been slow
		var stop context.CancelFunc
		ctx, stop = context.WithTimeoutCause(ctx, d, ErrTimeout)
		defer stop()
	}
	if !w.held.begin(ctx, claim.Fence) {
		a.declined = goBack
		return false
	}
	w.try(ctx, &a)
	return true
}

// decline queues the outcome of a claim whose handler must not start. It has no effect if the claim is lost.
func (w *Worker) decline(claim *store.Claim, do goAhead) {
	if do == goNot {
		return
	}
	ending := w.ending(claim, store.EndReleased)
	switch do {
	case goStop:
		ending.End = store.EndStopped
	case goLater:
		ending.Delay = asideFor
	}
	w.settler.add(ending)
}

// ending returns an outcome for the claim with no result, error or delay.
func (w *Worker) ending(claim *store.Claim, end store.End) store.Ending {
	return store.Ending{Fence: claim.Fence, ParentID: claim.ParentID, Round: claim.Round, Queue: claim.Queue, Keys: claim.Keys, End: end}
}

// concludeAnyway calls conclude, and fails the attempt if user code called from there ends the goroutine, for example
// [CircuitConfig.Counts] or the encoder of a child's args. Otherwise the worker would hold the job forever.
func (w *Worker) concludeAnyway(a *attempt) {
	concluded := false
	defer func() {
		if !concluded {
			a.leave, a.panicked, a.stack, a.err = nil, true, string(debug.Stack()), panicError(nil)
			w.conclude(a)
		}
	}()
	w.conclude(a)
	concluded = true
}

// conclude hands the outcome of a finished attempt to the settler. It calls no user code after doing so.
func (w *Worker) conclude(a *attempt) {
	if a.leave != nil {
		a.leave()
	}
	if a.declined != goNot {
		w.decline(a.claim, a.declined)
		return
	}
	observe(&w.lanes[a.claim.Queue].resultSize, int64(len(a.result)))
	if errors.Is(a.cause, ErrClaimLost) && (!errors.Is(a.cause, errLapsed) || !a.finished()) {
		w.held.forget(a.claim.Fence)
		w.doubtClaims()
		w.log(slog.LevelDebug, "coppice: claim lost while the handler ran", a.claim)
		return
	}
	if a.inFlight == "" && w.fannedOut(a) {
		return
	}
	var stop *StopError
	if a.err != nil && a.inFlight == "" && errors.As(a.cause, &stop) {
		w.concludeStopped(a, stop)
		return
	}
	ending := store.Ending{Fence: a.claim.Fence, ParentID: a.claim.ParentID, Round: a.claim.Round, Result: a.result}
	switch {
	case a.err != nil:
		ending = classify(a)
	case a.skipped != "":
		ending.Result, ending.Error = nil, tree.CleanText(a.skipped, tree.MaxErrorBytes)
	}
	ending.Queue, ending.Keys, ending.Location, ending.Keep = a.claim.Queue, a.claim.Keys, a.claim.Location, w.keeps(a.claim)
	if w.mayLinger(a) {
		w.settler.addLazily(ending)
	} else {
		w.settler.add(ending)
	}
	// Log last, so that a blocked logger (an unread pipe, for example) delays only this slot and not the outcome.
	switch {
	case a.err != nil:
		w.logFailure(a.claim, &ending)
	case a.skipped != "":
		w.log(slog.LevelDebug, "coppice: job skipped", a.claim, slog.String("why", ending.Error))
	}
}

// admit checks the job's circuit and then, if required, records the job's start. The circuit comes first, because once
// the start is recorded, losing the worker could kill a job that never ran. If admit returns false, a holds the reason.
func (w *Worker) admit(ctx context.Context, a *attempt) bool {
	returned := false
	defer a.catch(ctx, &returned)
	a.err = w.enterCircuit(a.handler, a, a.info)
	if a.err == nil && a.claim.MustBegin {
		do := w.beginner.begin(ctx, a.claim.Fence)
		if a.err = endedBy(ctx); a.err == nil && do != goRun {
			a.declined = do
		}
	}
	returned = true
	return a.err == nil && a.declined == goNot
}

// try calls the handler and records in a how the attempt ended.
func (w *Worker) try(ctx context.Context, a *attempt) {
	returned := false
	defer a.catch(ctx, &returned)
	a.err = w.handle(ctx, a.info)
	a.skipped = a.info.skipped
	if a.err == nil && a.result != nil {
		if err := tree.CheckJSON(a.result, w.config.MaxResultBytes); err != nil {
			a.err = &badResultError{err}
		}
	}
	returned = true
}

// catch records in a how user code ended. Functions that call user code defer it.
func (a *attempt) catch(ctx context.Context, returned *bool) {
	// A handler can also end by runtime.Goexit (from t.FailNow, for example), in which case recover returns nil.
	if p := recover(); p != nil || !*returned {
		a.panicked, a.stack, a.err, a.result = true, string(debug.Stack()), panicError(p), nil
	}
	if step := a.info.steps.inFlight.Load(); step != nil {
		a.inFlight = *step
	}
	a.cause, a.held = endedBy(ctx), time.Since(a.claim.TakenAt)
}

// runHandler is the innermost [Next]: it calls the job's handler.
func runHandler(ctx context.Context, info *JobInfo) (err error) {
	a := info.attempt
	a.result, err = a.handler.run(ctx, info, a.claim, info.worker.childrenOf(a.claim))
	return err
}

func panicError(p any) error {
	if p == nil {
		return fmt.Errorf("the handler ended its goroutine (runtime.Goexit)")
	}
	if err, ok := p.(error); ok {
		return fmt.Errorf("panic: %w", err)
	}
	return fmt.Errorf("panic: %v", p) // fmt recovers if p's methods panic too
}

func (w *Worker) childrenOf(c *store.Claim) *Children {
	if c.Round == 0 {
		return nil
	}
	return &Children{
		Completed: c.Completed, Dead: c.Dead, Cancelled: c.Cancelled, Removed: c.Removed,
		worker: w, claim: c.Fence, root: c.RootID,
	}
}

// timeoutOf returns the timeout of the job, the registration or the worker, in that order of precedence. Zero or less
// means none.
func (w *Worker) timeoutOf(h *handler, c *store.Claim) time.Duration {
	for _, d := range []time.Duration{c.Timeout, h.options.timeout} {
		if d != 0 {
			return d
		}
	}
	return w.config.Timeout
}

// backoffOf follows the same precedence.
func (w *Worker) backoffOf(h *handler, c *store.Claim) tree.Backoff {
	for _, b := range []*tree.Backoff{c.Backoff, h.options.backoff} {
		if b != nil {
			return b.WithDefaults()
		}
	}
	return w.config.Backoff.WithDefaults()
}

// keeps says whether the job's row goes to the history.
func (w *Worker) keeps(c *store.Claim) bool {
	if c.KeepFor != nil {
		return *c.KeepFor > 0
	}
	return w.lanes[c.Queue].keeps.Load()
}

func (w *Worker) logFailure(c *store.Claim, e *store.Ending) {
	switch e.End {
	case store.EndDead:
		var about []any
		for _, attr := range newJobInfo(c, nil).LogAttrs() {
			about = append(about, attr)
		}
		w.deadJobs.Failed(errors.New(e.Error), append(about, "reason", string(e.Reason))...)
	case store.EndRetry:
		heard := w.failedAttempts
		if e.Outcome == tree.OutcomePanic { // a bug, which could otherwise go unnoticed for hours until the job dies
			heard = w.panics
		}
		heard.Failed(errors.New(e.Error), "job_id", int64(c.ID), "kind", c.Kind, "attempt", c.Attempt)
		w.log(slog.LevelDebug, "coppice: attempt failed", c, slog.String("outcome", string(e.Outcome)),
			slog.String("error", e.Error), slog.Duration("retry_in", e.Delay))
	default:
		w.log(slog.LevelDebug, "coppice: attempt ended", c, slog.String("error", e.Error))
	}
}

// logCompleted logs the jobs whose completion the database has just confirmed.
func (w *Worker) logCompleted(batch []store.Ending, got *store.Settled) {
	if !w.config.Logger.Enabled(context.Background(), slog.LevelDebug) {
		return
	}
	for i := range batch {
		if e := &batch[i]; e.End == store.EndCompleted && !slices.Contains(got.Lost, e.Fence) {
			w.config.Logger.Debug("coppice: job completed", "job_id", int64(e.ID), "queue", e.Queue, "round", e.Round)
		}
	}
}

func (w *Worker) log(level slog.Level, message string, c *store.Claim, more ...slog.Attr) {
	if !w.config.Logger.Enabled(context.Background(), level) {
		return
	}
	w.config.Logger.LogAttrs(context.Background(), level, message, append(newJobInfo(c, nil).LogAttrs(), more...)...)
}
