package engine

import "slices"

// An attempt has one outcome, but errors.Join lets a handler return several. In errors.Join(err, FanOut(...)), the fan-out would
// hide that half of a listing is missing. So a control error that records no failure applies only if nothing else would be lost.

// controlOf returns the control error that decides the outcome of err. It returns nil if err is nil or an ordinary failure.
func controlOf(err error) *controlError {
	controls, hasOthers := branchesOf(err)
	if i := slices.IndexFunc(controls, func(c *controlError) bool { return !c.isDecision() }); i >= 0 {
		return controls[i]
	}
	if hasOthers || len(controls) == 0 {
		return nil
	}
	first := controls[0]
	conflicts := func(c *controlError) bool { return c != first && (c.action != first.action || c.action == actFanOut) }
	if slices.ContainsFunc(controls, conflicts) {
		return nil
	}
	return first
}

// isDecision reports whether c is [Snooze], [Cancel], [Skip] or [FanOut], which record no failure.
func (c *controlError) isDecision() bool {
	return c.action == actSnooze || c.action == actCancel || c.action == actSkip || c.action == actFanOut
}

// branchesOf returns the outermost control error of each branch of err's chain, from left to right, and whether any branch has none.
// An error that merely wraps another adds context to it, and is no branch of its own. It visits at most maxChain errors.
func branchesOf(err error) (controls []*controlError, hasOthers bool) {
	left := maxChain
	var visit func(error)
	visit = func(e error) {
		for e != nil && left > 0 {
			left--
			if c, ok := any(e).(*controlError); ok {
				controls = append(controls, c)
				return
			}
			many, one := unwrap(e)
			if len(many) > 0 {
				for _, branch := range many {
					if branch != nil {
						visit(branch)
					}
				}
				return
			}
			e = one
		}
		hasOthers = true
	}
	if err != nil {
		visit(err)
	}
	return controls, hasOthers
}

// explainJoin adds to a handler's error why a control error in it has no effect, if that is so.
func explainJoin(err error) error {
	if controlOf(err) == nil && find[controlError](err) != nil {
		return &joinError{err}
	}
	return err
}

// joinError is the failure of an attempt whose handler has joined a decision with something else.
type joinError struct{ err error }

func (e *joinError) Error() string {
	return errorText(e.err) + "\ncoppice: the attempt failed, because FanOut, Skip, Snooze and Cancel cannot be joined with an error " +
		"or another outcome; return one of them alone"
}

func (e *joinError) Unwrap() error { return e.err }
