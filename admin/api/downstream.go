package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) downstreamRoutes() {
	const description = "Starts a bulk rerun that also repeats the steps that needed this work, and the steps after them, each once and in " +
		"order. Runs outside the queues of the credentials are neither listed nor repeated. "
	register(s, operation{
		ID: "rerunDownstream", Method: http.MethodPost, Path: "/trees/rerun/downstream", Nodes: allNodes, Roles: operators, Scoped: true,
		Summary:     "Rerun scheduled runs and what was built on them",
		Description: description + "For a tree that has already been rerun, only outdated steps run, unless again is set.",
	}, rerunDownstream)
	register(s, operation{
		ID: "backfillDownstream", Method: http.MethodPost, Path: "/schedules/{name}/backfill/downstream", Nodes: homeNode, Roles: operators, Scoped: true,
		Summary:     "Backfill periods and what was built on them",
		Description: description + "For a period that has run, only outdated steps run, unless rerun is set.",
	}, backfillDownstream)
}

type rerunDownstreamRequest struct {
	param.Action
	param.Rerun
	param.Downstream
	Tree  tree.ID        `json:"tree,omitempty" minimum:"1" doc:"A run, whose jobs may have expired. Required without where."`
	Where []string       `json:"where,omitempty" minItems:"1" doc:"Conditions that one job of each run must meet, as in a search."`
	From  *string        `json:"from,omitempty" doc:"The job to start from, as in a rerun. Default: the whole tree."`
	Again bool           `json:"again,omitempty" doc:"Repeat the selected work even if a later run has done so."`
	Rate  param.Quantity `json:"rate,omitempty" doc:"The maximum trees per second, or a rate such as 30/min."`
}

type rerunDownstreamInput struct{ Body rerunDownstreamRequest }

func rerunDownstream(ctx context.Context, c *call, input *rerunDownstreamInput) (out view.Downstream, err error) {
	in := input.Body
	r := newRerun(in.From, param.TreeRerun{Rerun: in.Rerun})
	r.Tree = in.Tree
	r.Again = in.Again
	if in.Where != nil {
		r.Where, err = where.Restrict(in.Where, c.Queues)
	} else if in.Tree != 0 {
		err = c.checkTrees(ctx, in.Tree)
	}
	if err == nil {
		r.Pace, err = parseRate(in.Rate)
	}
	if err != nil {
		return out, err
	}
	return c.repeatDownstream(ctx, in.Action, in.Downstream, r)
}

type backfillDownstreamRequest struct {
	param.Action
	param.Repetition
	param.Downstream
	From    string         `json:"from,omitempty" minLength:"1" doc:"As in a backfill."`
	To      string         `json:"to,omitempty" minLength:"1" doc:"As in a backfill."`
	Periods []string       `json:"periods,omitempty" minItems:"1" doc:"As in a backfill."`
	Missing bool           `json:"missing,omitempty" doc:"As in a backfill."`
	Rerun   bool           `json:"rerun,omitempty" doc:"Include ticks that have already run."`
	Pace    param.Quantity `json:"pace,omitempty" doc:"The maximum trees per second, or a rate such as 30/min."`
}

func backfillDownstream(ctx context.Context, c *call, input *scheduleInput[backfillDownstreamRequest]) (out view.Downstream, err error) {
	in := input.Body
	s, _, err := c.scheduleToChange(ctx, input.Name, in.Reason)
	if err != nil {
		return out, err
	}
	now, err := c.ops.Now(ctx)
	if err != nil {
		return out, err
	}
	form := ops.BackfillForm{From: in.From, To: in.To, Pace: string(in.Pace), Periods: in.Periods, Skip: in.Skip, Missing: in.Missing, Rerun: in.Rerun}
	form.Repeat = in.Repeat
	options, err := form.Parse(s.Definition, now)
	if err != nil {
		return out, bodyProblem(err)
	}
	r := ops.BackfillDownstream(input.Name, options)
	r.RepeatOnceOnly, r.Strict, r.Allow = in.RepeatOnceOnly, in.Strict, in.Allow
	return c.repeatDownstream(ctx, in.Action, in.Downstream, r)
}

func (c *call) repeatDownstream(ctx context.Context, action param.Action, in param.Downstream, d ops.Rerun) (out view.Downstream, err error) {
	if err := c.begin(action); err != nil {
		return out, err
	}
	d.PlanDigest = in.PlanDigest
	d.MaxSteps = in.MaxSteps
	p, err := c.ops.PlanDownstream(ctx, d)
	if err != nil {
		return out, err
	}
	var trees []tree.ID // the plan has checked the queues of their steps, but not of the jobs below those
	for _, r := range p.Result.Runs {
		if r.Tree != 0 {
			trees = append(trees, r.Tree)
		}
	}
	for _, l := range p.Result.LeftOut {
		if l.Tree != 0 {
			trees = append(trees, l.Tree)
		}
	}
	if err := c.checkTrees(ctx, trees...); err != nil {
		return out, err
	}
	err = apply(ctx, c, p, p.Result.SetBulk)
	return p.Result, err
}
