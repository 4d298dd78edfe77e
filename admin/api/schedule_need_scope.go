package api

import (
	"context"
	"errors"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/tree"
)

// checkNeededSchedules refuses a need of a schedule that the caller cannot read. Checking that need would reveal its steps.
func (c *call) checkNeededSchedules(ctx context.Context, plan *tree.Plan) error {
	if !c.limited() {
		return nil
	}
	checked := map[string]bool{}
	for i := range plan.Specs {
		for _, need := range plan.Specs[i].Needs() {
			if need.Previous || checked[need.Schedule] {
				continue
			}
			checked[need.Schedule] = true
			switch s, err := c.scheduler().Get(ctx, need.Schedule); {
			case errors.Is(err, schedule.ErrNotFound):
			case err != nil:
				return err
			case c.checkSchedule(s.Queues) != nil:
				return problemScope.errorf("the needed schedule %s has a queue that these credentials do not cover", need.Schedule)
			}
		}
	}
	return nil
}
