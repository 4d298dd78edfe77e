package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
)

func (s *server) periodRoutes() {
	register(s, operation{
		ID: "listPeriods", Method: http.MethodGet, Path: "/schedules/{name}/periods", Nodes: homeNode, Roles: readers, Scoped: true,
		Summary: "List a schedule's periods", Description: "The newest is first. The records outlast the history.",
	}, listPeriods)
	register(s, operation{
		ID: "giveUpPeriods", Method: http.MethodPost, Path: "/schedules/{name}/give-up", Nodes: homeNode, Roles: operators, Scoped: true,
		Summary:     "Give up missing periods",
		Description: "It needs a reason, except in a dry run. No job changes, and a run that completes later replaces the decision.",
	}, giveUpPeriods)
}

type listPeriodsInput struct {
	param.SchedulePath
	param.Page
	Missing bool     `query:"missing" doc:"Only the missing periods."`
	Periods []string `query:"period,explode" doc:"Only these periods: values, or ranges such as 2026-03-05..2026-03-07."`
}

type periodList struct {
	Periods []view.SchedulePeriod `json:"periods"`
	Next    string                `json:"next" doc:"The cursor of the next page, or empty."`
}

func listPeriods(ctx context.Context, c *call, in *listPeriodsInput) (out periodList, err error) {
	if _, err := c.schedule(ctx, in.Name); err != nil {
		return out, err
	}
	options := schedules.PeriodOptions{Missing: in.Missing, After: in.Cursor, Limit: in.Size()}
	if err := ops.JoinList(&options.Periods, "period", in.Periods); err != nil {
		return out, invalidAt("query.period", err)
	}
	page, next, err := schedules.Periods(ctx, c.db, in.Name, options)
	return periodList{view.List(page, view.NewSchedulePeriod), next}, err
}

type giveUpRequest struct {
	param.Action
	Periods    []string `json:"periods,omitempty" minItems:"1" doc:"Values, or ranges such as 2026-03-05..2026-03-07. Only the missing ones are given up."`
	Missing    bool     `json:"missing,omitempty" doc:"All missing periods, unless periods is given."`
	MaxPeriods int64    `json:"max_periods,omitempty" minimum:"1" doc:"Refuse to give up more periods than this, which is the count of a dry run."`
}

func giveUpPeriods(ctx context.Context, c *call, in *scheduleInput[giveUpRequest]) (out view.ScheduleGiveUp, err error) {
	s, by, err := c.scheduleToChange(ctx, in.Name, in.Body.Reason)
	if err != nil {
		return out, err
	}
	options := schedules.GiveUpOptions{Missing: in.Body.Missing, MaxPeriods: in.Body.MaxPeriods}
	if err := ops.JoinList(&options.Periods, "periods", in.Body.Periods); err != nil {
		return out, bodyProblem(err)
	}
	if c.limited() { // retries leave out the dead letters of a period that was given up, and these may be in other queues
		options.DryRun = true
		plan, err := schedules.GiveUp(ctx, c.db, in.Name, options, by)
		if err == nil {
			err = c.checkTrees(ctx, plan.FailedRuns...)
		}
		if err != nil {
			return out, err
		}
	}
	options.DryRun = in.Body.DryRun
	result, err := schedules.GiveUp(ctx, c.db, in.Name, options, by)
	out = view.NewScheduleGiveUp(result, in.Body.DryRun)
	if err == nil && in.Body.DryRun {
		out.Blocks, err = c.ops.BlockedByPeriods(ctx, s, out.Periods)
	}
	return out, err
}
