package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/engine/internal/holding"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/periods/once"
	"github.com/coppicehq/coppice/internal/validate"
)

// A once-only job is like a handler that is a single [Effect]. Its start sets a marker, and a job with a marker never returns to its
// queue. The worker removes the marker only when it knows that the work did not happen (docs/internals/once.md).

// onceState is how far the attempt of a once-only job has got.
type onceState uint8

const (
	notOnce    onceState = iota // also a once-only job without a marker
	onceAsking                  // it is not called, because its work may have happened
	onceMarked                  // it has the marker, or may have
)

// onceRequest returns what to ask about an attempt, or nil if there is nothing to check. The step of a pipeline file that has rows does no
// work while it lists them.
func (a *jobAttempt) onceRequest() *once.Request {
	c := a.claim
	if !claim.IsOnce(c) {
		return nil
	}
	rows := startgate.NoRows
	if gate := a.handler.options.Gate; gate != nil && c.ParentID == c.RootID {
		rows = gate.Rows
	}
	if rows != startgate.NoRows && c.Round == 0 {
		return nil
	}
	return &once.Request{Fence: c.Fence, Harmless: rows == startgate.CollectsRows}
}

// admitOnce asks whether a once-only job may run, and records its start. If it may not, a holds the reason.
func (r *runner) admitOnce(ctx context.Context, a *jobAttempt, request once.Request) {
	answer, answered := r.starts.recordOnce(ctx, a.fetcher, request)
	if !request.Harmless && (answer.Verdict == once.Run || !answered) {
		a.once = onceMarked
	}
	switch answer.Verdict {
	case once.Run:
		a.err = context.Cause(ctx)
		if a.gate != nil {
			a.gate.recorded = true
		}
	case once.Skip:
		a.skipped = answer.Why
		a.result = answer.Result
	case once.Ask:
		a.once = onceAsking
		a.err = Fatal(errors.New(answer.Why))
	case once.Unreadable:
		a.err = &undecodableError{errors.New(answer.Why)}
	case once.Release, once.Locked:
		a.declined = holding.Release
		a.delay = answer.Delay
	}
}

// concludeOnce removes the marker of an attempt that has certainly not done its work. Otherwise it makes any end but a completion
// a failure, which ends the job.
func (a *jobAttempt) concludeOnce() {
	var err error
	if a.once == onceMarked && a.inFlight == "" && a.didNoWork() {
		a.once = notOnce
		err = a.info.recordStepEnd(reserved.OnceEffect, nil, false, nil, "coppice: once-only work did not happen, but may be recorded as started")
		if err == nil || a.skipped == "" { // the database turns any other outcome into a dead letter
			return
		}
		a.once = onceMarked
	}
	if a.skipped != "" && a.mayHaveHappened() { // a skipped job would count as a completion
		a.err = cmp.Or(err, errors.New("its handler skipped it: "+a.skipped))
		a.skipped = ""
	}
}

// callOnceOnly calls the handler of a once-only job, and takes its word inside all middleware. Middleware is written for any job, and so
// may snooze after an error, or call the handler again.
func (a *jobAttempt) callOnceOnly(ctx context.Context, call func() error) error {
	if a.called.Load() {
		return a.callErr
	}
	a.callErr = errors.New("the handler of a once-only job has panicked, and is not called again") // stays only after a panic
	a.callErr = call()
	panicked := a.batch != nil && a.batch.stack != ""
	if !panicked && saysNoWork(a.callErr, ctx.Err() != nil) {
		a.called.Store(false)
	}
	return a.callErr
}

// didNoWork reports whether the handler never began or has said that its work did not happen, or middleware has said so of its error.
func (a *jobAttempt) didNoWork() bool {
	switch {
	case !a.called.Load(), a.declined != holding.Ignore:
		return true
	case a.panicked, a.callErr == nil, fansOut(a.returned):
		return false
	}
	return saysNotDone(a.returned, isNotDone)
}

// saysNoWork reports whether a handler's error says that once-only work did not happen. An ordinary error never does, since no list of
// the errors that can follow a request is complete.
func saysNoWork(err error, interrupted bool) bool {
	switch {
	case fansOut(err):
		return false
	case interrupted, // a decision may be a reaction to the interruption, after the request has gone out
		find[startgate.UnclearError](err) != nil:
		return saysNotDone(err, isNotDone)
	}
	return saysNotDone(err, func(e error) bool { return isNotDone(e) || declinesWork(e) })
}

func fansOut(err error) bool {
	c := controlOf(err)
	return c != nil && c.action == actFanOut
}

// saysNotDone reports whether an error is or wraps one that says so, and is not joined with any other failure. Of
// errors.Join(NotDone(first), second), the second request may have arrived.
func saysNotDone(err error, says func(error) bool) bool {
	return walk(err, says) && covered(err, func(e error) bool {
		c, isControl := any(e).(*controlError)
		return says(e) || isControl && c.err == nil
	})
}

func isNotDone(err error) bool {
	_, ok := any(err).(*notDoneError)
	return ok
}

// declinesWork reports whether err is [Skip], [Snooze] or [Cancel].
func declinesWork(err error) bool {
	c, ok := any(err).(*controlError)
	return ok && (c.action == actSkip || c.action == actSnooze || c.action == actCancel)
}

// mayHaveHappened reports whether an attempt has failed with its marker, or with a once-only effect in flight.
func (a *jobAttempt) mayHaveHappened() bool { return a.inFlight != "" || a.once != notOnce }

// onceError returns the error of a once-only job's dead letter.
func (a *jobAttempt) onceError(text string) string {
	if a.once == onceAsking {
		return text
	}
	if fansOut(a.err) {
		return once.FannedOut
	}
	return once.Unclear(text)
}

// inFlightText returns the value of jobs.effect while some of the handler's effects are in flight.
func (j *JobInfo) inFlightText(names []string) string {
	if j.attempt != nil && j.attempt.once != notOnce {
		names = slices.Concat([]string{reserved.OnceEffect}, names)
	}
	return strings.Join(names, validate.StepSeparator)
}
