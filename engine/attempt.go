package engine

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/engine/internal/holding"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/tree"
)

// jobAttempt is one run of a claimed job, with the information needed to classify it.
type jobAttempt struct {
	claim    *claim.Claim
	handler  *handler
	assigned *assignment // when it began
	fetcher  *fetcher    // of the job's queue
	info     *JobInfo
	result   []byte              // JSON; nil: none
	skipped  string              // why its guard or handler skipped the job; "": not skipped
	declined holding.Disposition // holding.Release if the handler was not allowed to start
	delay    time.Duration       // for the release of a declined job
	err      error               // what the handler returned
	returned error               // err before the worker replaced it, as it does for a skip
	panicked bool
	stack    string
	inFlight string        // once-only effects in progress when the attempt ended; "": none
	cause    error         // context.Cause of the handler's context when the handler returned
	leave    func()        // reports to the job's circuit; nil: no circuit, or it postponed the job
	elapsed  time.Duration // since the claim, which is when AgeLeft was measured
	backoff  tree.Backoff
	log      attemptLog
	started  time.Time       // zero if no hook observes the outcome
	ctx      context.Context //nolint:containedctx // the handler's, whose values the hooks of a fan-out get

	batch     *batchMember // nil: not that of a batch handler
	readsPage bool         // it calls the page function of a paged job

	gate        *startGate // nil: its handler has no gate, or the job has several attempts
	interrupted bool       // the worker stopped it after the gate, which uses the attempt
	once        onceState

	// called is set once the attempt has got past middleware, its guard and the wait for a batch, so that its work may have begun. The
	// handler of a once-only job clears it by saying that nothing has happened.
	called  atomic.Bool
	callErr error // what the handler of a once-only job returned to its middleware
}

// finished reports whether a handler whose context has ended still reached a result or a decision of its own. Any other
// error may just be a consequence of the cancellation, as is a decision that wraps the context's error.
func (a *jobAttempt) finished() bool {
	if a.err == nil {
		return true
	}
	interrupted := func(e error) bool { return e == context.Canceled || e == ErrClaimLost } //nolint:errorlint // walk visits the chain
	if a.panicked || walk(a.err, interrupted) {
		return false
	}
	if c := controlOf(a.err); c != nil {
		return c.action != actRetryAfter
	}
	return find[badResultError](a.err) != nil
}

// outcome returns how an attempt failed: by a panic, a timeout or an error.
func (a *jobAttempt) outcome() tree.Outcome {
	switch {
	case a.panicked:
		return tree.OutcomePanic
	case errors.Is(a.cause, ErrTimeout):
		return tree.OutcomeTimeout
	}
	return tree.OutcomeError
}

// catch records in a how user code ended. Functions that call user code defer it.
func (a *jobAttempt) catch(ctx context.Context, returned *bool) {
	// A handler can also end by runtime.Goexit (from t.FailNow, for example), in which case recover returns nil.
	if p := recover(); p != nil || !*returned {
		a.panicked, a.stack, a.err, a.result = true, string(debug.Stack()), panicError(p), nil
	}
	if step := a.info.steps.inFlight.Load(); step != nil {
		a.inFlight = *step
	}
	a.cause, a.elapsed = context.Cause(ctx), time.Since(a.claim.TakenAt)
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

// keepsHistory reports whether the job's row goes to the history.
func (a *jobAttempt) keepsHistory() bool {
	if a.claim.KeepFor != nil {
		return *a.claim.KeepFor > 0
	}
	return a.fetcher.settings.keepsHistory.Load()
}

// mayLinger reports whether the outcome may wait for a larger batch. It may not if it lets another job start, or if
// losing the worker meanwhile would dead-letter the job.
func (a *jobAttempt) mayLinger() bool {
	c := a.claim
	return a.err == nil && !c.InTree() && c.Keys == jobsql.Keys{} && !a.fetcher.freesCapacity() && !c.MustBegin && a.inFlight == ""
}
