package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type jobsPriorityRequest struct {
	param.JobsAction
	Priority int `json:"priority" minimum:"-32768" maximum:"32767" doc:"Lower values run first."`
}

type treesPriorityRequest struct {
	param.TreesAction
	Priority int `json:"priority" minimum:"-32768" maximum:"32767" doc:"Lower values run first."`
}

// bulkAction is an action on many jobs or trees. id and summary have %s for the target.
type bulkAction struct {
	kind        store.BulkKind
	id, summary string
}

func (a bulkAction) operation(title string) operation {
	noun := strings.ToLower(title)
	return operation{
		ID: fmt.Sprintf(a.id, title), Method: http.MethodPost, Path: "/" + noun + "/" + strings.ReplaceAll(string(a.kind), "_", "-"),
		Roles: operators, Scoped: true, Summary: fmt.Sprintf(a.summary, noun),
		Description: "Counts the selection and starts a bulk operation on it, which the answer contains. Whatever matches later is " +
			"not included. IDs that are not live are listed, and are not an error.",
	}
}

func (s *server) jobBulkRoutes() {
	for _, a := range []bulkAction{
		{store.BulkCancel, "cancel%s", "Cancel many %s"},
		{store.BulkHold, "hold%s", "Hold many %s"},
		{store.BulkRelease, "release%s", "Release many %s"},
		{store.BulkRunNow, "run%sNow", "Run many scheduled %s now"},
	} {
		register(s, a.operation("Trees"), func(ctx context.Context, c *call, in *struct{ Body param.TreesAction }) (view.JobBulk, error) {
			return c.runJobBulk(ctx, store.JobBulkSpec{Kind: a.kind, Scope: store.ScopeTree}, in.Body.Jobs())
		})
		register(s, a.operation("Jobs"), func(ctx context.Context, c *call, in *struct{ Body param.JobsAction }) (view.JobBulk, error) {
			return c.runJobBulk(ctx, store.JobBulkSpec{Kind: a.kind, Scope: jobScope(in.Body.Below)}, in.Body)
		})
	}
	a := bulkAction{store.BulkPriority, "set%sPriority", "Set the priority of many %s"}
	register(s, a.operation("Jobs"), func(ctx context.Context, c *call, in *struct{ Body jobsPriorityRequest }) (view.JobBulk, error) {
		spec := store.JobBulkSpec{Kind: a.kind, Scope: jobScope(in.Body.Below), Priority: in.Body.Priority}
		return c.runJobBulk(ctx, spec, in.Body.JobsAction)
	})
	register(s, a.operation("Trees"), func(ctx context.Context, c *call, in *struct{ Body treesPriorityRequest }) (view.JobBulk, error) {
		return c.runJobBulk(ctx, store.JobBulkSpec{Kind: a.kind, Scope: store.ScopeTree, Priority: in.Body.Priority}, in.Body.Jobs())
	})
}

// runJobBulk counts a selection and, unless this is a dry run or nothing matches, starts the operation.
func (c *call) runJobBulk(ctx context.Context, spec store.JobBulkSpec, in param.JobsAction) (out view.JobBulk, err error) {
	by, err := c.by(in.Reason)
	if err != nil {
		return out, err
	}
	if spec.Pace, err = parseRate(in.Rate); err != nil {
		return out, err
	}
	if err := c.selectJobs(ctx, &spec, in); err != nil {
		return out, err
	}
	if err := spec.Check(); err != nil {
		return out, invalid(err)
	}
	counts, err := c.store.CountJobBulk(ctx, spec)
	if err != nil {
		return out, err
	}
	if spec.Kind == store.BulkCancel && spec.Scope == store.ScopeJob && counts.Parents > 0 {
		return out, problemHasChildren.errorf(`%d of the selected jobs have live children; set "below": true to include descendants`,
			counts.Parents)
	}
	out = view.NewJobBulk(spec, counts, in.DryRun)
	if out.AsOf = c.asOf; in.DryRun || counts.Matched == 0 {
		return out, nil
	}
	spec.Owner = c.owner()
	b, err := c.store.StartJobBulk(ctx, spec, by)
	if err == nil {
		out.Bulk = new(view.NewBulk(*c.followBulk(ctx, b)))
	}
	return out, err
}

// selectJobs sets the operation's IDs or filter. For a caller that is limited to queues, a filter is replaced by its current
// matches, whose trees must be within those queues.
func (c *call) selectJobs(ctx context.Context, spec *store.JobBulkSpec, in param.JobsAction) (err error) {
	if (in.IDs == nil) == (in.Filter == nil) {
		return invalidAt("body", errors.New(`expected either "ids" or "filter"`))
	}
	if err := c.pin(ctx, in.Confirmed, in.IDs != nil); err != nil {
		return err
	}
	if spec.IDs, spec.MaxMatched = in.IDs, in.MaxMatched; in.IDs != nil {
		return c.checkTrees(ctx, in.IDs...)
	}
	f, err := c.parseJobFilter(ctx, *in.Filter)
	switch {
	case err != nil:
		return err
	case f.IsZero():
		return problemEmptyFilter.errorf(`the filter is empty; set "all": true to select everything`)
	}
	if excludeLater(&f.CreatedBefore, in.Confirmed); !c.limited() {
		spec.Filter = f
		return nil
	}
	if f.Queues, err = c.queueFilter(f.Queues); err != nil {
		return err
	}
	ids, next, err := c.firstMatches(ctx, f, spec.Scope)
	switch {
	case err != nil:
		return err
	case next != 0:
		return problemScope.errorf("credentials that are limited to queues can select at most %d matches of a filter", store.MaxPage)
	case len(ids) == 0:
		spec.Filter.Queues = []string{} // matches nothing
		return nil
	}
	spec.IDs = ids
	return c.checkTrees(ctx, ids...)
}

// firstMatches lists a page of the live jobs or trees that match f. next is zero if there are no more.
func (c *call) firstMatches(ctx context.Context, f store.JobFilter, scope store.Scope) (ids []tree.ID, next tree.ID, err error) {
	if scope != store.ScopeTree {
		list := input.JobList(f)
		list.Limit = store.MaxPage
		jobs, next, err := c.store.LiveJobs(ctx, list)
		return view.List(jobs, func(j store.LiveRow) tree.ID { return j.ID }), next, err
	}
	if f.States == nil {
		f.States = []tree.State{tree.Ready, tree.Scheduled, tree.Running, tree.Waiting}
	}
	list := input.TreeList(f)
	list.Limit = store.MaxPage
	trees, next, err := c.store.Trees(ctx, list)
	return view.List(trees, func(t store.TreeRow) tree.ID { return t.RootID }), next, err
}
