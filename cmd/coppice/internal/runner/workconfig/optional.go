package workconfig

import (
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/tree"
)

// applyOptional gives the job of an optional step its options. Such a step must die of a dead row or child, because waiting for a
// retry would hold up the run. Rows are independent, so they all run before the step's handler fails. The children of a fan-out may
// depend on each other, which rules out a parent that proceeds.
func (s *Step) applyOptional(v value) error {
	switch {
	case !s.Optional:
		return nil
	case s.Job.WaitFor != nil:
		at, _ := v.field("optional")
		return at.errorf(`a step with "wait_for" cannot be optional, because a rejection would not stop later steps; use "skip_on_timeout"`)
	case s.Each != nil:
		s.Job.OnDead = tree.Proceed
	default:
		s.Job.OnDead = tree.Fail
	}
	put(&s.Job.Meta, reserved.Optional, "true")
	return nil
}
