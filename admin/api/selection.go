package api

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// deadFilter resolves a filter for reading.
func (c *call) deadFilter(ctx context.Context, in param.DeadFilter) (deadletter.DeadFilter, error) {
	f, err := c.ops.DeadFilter(ctx, param.Values(in), c.restrictDead)
	return f, c.filterProblem(err)
}

// jobFilter resolves a filter of live jobs or trees, and keeps it to the caller's queues.
func (c *call) jobFilter(ctx context.Context, in param.JobFilter) (storetype.JobFilter, error) {
	f, err := c.ops.JobFilter(ctx, param.Values(in))
	if err == nil {
		f.Where, err = where.Restrict(f.Where, c.Queues)
	}
	if err == nil {
		f.Queues, err = c.queueFilter(f.Queues)
	}
	return f, c.filterProblem(err)
}

// filterProblem locates an error about one field of the request's filter.
func (c *call) filterProblem(err error) error {
	field, ok := errors.AsType[*input.FieldError](err)
	if !ok {
		return err
	}
	name, in := strings.ReplaceAll(field.Field, "-", "_"), "body.filter."
	if c.request.URL.Query().Has(name) {
		in = "query."
	}
	return problemBadFilter.at(in+name, field.Err.Error())
}

// checkSelection validates the selection of an action. For a filter, it sets c.evaluation and the bounds of c.ops, so it must
// be called before the filter is resolved.
func checkSelection[In, F any](
	ctx context.Context, c *call, ids []tree.ID, filter *In, bounds param.Confirmed,
	fields []ops.Field, parse func(ops.Values, time.Time) (F, error), isZero func(F) bool,
) error {
	switch {
	case (ids == nil) == (filter == nil):
		return invalidAt("body", errors.New(`expected either "ids" or "filter"`))
	case ids != nil && bounds != param.Confirmed{}:
		return invalidAt("body", errors.New("as_of and max_matched apply to a filter, not to ids"))
	case ids != nil:
		return c.checkTrees(ctx, ids...)
	}
	if err := c.setBounds(ctx, bounds); err != nil {
		return err
	}
	values := param.Values(*filter)
	if f, err := parse(values, c.evaluation.AsOf); err == nil && isZero(f) { // before the caller's queues are added
		return dlq.ErrAll
	}
	for _, name := range values.Ignored(fields) {
		c.ops.Warn(fmt.Sprintf("%q: false is no condition, so the selection includes what %[1]q: true matches", name))
	}
	return nil
}

// setBounds keeps an action by filter to what its dry run counted.
func (c *call) setBounds(ctx context.Context, bounds param.Confirmed) error {
	now, err := c.ops.Now(ctx)
	if err != nil {
		return err
	}
	if bounds.AsOf != nil {
		if bounds.AsOf.After(now) || bounds.AsOf.Unix() <= 0 {
			return invalidAt("body.as_of", errors.New("is in the future or before 1970; pass the as_of of a dry run"))
		}
		c.ops.AsOf, now = *bounds.AsOf, *bounds.AsOf
	}
	c.ops.MaxMatched, c.evaluation.AsOf = bounds.MaxMatched, now
	return nil
}

// selectDead begins an action on dead letters, and resolves its selection. For a caller that is limited to queues, a filter
// is pinned to its current matches, whose trees must be within those queues.
func (c *call) selectDead(ctx context.Context, in param.DeadSelection, action param.Action) (ops.DeadSelection, error) {
	if !c.limited() { // otherwise the warnings would reveal the errors of other queues
		c.ops.OnUnknown = func(field, value string) {
			c.ops.Warn(fmt.Sprintf("no dead letter has the %s %q", field, value))
		}
	}
	sel, err := c.resolveDead(ctx, in, action, false)
	if err == nil && len(sel.Filter.Causes)+len(sel.Filter.ExcludeCauses) > 0 {
		err = c.ops.PinCauses(ctx, &sel.Filter)
	}
	return sel, err
}

