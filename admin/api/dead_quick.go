package api

import (
	"context"
	"errors"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/deadletter"
	"github.com/coppicehq/coppice/internal/view"
)

// quickMatches is how many matches a quick answer covers if it has to read them.
const quickMatches = 2_000

// quickFilter returns f if the tallies count its matches. Otherwise it returns a sample, and whether more may match.
func (c *call) quickFilter(ctx context.Context, f dlq.Filter) (_ dlq.Filter, partial bool, err error) {
	if err := deadletter.Prepare(ctx, c.db, &f); err != nil || deadletter.IsTallied(f) {
		return f, false, err
	}
	return deadletter.Sample(ctx, c.db, f, quickMatches)
}

// quickDeletePlan plans the delete of a sample. partial reports whether even Matched is a lower bound.
func (c *call) quickDeletePlan(ctx context.Context, f dlq.Filter) (plan dlq.DeletePlan, partial bool, err error) {
	if err := deadletter.Prepare(ctx, c.db, &f); err != nil {
		return plan, false, err
	}
	sample, more, err := deadletter.Sample(ctx, c.db, f, quickMatches)
	if err != nil {
		return plan, false, err
	}
	if plan, err = c.letters.PlanDelete(ctx, sample); err != nil || !more {
		return plan, false, err
	}
	plan.AtLeast, plan.Orphans = true, 0 // the sample's children may be among the other matches
	if !deadletter.IsTallied(f) {
		return plan, true, nil
	}
	plan.Matched, err = c.letters.Count(ctx, f)
	return plan, false, err
}

// planInParts answers a quick request for a plan, or continues one.
func (c *call) planInParts(ctx context.Context, f dlq.Filter, o dlq.Options, cursor string) (planResult, error) {
	part, err := deadletter.PlanInParts(ctx, c.db, f, o, cursor)
	if errors.Is(err, deadletter.ErrBadPlanCursor) {
		err = invalidAt("body.cursor", err)
	}
	if err != nil {
		return planResult{}, err
	}
	out := planResult{Retry: view.NewRetry(&part.RestorePlan, part.Matched, true), Next: part.Next, AtLeast: part.AtLeast}
	out.AsOf = c.asOf
	if out.More = part.Next != ""; out.More {
		out.Planned = &part.Planned
	}
	return out, nil
}
