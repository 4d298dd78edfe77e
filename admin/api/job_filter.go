package api

import (
	"context"
	"errors"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// parseJobFilter resolves a filter of live jobs or trees. The caller must still narrow its queues with queueFilter.
func (c *call) parseJobFilter(ctx context.Context, in param.JobFilter) (f store.JobFilter, err error) {
	values, now := in.Input(), time.Now()
	if values.HasTimes() {
		if now, err = c.now(ctx); err != nil {
			return f, err
		}
	}
	f, err = values.Parse(now)
	if field, ok := errors.AsType[*input.FieldError](err); ok {
		return f, problemBadFilter.at(c.filterLocation(field.Field), field.Err.Error())
	}
	if id := in.Tree.Get(); err == nil && id != nil {
		if *id < 1 {
			return f, problemBadFilter.at(c.filterLocation("tree"), "expected a job ID")
		}
		roots, err := c.rootsOf(ctx, []tree.ID{*id})
		if err != nil {
			return f, err
		}
		f.RootID = roots[0]
	}
	return f, err
}

// jobFilter resolves a filter for a list, and keeps it to the caller's queues.
func (c *call) jobFilter(ctx context.Context, in param.JobFilter) (store.JobFilter, error) {
	f, err := c.parseJobFilter(ctx, in)
	if err == nil {
		f.Queues, err = c.queueFilter(f.Queues)
	}
	return f, err
}
