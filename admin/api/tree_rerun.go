package api

import (
	"cmp"
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/where"
)

func (s *server) treeRerunRoutes() {
	register(s, operation{
		ID: "rerunTree", Method: http.MethodPost, Path: "/trees/{id}/rerun", Roles: operators, Scoped: true,
		Summary: "Run a tree again, whole or from one job",
		Description: "Inserts a new tree that repeats the job, its descendants, its dependents and its ancestors' finalizers, and reuses " +
			"the other results. The old tree must have no live jobs, unless it is stalled and replace is set. Each request makes another tree.",
	}, rerunTree)
	register(s, operation{
		ID: "rerunTrees", Method: http.MethodPost, Path: "/trees/rerun", Nodes: allNodes, Roles: operators, Scoped: true,
		Summary: "Run the trees of matching jobs again",
		Description: "Starts a bulk operation that reruns each tree once, oldest first. A tree that cannot be rerun is a refusal, not an " +
			"error. Repeating the request repeats only the reruns that died, or were cancelled before any job had completed, unless again is set.",
	}, rerunTrees)
	s.downstreamRoutes()
}

type rerunRequest struct {
	param.Action
	From *string `json:"from,omitempty" doc:"A job's id or key, which id: or key: may precede. Default: the whole tree."`
	param.TreeRerun
}

func newRerun(from *string, o param.TreeRerun) ops.Rerun {
	r := ops.Rerun{Start: from}
	r.Options = o.Options()
	r.Replace = o.Replace
	return r
}

func rerunTree(ctx context.Context, c *call, in *jobActionInput[rerunRequest]) (out view.Rerun, err error) {
	if err := c.begin(in.Body.Action); err != nil {
		return out, err
	}
	if err := c.checkTrees(ctx, in.ID); err != nil {
		return out, err
	}
	r := newRerun(in.Body.From, in.Body.TreeRerun)
	r.Tree = in.ID
	plan, err := c.ops.PlanRerun(ctx, r)
	if err != nil {
		return out, err
	}
	err = plan.Apply(ctx)
	return plan.Result, err
}

type rerunsRequest struct {
	param.Action
	param.Confirmed
	param.TreeRerun
	Where []string `json:"where" minItems:"1" doc:"Conditions that one job of the tree must meet, as in a search, such as result.rows=10000."`
	From  *string  `json:"from,omitempty" doc:"The key of the job to start from. Default: the whole tree."`

	Again bool `json:"again,omitempty" doc:"Accept trees that have been rerun before, or that stem from a bulk rerun."`

	Rate   param.Quantity `json:"rate,omitempty" doc:"The maximum trees per second, or a rate such as 30/min."`
	Canary *canaryRequest `json:"canary,omitempty" doc:"Rerun a few trees first, and continue only if they succeed."`
}

type rerunsInput struct{ Body rerunsRequest }

func rerunTrees(ctx context.Context, c *call, input *rerunsInput) (out view.Reruns, err error) {
	in := input.Body
	r := newRerun(in.From, in.TreeRerun)
	r.Queues = c.Queues
	r.Again = in.Again
	if r.Where, err = where.Restrict(in.Where, c.Queues); err != nil {
		return out, err
	}
	if r.Pace, err = parseRate(in.Rate); err != nil {
		return out, err
	}
	r.Canary, err = in.Canary.parse()
	if err := cmp.Or(err, c.begin(in.Action), c.setBounds(ctx, in.Confirmed)); err != nil {
		return out, err
	}
	p, err := c.ops.PlanReruns(ctx, r)
	if err != nil {
		return out, err
	}
	if err := c.checkTrees(ctx, p.Result.Selected...); err != nil {
		return out, err
	}
	err = apply(ctx, c, p, p.Result.SetBulk)
	p.Result.AsOf = c.evaluation.AsOf
	return p.Result, err
}
