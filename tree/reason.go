package tree

// Reason records why a job went to the dead-letter queue. New values may be added, but existing ones never change their
// meaning.
type Reason string

// The reasons of dead letters.
const (
	ReasonFatal         Reason = "fatal"          // the handler returned engine.Fatal
	ReasonAttemptsSpent Reason = "attempts_spent" // attempts exhausted: the last allowed attempt failed
	ReasonAgeSpent      Reason = "age_spent"      // the next retry would be past the job's max age
	ReasonUndecodable   Reason = "undecodable"    // the args do not decode into the handler's type; bytes intact
	ReasonBadResult     Reason = "bad_result"     // the result cannot be stored: too large, NUL, or not JSON
	ReasonBadFanOut     Reason = "bad_fan_out"    // the children that the handler requested are invalid
	ReasonLost          Reason = "lost"           // its worker died during the last attempt, or under LostDeadLetter
	ReasonFailFast      Reason = "fail_fast"      // it or an ancestor has the policy Fail and a child that died
	ReasonByHand        Reason = "by_hand"        // manual: an operator sent it there
	ReasonNeverSealed   Reason = "never_sealed"   // it or an ancestor was still open at its seal deadline
	// ReasonEffectInFlight means that an attempt ended during a once-only effect, which may or may not have taken effect.
	// It is also the reason of a once-only job ([Once], [OnceFor]) whose work may have happened.
	ReasonEffectInFlight Reason = "effect_in_flight"
	// ReasonRejected means that the signal for a [WaitFor] step was a rejection.
	ReasonRejected Reason = "rejected"
	// ReasonSignalTimeout means that no signal arrived for a [WaitFor] step within its timeout.
	ReasonSignalTimeout Reason = "signal_timeout"
	// ReasonNeedTimeout means that a [Need] of the step was not met within its timeout.
	ReasonNeedTimeout Reason = "need_timeout"
)

// Reasons returns all reasons.
func Reasons() []Reason {
	return []Reason{
		ReasonFatal, ReasonAttemptsSpent, ReasonAgeSpent, ReasonUndecodable, ReasonBadResult, ReasonBadFanOut,
		ReasonLost, ReasonFailFast, ReasonNeverSealed, ReasonByHand, ReasonEffectInFlight, ReasonRejected, ReasonSignalTimeout, ReasonNeedTimeout,
	}
}

// Outcome describes how one attempt failed, as recorded in job_errors.
type Outcome string

// The outcomes of failed attempts.
const (
	OutcomeError       Outcome = "error"       // the handler returned an error
	OutcomeTimeout     Outcome = "timeout"     // the job's own timeout ended it
	OutcomePanic       Outcome = "panic"       // the handler panicked; its stack is kept
	OutcomeUndecodable Outcome = "undecodable" // the args did not decode
	OutcomeBadResult   Outcome = "bad_result"  // the result could not be stored
	OutcomeBadFanOut   Outcome = "bad_fan_out" // the fan-out could not be inserted
	OutcomePutOff      Outcome = "put_off"     // deferred: the job did not run, and its circuit was open past its maximum age
	OutcomeLost        Outcome = "lost"        // its worker died, or lost the claim
)
