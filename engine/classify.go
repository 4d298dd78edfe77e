package engine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// attempt holds the information needed to classify a finished attempt.
type attempt struct {
	claim    *store.Claim
	handler  *handler
	info     *JobInfo
	result   []byte  // JSON; nil: none
	skipped  string  // the guard's reason for skipping the job; "": not skipped
	declined goAhead // goBack or goLater if the handler was not allowed to start
	err      error   // what the handler returned
	panicked bool
	stack    string
	inFlight string        // once-only steps in progress when the attempt ended; "": none
	cause    error         // context.Cause of the handler's context when the handler returned
	leave    func()        // reports to the job's circuit; nil: no circuit, or it postponed the job
	held     time.Duration // since the claim, which is when AgeLeft was measured
	backoff  tree.Backoff
}

// classify turns a failed attempt into the outcome to record. In order of precedence, it checks for a once-only step in
// flight, a control error anywhere in the chain, an error that no retry can fix, and a worker shutdown, which does not
// consume an attempt. Anything else is an ordinary failure, including the handler's own timeouts and cancellations.
func classify(a *attempt) store.Ending {
	e := store.Ending{Fence: a.claim.Fence, ParentID: a.claim.ParentID, Round: a.claim.Round}
	text := errorText(a.err)
	e.Error = tree.CleanText(text, tree.MaxErrorBytes)
	e.Stack = tree.CleanText(a.stack, tree.MaxStackBytes)
	if a.inFlight != "" {
		e.Error = tree.CleanText(fmt.Sprintf("it ended in the middle of the step %q: %s", a.inFlight, text), tree.MaxErrorBytes)
		return deadLetter(e, tree.ReasonEffectInFlight, a.outcome())
	}
	var c *control
	if !a.panicked { // control errors in a panic value are ignored
		c = findControl(a.err)
	}
	var undecodable *undecodableError
	var badResult *badResultError
	var badFanOut *badFanOutError
	switch {
	case a.panicked:
	case c != nil && c.action == actSnooze:
		e.End, e.Delay, e.Error = store.EndSnoozed, clamp(c.delay, tree.MaxDuration), ""
		return e
	case c != nil && c.action == actPutOff:
		if a.claim.HasAge && a.held+c.soonest > a.claim.AgeLeft {
			return deadLetter(e, tree.ReasonAgeSpent, tree.OutcomePutOff)
		}
		e.End, e.Delay, e.Error, e.Circuit = store.EndSnoozed, c.delay, "", c.circuit
		if a.claim.HasAge { // the circuit's backlog may extend past the job's maximum age
			e.Delay = min(e.Delay, max(a.claim.AgeLeft-a.held, 0))
		}
		return e
	case c != nil && c.action == actCancel:
		e.End = store.EndCancelled
		return e
	case c != nil && c.action == actFatal:
		return deadLetter(e, tree.ReasonFatal, tree.OutcomeError)
	case as(a.err, &undecodable):
		return deadLetter(e, tree.ReasonUndecodable, tree.OutcomeUndecodable)
	case as(a.err, &badResult):
		return deadLetter(e, tree.ReasonBadResult, tree.OutcomeBadResult)
	case as(a.err, &badFanOut):
		return deadLetter(e, tree.ReasonBadFanOut, tree.OutcomeBadFanOut)
	case errors.Is(a.cause, ErrShutdown):
		e.End, e.Error = store.EndReleased, ""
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
	case a.claim.HasAge && a.held+delay > a.claim.AgeLeft:
		return deadLetter(e, tree.ReasonAgeSpent, e.Outcome)
	}
	e.End, e.Delay = store.EndRetry, delay
	return e
}

// finished reports whether a handler whose context has ended still reached a result or a decision of its own. Any other
// error may just be a consequence of the cancellation, as is a decision that wraps the context's error.
func (a *attempt) finished() bool {
	if a.err == nil {
		return true
	}
	interrupted := func(e error) bool { return e == context.Canceled || e == ErrClaimLost } //nolint:errorlint // walk visits the whole chain itself, bounded
	if a.panicked || walk(a.err, interrupted) {
		return false
	}
	if c := findControl(a.err); c != nil {
		return c.action != actRetryAfter
	}
	var badResult *badResultError
	return as(a.err, &badResult)
}

// outcome returns how an attempt failed: by a panic, a timeout or an error.
func (a *attempt) outcome() tree.Outcome {
	switch {
	case a.panicked:
		return tree.OutcomePanic
	case errors.Is(a.cause, ErrTimeout):
		return tree.OutcomeTimeout
	}
	return tree.OutcomeError
}

func deadLetter(e store.Ending, reason tree.Reason, outcome tree.Outcome) store.Ending {
	e.End, e.Reason, e.Outcome = store.EndDead, reason, outcome
	return e
}

func clamp(d, limit time.Duration) time.Duration { return max(0, min(d, limit)) }

// as is errors.As on a chain that may refer to itself.
func as[T error](err error, into *T) bool {
	return walk(err, func(e error) bool {
		t, ok := e.(T) //nolint:errorlint // walk visits the whole chain itself, bounded
		if ok {
			*into = t
		}
		return ok
	})
}

// errorText returns err.Error(), tolerating a nil error and a panic.
func errorText(err error) (text string) {
	if err == nil {
		return ""
	}
	defer func() {
		if p := recover(); p != nil {
			text = fmt.Sprintf("%T (its Error method panicked)", err)
		}
	}()
	return err.Error()
}

// endedBy returns why ctx ended, or nil if it has not.
func endedBy(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	return context.Cause(ctx)
}

// whyEnded returns the error for a call interrupted by its context. It matches both ctx.Err(), which callers check for,
// and the more informative cause, such as a handler's timeout or the error of another function in an errgroup.
func whyEnded(ctx context.Context) error {
	err, cause := ctx.Err(), context.Cause(ctx)
	if errors.Is(cause, err) {
		return cause
	}
	return fmt.Errorf("%w: %w", err, cause)
}
