package api

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/tree"
)

// concealFindings leaves only the code of a finding that names a schedule which the caller cannot read. A producer can read none.
// The finding stays, because it still makes a strict request fail.
func (c *call) concealFindings(ctx context.Context, findings []*tree.Finding, outlooks []*view.Outlook) {
	mayRead := readers.allows(c.Role)
	if mayRead && !c.limited() {
		return
	}
	hidden := map[string]bool{"": false}
	isHidden := func(ref tree.StepRef) bool {
		if _, known := hidden[ref.Schedule]; !known {
			s, err := c.scheduler().Get(ctx, ref.Schedule)
			hidden[ref.Schedule] = !errors.Is(err, schedule.ErrNotFound) && (err != nil || c.checkSchedule(s.Queues) != nil)
		}
		return hidden[ref.Schedule]
	}
	for _, o := range outlooks {
		if slices.ContainsFunc(o.Releases, isHidden) { // the others may wait through that schedule, and so tell of its needs
			o.Releases = []tree.StepRef{{Schedule: jobsql.Hidden}}
		}
	}
	for _, f := range findings {
		if !mayRead || slices.ContainsFunc(f.Steps, isHidden) || isHidden(tree.StepRef{Schedule: f.Remedy.Schedule}) {
			*f = tree.Finding{
				Code: f.Code, Steps: []tree.StepRef{{Schedule: jobsql.Hidden}}, Stops: f.Stops, Allowed: f.Allowed,
				Text: "the finding " + string(f.Code) + " concerns a schedule that these credentials cannot read",
			}
		}
	}
}

// concealStrict conceals the findings in the error of a request that is strict, or was stopped.
func (c *call) concealStrict(ctx context.Context, err error) error {
	if strict, ok := errors.AsType[*tree.StrictError](err); ok {
		return cmp.Or(c.conceal(ctx, strict), err)
	}
	if stop, ok := errors.AsType[*tree.StopError](err); ok {
		return cmp.Or(c.conceal(ctx, stop), err)
	}
	return err
}
