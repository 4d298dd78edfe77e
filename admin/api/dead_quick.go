package api

import (
	"context"
	"errors"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// planInParts responds to a quick request for a plan, or continues one.
func (c *call) planInParts(ctx context.Context, f deadletter.DeadFilter, o deadletter.RestoreOptions, cursor string) (planResult, error) {
	part, err := deadletter.PlanInParts(ctx, c.db, f, o, cursor)
	if errors.Is(err, deadletter.ErrBadPlanCursor) {
		err = invalidAt("body.cursor", err)
	}
	if err != nil {
		return planResult{}, err
	}
	out := planResult{Retry: view.NewRetry(&part.RestorePlan, part.Matched, true), Next: part.Next, AtLeast: part.AtLeast}
	out.Evaluation = c.evaluation
	if out.More = part.Next != ""; out.More {
		out.Planned = &part.Planned
	}
	advice, err := c.ops.AdviseOnRetry(ctx, &part.RestorePlan, f)
	out.SetAdvice(advice)
	out.Unstated = out.UnstatedFindings()
	return out, err
}
