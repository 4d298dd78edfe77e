package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) waiveRoutes() {
	register(s, operation{
		ID: "waiveNeeds", Method: http.MethodPost, Path: "/needs/waive", Nodes: homeNode, Roles: operators, Scoped: true,
		Summary: "Let steps start without their needs, or accept outdated steps",
		Description: "It requires schedule or job, and a reason except in a dry run. It selects only the steps in the caller's queues. " +
			"If the needed schedule is in other queues, give only job.",
	}, waiveNeeds)
}

type waiveRequest struct {
	param.Action
	Schedule string   `json:"schedule,omitempty" minLength:"1" doc:"The schedule that is needed."`
	Step     string   `json:"step,omitempty" minLength:"1" doc:"Only the needs that name this step of it."`
	Periods  []string `json:"periods,omitempty" minItems:"1" doc:"Only these of its periods: values, ranges, or none for the needs without a period."`
	Job      tree.ID  `json:"job,omitempty" minimum:"1" doc:"Only the needs of this step."`
	Outdated bool     `json:"outdated,omitempty" doc:"Accept outdated steps instead."`
	MaxNeeds int      `json:"max_needs,omitempty" minimum:"1" doc:"Refuse to waive more needs than this, which is the count of a dry run."`
	Strict   bool     `json:"strict,omitempty" doc:"Change nothing, and fail, if there is a finding."`
}

func waiveNeeds(ctx context.Context, c *call, in *struct{ Body waiveRequest }) (out view.Waiver, err error) {
	b := in.Body
	options := waits.WaiveOptions{Schedule: b.Schedule, Step: b.Step, Job: b.Job, Outdated: b.Outdated, MaxNeeds: b.MaxNeeds, DryRun: b.DryRun}
	options.Strict = b.Strict
	by, err := c.by(b.Reason)
	if err := cmp.Or(err, bodyProblem(ops.JoinList(&options.Periods, "periods", b.Periods))); err != nil {
		return out, err
	}
	if _, err := c.schedule(ctx, b.Schedule); err != nil && !errors.Is(err, schedule.ErrNotFound) {
		return out, err
	}
	if b.Job != 0 {
		if err := c.checkTrees(ctx, b.Job); err != nil {
			return out, err
		}
	}
	plan, err := c.ops.Waits().PlanWaiver(ctx, options, by)
	if err == nil {
		err = c.checkTrees(ctx, plan.Trees()...)
	}
	if err != nil {
		return out, err
	}
	result, err := plan.Apply(ctx, by)
	return view.NewWaiver(result, b.DryRun), err
}
