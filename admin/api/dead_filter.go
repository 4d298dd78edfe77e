package api

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/store/deadletter"
	"github.com/coppicehq/coppice/internal/store/lookup"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// deadFilter resolves a filter for reading. It keeps to the caller's queues, and does not search hidden data.
func (c *call) deadFilter(ctx context.Context, in param.DeadFilter) (dlq.Filter, error) {
	selection, err := in.Input().Parse(time.Now())
	if field, ok := errors.AsType[*input.FieldError](err); ok {
		name := cmp.Or(map[string]string{"after": "since", "before": "until"}[field.Field], field.Field)
		return dlq.Filter{}, problemBadFilter.at(c.filterLocation(name), field.Err.Error())
	} else if err != nil {
		return dlq.Filter{}, problemBadFilter.errorf("%v", err)
	}
	var now time.Time
	if selection.Relative() {
		if now, err = c.now(ctx); err != nil {
			return dlq.Filter{}, err
		}
	}
	f := selection.At(now)
	if len(f.AllTexts)+len(f.AllArgs) > 0 {
		f.Queues, err = c.searchableQueues(ctx, f.Queues)
	} else {
		f.Queues, err = c.queueFilter(f.Queues)
	}
	if err != nil {
		return f, err
	}
	if f.AllTexts != nil {
		if f.Reasons, err = c.searchableReasons(ctx, f.Reasons); err != nil {
			return f, err
		}
	}
	if f.RootIDs, err = c.rootsOf(ctx, f.RootIDs); err != nil {
		return f, err
	}
	for i, prefix := range f.Fingerprints {
		if c.limited() {
			break // completing a prefix would reveal the fingerprints of other queues
		}
		matches, err := lookup.Fingerprints(ctx, c.db, prefix, 2)
		if err != nil {
			return f, err
		}
		if f.Fingerprints[i], err = input.Fingerprint(prefix, matches); err != nil {
			return f, problemBadFilter.at(c.filterLocation("fingerprint"), err.Error())
		}
	}
	return f, deadletter.CheckSearchable(ctx, c.db, f)
}

// searchableReasons narrows the reasons of a search in errors. The error of a fail_fast job quotes another job's, which
// may be in a queue that is hidden or not the caller's.
func (c *call) searchableReasons(ctx context.Context, requested []tree.Reason) ([]tree.Reason, error) {
	hidden, err := lookup.HiddenQueues(ctx, c.db)
	if err != nil || len(hidden) == 0 && !c.limited() {
		return requested, err
	}
	if requested == nil {
		requested = tree.Reasons()
	}
	return slices.DeleteFunc(requested, func(r tree.Reason) bool { return r == tree.ReasonFailFast }), nil
}

// filterLocation returns where a field of the request's filter is. field is named like its flag.
func (c *call) filterLocation(field string) string {
	field = strings.ReplaceAll(field, "-", "_")
	if c.request.URL.Query().Has(field) {
		return "query." + field
	}
	return "body.filter." + field
}

// rootsOf returns the roots of the given jobs. An unknown ID is kept: if it was a root, dead letters of its tree may remain.
func (c *call) rootsOf(ctx context.Context, ids []tree.ID) (roots []tree.ID, err error) {
	for _, id := range ids {
		job, err := c.store.Job(ctx, id)
		switch {
		case err == nil:
			id = job.RootID
		case !errors.Is(err, store.ErrNotFound):
			return nil, err
		}
		roots = append(roots, id)
	}
	return slices.Compact(slices.Sorted(slices.Values(roots))), nil
}

// deadSelection resolves the dead letters that an action applies to. The filter selects them in either case; byID says
// that its IDs were listed in the request. For a caller that is limited to queues, the filter is pinned to its current
// matches, whose trees must be within those queues.
func (c *call) deadSelection(ctx context.Context, in param.DeadSelection) (f dlq.Filter, byID bool, err error) {
	if (in.IDs == nil) == (in.Filter == nil) {
		return f, false, invalidAt("body", errors.New(`expected either "ids" or "filter"`))
	}
	if err := c.pin(ctx, in.Confirmed, in.IDs != nil); err != nil {
		return f, false, err
	}
	if in.IDs != nil {
		f.IDs = in.IDs
		return f, true, c.checkTrees(ctx, in.IDs...)
	}
	if selection, err := in.Filter.Input().Parse(time.Now()); err == nil && selection.At(time.Now()).IsZero() {
		return f, false, dlq.ErrAll
	}
	f, err = c.deadFilter(ctx, *in.Filter)
	if excludeLater(&f.FailedBefore, in.Confirmed); err != nil || !c.limited() {
		return f, false, err
	}
	ids, more, err := deadletter.DeadIDs(ctx, c.db, f, nil, dlq.MaxFilterIDs)
	switch {
	case err != nil:
		return f, false, err
	case more != nil:
		return f, false, problemScope.errorf("credentials that are limited to queues can act on fewer than %d dead letters at a time",
			dlq.MaxFilterIDs)
	}
	f.IDs = append([]tree.ID{}, ids...)
	return f, false, c.checkTrees(ctx, ids...)
}
