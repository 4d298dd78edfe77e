package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

// classify turns a failed attempt into the outcome to record. In order of precedence, it checks for a once-only effect in
// flight, a control error anywhere in the chain, an error that no retry can fix, and a worker shutdown, which does not
// consume an attempt. Anything else is an ordinary failure, including the handler's own timeouts and cancellations.
func classify(a *jobAttempt) settle.Outcome {
	f := failure.Attempt{Outcome: a.outcome(), Error: errorText(a.err), Stack: a.stack, Elapsed: a.elapsed, Backoff: a.backoff}
	var c *controlError
	if !a.panicked { // control errors in a panic value are ignored
		c = controlOf(a.err)
	}
	switch {
	case a.inFlight != "":
		f.Cause, f.Error = failure.InStep, fmt.Sprintf("it ended in the middle of the step %q: %s", a.inFlight, f.Error)
	case a.once != notOnce:
		f.Cause = failure.InStep
		f.Error = a.onceError(f.Error)
	case a.panicked:
	case a.interrupted:
		f.Cause = failure.Interrupted
	case c != nil && c.action == actSnooze:
		f.Cause, f.Delay = failure.Snooze, c.delay
	case c != nil && c.action == actPostpone:
		f.Cause, f.Delay, f.MinDelay, f.Circuit = failure.Postpone, c.delay, c.minDelay, c.circuit
	case c != nil && c.action == actCancel:
		f.Cause = failure.Cancel
	case c != nil && c.action == actFatal:
		f.Cause = failure.Fatal
	case find[undecodableError](a.err) != nil:
		f.Cause = failure.Undecodable
	case find[badResultError](a.err) != nil:
		f.Cause = failure.BadResult
	case find[badFanOutError](a.err) != nil:
		f.Cause = failure.BadFanOut
	case errors.Is(a.cause, ErrShutdown) && !a.gate.spentByShutdown(), c != nil && c.action == actRelease:
		f.Cause = failure.Shutdown
	case c != nil && c.action == actRetryAfter:
		f.Cause, f.Delay = failure.RetryAfter, c.delay
	}
	outcome := failure.Classify(a.claim, &f)
	if outcome.Reason == tree.ReasonAgeSpent && f.Cause == failure.Error && a.batch != nil && a.batch.shared {
		outcome.End, outcome.Reason = settle.Retry, "" // another job may be the cause, so this one gets an attempt alone
	}
	return outcome
}

// classifyStopped returns the outcome of an attempt that was asked to stop and did not complete. A failure is recorded
// only if it is something other than the context's cancellation.
func classifyStopped(a *jobAttempt, stop *StopError) settle.Outcome {
	e := failure.OutcomeOf(a.claim, settle.Stopped)
	interrupted := func(err error) bool { return err == context.Canceled || err == error(stop) } //nolint:errorlint // walk visits the chain
	switch {
	case a.panicked:
		e.Outcome = tree.OutcomePanic
	case Failed(a.err) && !walk(a.err, interrupted):
		e.Outcome = tree.OutcomeError
	default:
		return e
	}
	e.Error = tree.CleanText(errorText(a.err), tree.MaxErrorBytes)
	e.Stack = tree.CleanText(a.stack, tree.MaxStackBytes)
	return e
}