// resolveDead is selectDead without the warnings of unknown causes, which take a search for each variant. With quick,
// it also bounds the count of unevaluated dead letters.
func (c *call) resolveDead(ctx context.Context, in param.DeadSelection, action param.Action, quick bool) (sel ops.DeadSelection, err error) {
	if err := c.begin(action); err != nil {
		return sel, err
	}
	err = checkSelection(ctx, c, in.IDs, in.Filter, in.Confirmed, ops.DeadFields(), ops.ParseDeadFilter, deadletter.DeadFilter.IsZero)
	if err != nil || in.IDs != nil { // allowsBulk needs the queues
		return ops.DeadSelection{Filter: deadletter.DeadFilter{IDs: in.IDs, Queues: slices.Clone(c.Queues)}, ByID: true}, err
	}
	if sel.Filter, err = c.deadFilter(ctx, *in.Filter); err != nil {
		return sel, err
	}
	if c.evaluation.LeftOut, err = c.ops.UnevaluatedDead(ctx, sel.Filter, quick); err != nil || !c.limited() {
		return sel, c.filterProblem(err)
	}
	ids, more, err := c.matchesOfNodes(ctx, deadletter.MaxFilterIDs, func(node *call) ([]tree.ID, bool, error) {
		ids, next, err := deadletter.DeadIDs(ctx, node.db, sel.Filter, nil, deadletter.MaxFilterIDs)
		return ids, next != nil, err
	})
	switch {
	case err != nil:
		return sel, err
	case more:
		return sel, problemScope.errorf("credentials that are limited to queues can act on fewer than %d dead letters at a time",
			deadletter.MaxFilterIDs)
	}
	sel.Filter.All = sel.Filter.IDs == nil // the caller has not named the rejections among them
	sel.Filter.IDs = append([]tree.ID{}, ids...)
	return sel, c.checkTrees(ctx, ids...)
}

// selectJobs returns the IDs or the filter of an action on live jobs. For a caller that is limited to queues, a filter is
// replaced by its current matches, whose trees must be within those queues.
func (c *call) selectJobs(ctx context.Context, scope store.Scope, in param.JobsAction) (ids []tree.ID, f storetype.JobFilter, err error) {
	err = checkSelection(ctx, c, in.IDs, in.Filter, in.Confirmed, ops.JobFields(), ops.ParseJobFilter, control.IsZeroFilter)
	if err != nil || in.IDs != nil {
		return in.IDs, f, err
	}
	if f, err = c.jobFilter(ctx, *in.Filter); err != nil || !c.limited() {
		return nil, f, err
	}
	if c.evaluation.LeftOut, err = c.ops.UnevaluatedLive(ctx, f, scope); err != nil { // a plan by ID cannot count them
		return nil, f, c.filterProblem(err)
	}
	ids, more, err := c.matchesOfNodes(ctx, store.MaxPage, func(node *call) ([]tree.ID, bool, error) {
		ids, next, err := node.firstMatches(ctx, f, scope)
		return ids, next != 0, err
	})
	switch {
	case err != nil:
		return nil, f, err
	case more:
		return nil, f, problemScope.errorf("credentials that are limited to queues can select at most %d matches of a filter", store.MaxPage)
	case len(ids) == 0:
		return nil, storetype.JobFilter{Queues: []string{}}, nil // matches nothing
	}
	return ids, storetype.JobFilter{}, c.checkTrees(ctx, ids...)
}

// matchesOfNodes joins the matches that list finds on each node. It reports whether a node has more, or they exceed limit.
func (c *call) matchesOfNodes(ctx context.Context, limit int, list func(*call) ([]tree.ID, bool, error)) ([]tree.ID, bool, error) {
	var cut atomic.Bool
	lists, err := ops.Each(ctx, c.ops, func(node *ops.Session) ([]tree.ID, error) {
		ids, more, err := list(c.on(node))
		cut.CompareAndSwap(false, more)
		return ids, err
	})
	ids := slices.Concat(lists...)
	return ids, cut.Load() || len(ids) > limit, err
}

// firstMatches lists a page of the live jobs or trees that match f. next is zero if there are no more.
func (c *call) firstMatches(ctx context.Context, f storetype.JobFilter, scope store.Scope) (ids []tree.ID, next tree.ID, err error) {
	if scope != store.ScopeTree {
		list := ops.JobList(f)
		list.Limit = store.MaxPage
		jobs, next, err := c.store.LiveJobs(ctx, list)
		return view.List(jobs, func(j store.LiveRow) tree.ID { return j.ID }), next, err
	}
	if f.States == nil {
		f.States = []tree.State{tree.Ready, tree.Scheduled, tree.Running, tree.Waiting}
	}
	list := ops.TreeList(f)
	list.Limit = store.MaxPage
	trees, next, err := c.store.Trees(ctx, list)
	return view.List(trees, func(t store.TreeRow) tree.ID { return t.RootID }), next, err
}
