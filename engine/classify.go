package engine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/coppicehq/coppice/internal/store/claim"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// classify turns a failed attempt into the outcome to record. In order of precedence, it checks for a once-only step in
// flight, a control error anywhere in the chain, an error that no retry can fix, and a worker shutdown, which does not
// consume an attempt. Anything else is an ordinary failure, including the handler's own timeouts and cancellations.
func classify(a *jobAttempt) settle.Outcome {
	e := outcomeOf(a.claim, settle.Retry)
	text := errorText(a.err)
	e.Error = tree.CleanText(text, tree.MaxErrorBytes)
	e.Stack = tree.CleanText(a.stack, tree.MaxStackBytes)
	if a.inFlight != "" {
		e.Error = tree.CleanText(fmt.Sprintf("it ended in the middle of the step %q: %s", a.inFlight, text), tree.MaxErrorBytes)
		return deadLetter(e, tree.ReasonEffectInFlight, a.outcome())
	}
	var c *controlError
	if !a.panicked { // control errors in a panic value are ignored
		c = find[controlError](a.err)
	}
	switch {
	case a.panicked:
	case c != nil && c.action == actSnooze:
		e.End, e.Delay, e.Error = settle.Snoozed, clamp(c.delay, tree.MaxDuration), ""
		return e
	case c != nil && c.action == actPostpone:
		if a.claim.HasAge && a.elapsed+c.minDelay > a.claim.AgeLeft {
			return deadLetter(e, tree.ReasonAgeSpent, tree.OutcomePutOff)
		}
		e.End, e.Delay, e.Error, e.Circuit = settle.Snoozed, c.delay, "", c.circuit
		if a.claim.HasAge { // the circuit's backlog may extend past the job's maximum age
			e.Delay = min(e.Delay, max(a.claim.AgeLeft-a.elapsed, 0))
		}
		return e
	case c != nil && c.action == actCancel:
		e.End = settle.Cancelled
		return e
	case c != nil && c.action == actFatal:
		return deadLetter(e, tree.ReasonFatal, tree.OutcomeError)
	case find[undecodableError](a.err) != nil:
		return deadLetter(e, tree.ReasonUndecodable, tree.OutcomeUndecodable)
	case find[badResultError](a.err) != nil:
		return deadLetter(e, tree.ReasonBadResult, tree.OutcomeBadResult)
	case find[badFanOutError](a.err) != nil:
		return deadLetter(e, tree.ReasonBadFanOut, tree.OutcomeBadFanOut)
	case errors.Is(a.cause, ErrShutdown):
		e.End, e.Error = settle.Released, ""
		return e
	}
	e.Outcome = a.outcome()
	delay := a.backoff.Delay(a.claim.Attempt, rand.Float64())
	if c != nil && c.action == actRetryAfter {
		delay = clamp(c.delay, a.backoff.Cap)
	}
	switch {
	case a.claim.Attempt >= a.claim.MaxAttempts:
		return deadLetter(e, tree.ReasonAttemptsSpent, e.Outcome)
	case a.claim.HasAge && a.elapsed+delay > a.claim.AgeLeft:
		return deadLetter(e, tree.ReasonAgeSpent, e.Outcome)
	}
	e.Delay = delay
	return e
}

func deadLetter(e settle.Outcome, reason tree.Reason, outcome tree.Outcome) settle.Outcome {
	e.End, e.Reason, e.Outcome = settle.Dead, reason, outcome
	return e
}

func clamp(d, limit time.Duration) time.Duration { return max(0, min(d, limit)) }

// classifyStopped returns the outcome of an attempt that was asked to stop and did not complete. A failure is recorded
// only if it is something other than the context's cancellation.
func classifyStopped(a *jobAttempt, stop *StopError) settle.Outcome {
	e := outcomeOf(a.claim, settle.Stopped)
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

// outcomeOf returns an outcome for the claim with no result, error or delay.
func outcomeOf(c *claim.Claim, end settle.Kind) settle.Outcome {
	return settle.Outcome{Fence: c.Fence, ParentID: c.ParentID, Round: c.Round, Queue: c.Queue, Keys: c.Keys, End: end}
}
