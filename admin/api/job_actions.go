package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type jobActionRequest struct {
	param.Action
	Below bool `json:"below,omitempty" doc:"Include the job's descendants."`
}

type treePriorityRequest struct {
	param.Action
	Priority int `json:"priority" minimum:"-32768" maximum:"32767" doc:"Lower values run first."`
}

type jobPriorityRequest struct {
	param.Action
	Below    bool `json:"below,omitempty" doc:"Include the job's descendants."`
	Priority int  `json:"priority" minimum:"-32768" maximum:"32767" doc:"Lower values run first."`
}

type jobsPriorityRequest struct {
	param.JobsAction
	Priority int `json:"priority" minimum:"-32768" maximum:"32767" doc:"Lower values run first."`
}

type treesPriorityRequest struct {
	param.TreesAction
	Priority int `json:"priority" minimum:"-32768" maximum:"32767" doc:"Lower values run first."`
}

type jobActionInput[Body any] struct {
	param.JobPath
	Body Body
}

// jobAction makes the routes of an action. Their bodies differ, so that each accepts only the fields that apply.
type jobAction struct{ ops.JobAction }

func (s *server) jobActionRoutes() {
	s.jobEditRoutes()
	for _, action := range ops.JobActions() {
		a := jobAction{action}
		a.routesForOne(s)
		if a.Bulk != "" {
			a.routesForMany(s)
		}
	}
}

func (a jobAction) routesForOne(s *server) {
	on := func(title, noun string) operation {
		return a.operation(title, "a "+noun, "/"+noun+"s/{id}/", a.Description)
	}
	onJob, onTree := on("Job", "job"), on("Tree", "tree")
	switch {
	case a.JobOnly:
		register(s, onJob, func(ctx context.Context, c *call, in *jobActionInput[param.Action]) (view.JobAction, error) {
			return c.changeJob(ctx, a.change(store.ScopeJob, 0), in.ID, in.Body)
		})
	case a.Bulk == store.BulkMove:
		a.moveRoutesForOne(s, onJob, onTree)
	case a.TakesPriority:
		register(s, onJob, func(ctx context.Context, c *call, in *jobActionInput[jobPriorityRequest]) (view.JobAction, error) {
			return c.changeJob(ctx, a.change(jobScope(in.Body.Below), in.Body.Priority), in.ID, in.Body.Action)
		})
		register(s, onTree, func(ctx context.Context, c *call, in *jobActionInput[treePriorityRequest]) (view.JobAction, error) {
			return c.changeJob(ctx, a.change(store.ScopeTree, in.Body.Priority), in.ID, in.Body.Action)
		})
	default:
		register(s, onJob, func(ctx context.Context, c *call, in *jobActionInput[jobActionRequest]) (view.JobAction, error) {
			return c.changeJob(ctx, a.change(jobScope(in.Body.Below), 0), in.ID, in.Body.Action)
		})
		register(s, onTree, func(ctx context.Context, c *call, in *jobActionInput[param.Action]) (view.JobAction, error) {
			return c.changeJob(ctx, a.change(store.ScopeTree, 0), in.ID, in.Body)
		})
	}
}

func (a jobAction) routesForMany(s *server) {
	const description = "Counts the selection and starts a bulk operation on it, which the response contains. Whatever matches later is " +
		"not included. IDs that are not live are listed, and are not an error."
	onJobs, onTrees := a.operation("Jobs", "many jobs", "/jobs/", description), a.operation("Trees", "many trees", "/trees/", description)
	onJobs.Nodes, onTrees.Nodes = allNodes, allNodes
	if a.Bulk == store.BulkMove {
		a.moveRoutesForMany(s, onJobs, onTrees)
		return
	}
	if a.TakesPriority {
		register(s, onTrees, func(ctx context.Context, c *call, in *struct{ Body treesPriorityRequest }) (view.JobBulk, error) {
			return c.changeJobs(ctx, a.change(store.ScopeTree, in.Body.Priority), in.Body.Jobs())
		})
		register(s, onJobs, func(ctx context.Context, c *call, in *struct{ Body jobsPriorityRequest }) (view.JobBulk, error) {
			return c.changeJobs(ctx, a.change(jobScope(in.Body.Below), in.Body.Priority), in.Body.JobsAction)
		})
		return
	}
	register(s, onTrees, func(ctx context.Context, c *call, in *struct{ Body param.TreesAction }) (view.JobBulk, error) {
		return c.changeJobs(ctx, a.change(store.ScopeTree, 0), in.Body.Jobs())
	})
	register(s, onJobs, func(ctx context.Context, c *call, in *struct{ Body param.JobsAction }) (view.JobBulk, error) {
		return c.changeJobs(ctx, a.change(jobScope(in.Body.Below), 0), in.Body)
	})
}

func (a jobAction) operation(title, target, prefix, description string) operation {
	return operation{
		ID: fmt.Sprintf(a.OperationID, title), Method: http.MethodPost, Path: prefix + a.Name, Roles: operators, Scoped: true,
		Summary: fmt.Sprintf(a.Summary, target), Description: description,
	}
}

func (a jobAction) change(scope store.Scope, priority int) ops.JobChange {
	return ops.JobChange{JobAction: a.JobAction, Scope: scope, Priority: priority}
}

func jobScope(below bool) store.Scope {
	if below {
		return store.ScopeBranch
	}
	return store.ScopeJob
}

func (c *call) changeJob(ctx context.Context, r ops.JobChange, id tree.ID, in param.Action) (out view.JobAction, err error) {
	c.cannotFailTrees = !r.Destructive && r.Bulk != store.BulkMove
	if err := cmp.Or(c.begin(in), c.checkTarget(r.To), c.checkTrees(ctx, id)); err != nil {
		return out, err
	}
	p, err := c.ops.PlanJob(ctx, r, id)
	if err != nil {
		return out, err
	}
	err = p.Apply(ctx)
	return p.Result, err
}

func (c *call) changeJobs(ctx context.Context, r ops.JobChange, in param.JobsAction) (out view.JobBulk, err error) {
	c.cannotFailTrees = !r.Destructive && r.Bulk != store.BulkMove
	c.ops.Destroys = r.Destructive
	r.Pace, err = parseRate(in.Rate)
	if err := cmp.Or(c.begin(in.Action), c.checkTarget(r.To), err); err != nil {
		return out, err
	}
	ids, f, err := c.selectJobs(ctx, r.Scope, in)
	if err != nil {
		return out, err
	}
	p, err := c.ops.PlanJobs(ctx, r, ids, f)
	if err != nil {
		return out, c.filterProblem(err)
	}
	err = apply(ctx, c, p, p.Result.SetBulk)
	c.evaluation.Unevaluated += p.Result.Unevaluated
	p.Result.Evaluation = c.evaluation
	return p.Result, err
}
