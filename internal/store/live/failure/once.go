package failure

import (
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/periods/once"
	"github.com/coppicehq/coppice/tree"
)

// OfOnce returns the outcome of a once-only job that must not run.
func OfOnce(c *claim.Claim, a once.Answer) settle.Outcome {
	switch a.Verdict {
	case once.Skip:
		o := OutcomeOf(c, settle.Completed)
		o.Error = a.Why
		o.Result = a.Result
		return o
	case once.Ask:
		return Classify(c, &Attempt{Cause: InStep, Outcome: tree.OutcomeError, Error: a.Why})
	case once.Unreadable:
		return Classify(c, &Attempt{Cause: Undecodable, Error: a.Why})
	case once.Release, once.Run, once.Locked:
	}
	o := OutcomeOf(c, settle.Released)
	o.Delay = a.Delay
	return o
}
