package engine

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/engine/internal/holding"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/store/base/once"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/tree"
)

// A once-only job is like a handler that is a single [Effect]. Its start sets a marker, and a job with a marker never returns to its
// queue. The worker removes the marker only when it knows that the work did not happen (docs/internals/once.md).

// onceState is how far the attempt of a once-only job has got.
type onceState uint8

const (
	notOnce    onceState = iota // also a once-only job without a marker
	onceAsking                  // it is not called, because its work may have happened
	onceMarked                  // it has the marker, or may have, and its handler has not been called
	onceCalled                  // its handler was called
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

// concludeOnce removes the marker of an attempt that has certainly not done its work. Otherwise it makes a failure end the job.
func (a *jobAttempt) concludeOnce() {
	if a.once == notOnce || a.once == onceAsking {
		return
	}
	if a.inFlight == "" && a.didNoWork() {
		marked := a.once
		a.once = notOnce
		err := a.info.recordStepEnd(reserved.OnceEffect, nil, false, nil, "coppice: once-only work did not happen, but may be recorded as started")
		if err == nil || a.skipped == "" { // the database turns any other outcome into a dead letter
			return
		}
		a.once = marked
		a.err = err // a skipped job with the marker would count as a completion
	}
}

// didNoWork reports whether the handler never began, or has itself said that its work did not happen. An error that follows a timeout or a
// cancellation says nothing, since the request to the bank may have gone out.
func (a *jobAttempt) didNoWork() bool {
	c := find[controlError](a.err)
	switch {
	case a.once == onceMarked, a.declined != holding.Ignore, a.gate != nil && !a.gate.passed:
		return true
	case a.panicked, walk(a.err, isMissingBatchResult):
		return false
	case a.err == nil:
		return a.skipped != ""
	case find[notDoneError](a.err) != nil, c != nil && c.action == actRelease:
		return true
	case a.cause != nil, c != nil && c.action == actFanOut:
		return false
	}
	return find[badResultError](a.err) == nil && find[badFanOutError](a.err) == nil && !walk(a.err, isInterruption)
}

// isMissingBatchResult reports whether a batch handler has returned without a word about the job, whose work it may well have done.
func isMissingBatchResult(err error) bool {
	return err == errNoBatchResult //nolint:errorlint // walk visits the chain
}

// isInterruption reports whether an error is a timeout, such as that of the handler's own HTTP client, or the crash of a program.
func isInterruption(err error) bool {
	if _, crashed := err.(*startgate.CrashError); crashed { //nolint:errorlint // walk visits the chain
		return true
	}
	timeout, ok := err.(interface{ Timeout() bool })
	return ok && timeout.Timeout()
}

// mayHaveHappened reports whether an attempt has failed with its marker, or with a once-only effect in flight.
func (a *jobAttempt) mayHaveHappened() bool { return a.inFlight != "" || a.once != notOnce }

// onceError returns the error of a once-only job's dead letter.
func (a *jobAttempt) onceError(text string) string {
	if a.once == onceAsking {
		return text
	}
	if c := find[controlError](a.err); c != nil && c.action == actFanOut {
		return once.FannedOut
	}
	return once.Interrupted(text)
}

// inFlightText returns the value of jobs.effect while some of the handler's effects are in flight.
func (j *JobInfo) inFlightText(names []string) string {
	if j.attempt != nil && j.attempt.once != notOnce {
		names = slices.Concat([]string{reserved.OnceEffect}, names)
	}
	return strings.Join(names, tree.StepSeparator)
}
