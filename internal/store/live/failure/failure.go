// Package failure decides what becomes of a job whose attempt did not complete. Go workers and remote workers share
// these rules. It performs no I/O.
package failure

import (
	"math/rand/v2"
	"time"

	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

// Cause is why an attempt did not complete.
type Cause uint8

// The causes.
const (
	Error       Cause = iota // an ordinary failure, retried after the backoff
	RetryAfter               // an ordinary failure, retried after Delay
	Fatal                    // the handler gave up
	Snooze                   // the handler asked to run again after Delay
	Postpone                 // an open circuit put the job off by Delay
	Cancel                   // the handler cancelled the job
	Shutdown                 // the worker is stopping
	InStep                   // a once-only effect was in flight
	Undecodable              // the args or another payload cannot be read
	BadResult                // the result cannot be stored
	BadFanOut                // the children cannot be inserted
	Interrupted              // the worker stopped a program that must not start twice
)

// Attempt describes an attempt that did not complete.
type Attempt struct {
	Cause        Cause
	Outcome      tree.Outcome // for Error, RetryAfter and InStep: an error, a timeout or a panic
	Error, Stack string       // need not be cleaned
	Delay        time.Duration
	MinDelay     time.Duration // for Postpone: when the circuit can close at the earliest
	Circuit      string        // for Postpone
	Elapsed      time.Duration // since the claim's AgeLeft was measured
	Backoff      tree.Backoff  // with defaults
}

// Classify returns the outcome to record.
func Classify(c *claim.Claim, a *Attempt) settle.Outcome {
	e := OutcomeOf(c, settle.Retry)
	e.Error, e.Stack = tree.CleanText(a.Error, tree.MaxErrorBytes), tree.CleanText(a.Stack, tree.MaxStackBytes)
	switch a.Cause {
	case InStep:
		return deadLetter(e, tree.ReasonEffectInFlight, a.Outcome)
	case Snooze:
		e.End, e.Delay, e.Error = settle.Snoozed, clamp(a.Delay, tree.MaxDuration), ""
		return e
	case Postpone:
		if c.HasAge && a.Elapsed+a.MinDelay > c.AgeLeft {
			return deadLetter(e, tree.ReasonAgeSpent, tree.OutcomePutOff)
		}
		e.End, e.Delay, e.Error, e.Circuit = settle.Snoozed, a.Delay, "", a.Circuit
		if c.HasAge { // the circuit's backlog may extend past the job's maximum age
			e.Delay = min(e.Delay, max(c.AgeLeft-a.Elapsed, 0))
		}
		return e
	case Cancel:
		e.End = settle.Cancelled
		return e
	case Fatal:
		return deadLetter(e, tree.ReasonFatal, tree.OutcomeError)
	case Undecodable:
		return deadLetter(e, tree.ReasonUndecodable, tree.OutcomeUndecodable)
	case BadResult:
		return deadLetter(e, tree.ReasonBadResult, tree.OutcomeBadResult)
	case BadFanOut:
		return deadLetter(e, tree.ReasonBadFanOut, tree.OutcomeBadFanOut)
	case Interrupted:
		return deadLetter(e, tree.ReasonLost, tree.OutcomeLost)
	case Shutdown:
		e.End, e.Error = settle.Released, ""
		return e
	}
	e.Outcome = a.Outcome
	delay := a.Backoff.Delay(c.Attempt, rand.Float64())
	if a.Cause == RetryAfter {
		delay = clamp(a.Delay, tree.MaxDuration)
	}
	switch {
	case c.Attempt >= c.MaxAttempts:
		return deadLetter(e, tree.ReasonAttemptsSpent, e.Outcome)
	case c.HasAge && a.Elapsed+delay > c.AgeLeft:
		return deadLetter(e, tree.ReasonAgeSpent, e.Outcome)
	}
	e.Delay = delay
	return e
}

// OutcomeOf returns an outcome for the claim with no result, error or delay.
func OutcomeOf(c *claim.Claim, end settle.Kind) settle.Outcome {
	return settle.Outcome{Fence: c.Fence, ParentID: c.ParentID, Round: c.Round, Queue: c.Queue, Keys: c.Keys, End: end}
}

func deadLetter(e settle.Outcome, reason tree.Reason, outcome tree.Outcome) settle.Outcome {
	e.End, e.Reason, e.Outcome = settle.Dead, reason, outcome
	return e
}

func clamp(d, limit time.Duration) time.Duration { return max(0, min(d, limit)) }
