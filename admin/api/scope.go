package api

import (
	"context"
	"net/http"
	"slices"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// limited reports whether the caller is limited to queues. If it is not, the checks in this file pass without a query.
func (c *call) limited() bool { return c.Queues != nil }

// allows reports whether the caller may use a queue.
func (c *call) allows(queue string) bool { return !c.limited() || slices.Contains(c.Queues, queue) }

// checkQueues refuses queues that the caller may not use.
func (c *call) checkQueues(queues ...string) error {
	for _, queue := range queues {
		if !c.allows(queue) {
			return problemScope.errorf("these credentials do not cover the queue %q", queue)
		}
	}
	return nil
}

// queueFilter returns the queues that a list must keep to: those requested, or else the caller's. Nil means all, and
// an empty list none.
func (c *call) queueFilter(requested []string) ([]string, error) {
	if requested == nil {
		return slices.Clone(c.Queues), nil
	}
	return requested, c.checkQueues(requested...)
}

// checkTrees refuses unless the whole trees of the given jobs are in the caller's queues. Every action on a job needs
// it, because actions reach parents and children. Unknown jobs pass.
//
// A tree's failure job counts as part of it for every action that could lead to its insert, now or after a retry or rerun.
func (c *call) checkTrees(ctx context.Context, ids ...tree.ID) error {
	if !c.limited() {
		return nil
	}
	return c.ops.IDsByNode(ctx, ids, func(node *ops.Session, ids []tree.ID) error { return c.on(node).checkTreesOnNode(ctx, ids) })
}

func (c *call) checkTreesOnNode(ctx context.Context, ids []tree.ID) error {
	span, err := browse.TreesOutside(ctx, c.db, ids, c.Queues)
	switch {
	case err != nil:
		return err
	case span.Outside:
		return problemScope.errorf("a selected job, or another job of its tree, is in a queue that these credentials do not cover")
	case span.Partial:
		return problemScope.errorf("the selected trees have more than %d jobs, too many to check against the queues of these credentials",
			browse.MaxTreeRows)
	case c.cannotFailTrees || c.request.Method == http.MethodGet || c.request.Method == http.MethodHead:
		return nil
	}
	outside, err := onfailure.Outside(ctx, c.db, ids, c.Queues)
	if outside {
		return problemScope.errorf("the failure job of a selected tree is in a queue that these credentials do not cover")
	}
	return err
}

// searchableQueues narrows the result of queueFilter for a search in args or errors, whose matches would reveal the data
// of hidden queues. It refuses a hidden queue that was requested by name.
func (c *call) searchableQueues(ctx context.Context, requested []string) ([]string, error) {
	queues, err := c.queueFilter(requested)
	if err != nil {
		return nil, err
	}
	hidden, err := c.ops.HiddenQueues(ctx)
	if err != nil || len(hidden) == 0 {
		return queues, err
	}
	isHidden := func(queue string) bool { return slices.Contains(hidden, queue) }
	if i := slices.IndexFunc(requested, isHidden); i >= 0 {
		return nil, problemHidden.errorf("the queue %q is hidden, so its args and errors cannot be searched", requested[i])
	}
	if queues == nil {
		known, err := ops.Each(ctx, c.ops, func(node *ops.Session) ([]string, error) { return browse.KnownQueues(ctx, c.on(node).db) })
		if err != nil {
			return nil, err
		}
		queues = slices.Compact(slices.Sorted(slices.Values(slices.Concat(known...))))
	}
	return slices.DeleteFunc(append([]string{}, queues...), isHidden), nil
}

// searchableReasons narrows the reasons of a search in errors. The error of a fail_fast job quotes another job's, which
// may be in a queue that is hidden or not the caller's.
func (c *call) searchableReasons(ctx context.Context, requested []tree.Reason) ([]tree.Reason, error) {
	hidden, err := c.ops.HiddenQueues(ctx)
	if err != nil || len(hidden) == 0 && !c.limited() {
		return requested, err
	}
	if requested == nil {
		requested = tree.Reasons()
	}
	return slices.DeleteFunc(requested, func(r tree.Reason) bool { return r == tree.ReasonFailFast }), nil
}

// restrictDead keeps a filter to the caller's queues, and from searching hidden data.
func (c *call) restrictDead(ctx context.Context, f *deadletter.DeadFilter) (err error) {
	if f.Where, err = where.Restrict(f.Where, c.Queues); err != nil {
		return err
	}
	if len(f.AllTexts)+len(f.AllArgs) > 0 {
		f.Queues, err = c.searchableQueues(ctx, f.Queues)
	} else {
		f.Queues, err = c.queueFilter(f.Queues)
	}
	if err == nil && f.AllTexts != nil {
		f.Reasons, err = c.searchableReasons(ctx, f.Reasons)
	}
	return err
}

// checkRuns refuses to have a schedule start runs that would cancel or replace a job outside the caller's queues. An earlier
// run may have fanned out to any queue, or stem from another definition.
func (c *call) checkRuns(ctx context.Context, name string, overlap schedule.OverlapPolicy) error {
	if !c.limited() {
		return nil
	}
	reached, err := browse.ReplacedBySchedule(ctx, c.db, name)
	var runs []schedule.Run
	if err == nil && overlap == schedule.OverlapCancel {
		runs, err = c.scheduler().Runs(ctx, name, 0)
	}
	if err != nil {
		return err
	}
	for _, run := range runs {
		if run.State == schedule.RunRunning || run.State == schedule.RunStalled {
			reached = append(reached, run.JobID)
		}
	}
	if err = c.checkTrees(ctx, reached...); isType[*problem](err) {
		return problemScope.errorf("a new run would cancel or replace other jobs: %v", err)
	}
	return err
}

// checkBulkTrees is checkTrees for one of the caller's bulk operations, whose trees may have grown since it started.
func (c *call) checkBulkTrees(ctx context.Context, id dlqtype.BulkID) error {
	if !c.limited() {
		return nil
	}
	if err := c.ops.RequireAll(ctx); err != nil {
		return err
	}
	b, err := bulk.Get(ctx, c.db, id)
	switch {
	case err != nil || b.State.Ended():
		return err
	case b.Live == nil && b.Rerun == nil:
		return c.checkTrees(ctx, b.Filter.IDs...)
	}
	c.cannotFailTrees = b.Live != nil && b.Kind != store.BulkCancel && b.Kind != store.BulkMove
	ids, err := ops.Each(ctx, c.ops, func(node *ops.Session) ([]tree.ID, error) { return browse.BulkEntries(ctx, c.on(node).db, id) })
	if err != nil {
		return err
	}
	return c.checkTrees(ctx, slices.Concat(ids...)...)
}
