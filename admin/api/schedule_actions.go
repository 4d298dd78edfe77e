package api

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) scheduleActionRoutes() {
	register(s, operation{
		ID: "pauseSchedule", Method: http.MethodPost, Path: "/schedules/{name}/pause", Nodes: homeNode, Roles: operators, Scoped: true,
		Summary: "Pause a schedule", Description: "The reason is its note. Runs in progress continue, and a backfill waits.",
	}, pauseSchedule)
	register(s, operation{
		ID: "resumeSchedule", Method: http.MethodPost, Path: "/schedules/{name}/resume", Nodes: homeNode, Roles: operators, Scoped: true,
		Summary: "Resume a schedule", Description: "The ticks of the pause are recorded as skipped.",
	}, resumeSchedule)
	register(s, operation{
		ID: "triggerSchedule", Method: http.MethodPost, Path: "/schedules/{name}/trigger", Nodes: homeNode, Roles: operators, Scoped: true,
		Summary: "Run a schedule now",
		Description: "The run may be skipped or queued. It is only requested if a program declares the schedule, until that starts it. " +
			"If the run of a pipeline file could be skipped, the call waits up to three seconds for a worker to decide.",
	}, triggerSchedule)
	register(s, operation{
		ID: "backfillSchedule", Method: http.MethodPost, Path: "/schedules/{name}/backfill", Nodes: homeNode, Roles: operators, Scoped: true,
		Summary:     "Run a schedule's past ticks",
		Description: "Schedulers run them, oldest first, and the schedule has the progress. Times without an offset are in its zone.",
	}, backfillSchedule)
	register(s, operation{
		ID: "cancelBackfill", Method: http.MethodPost, Path: "/schedules/{name}/backfill/cancel", Nodes: homeNode, Roles: operators, Scoped: true,
		Summary: "End a schedule's backfill", Description: "Runs that it has started continue.",
	}, cancelBackfill)
	s.periodRoutes()
}

func pauseSchedule(ctx context.Context, c *call, in *scheduleInput[param.Action]) (view.ScheduleChange, error) {
	s, by, err := c.scheduleToChange(ctx, in.Name, in.Body.Reason)
	changed := s.PausedAt.IsZero() || s.Note != by.Reason
	if err == nil && !in.Body.DryRun {
		s, err = c.scheduler().Pause(ctx, in.Name, by)
	}
	return view.ScheduleChange{DryRun: in.Body.DryRun, Changed: changed, Schedule: view.NewSchedule(s)}, err
}

func resumeSchedule(ctx context.Context, c *call, in *scheduleInput[param.Action]) (view.ScheduleChange, error) {
	s, by, err := c.scheduleToChange(ctx, in.Name, in.Body.Reason)
	changed := !s.PausedAt.IsZero()
	if err == nil && changed {
		err = c.checkRuns(ctx, in.Name, s.Overlap)
	}
	var lifts []storetype.Pause
	if err == nil {
		lifts, err = c.scheduler().Pauses(ctx, in.Name)
	}
	if err == nil && !in.Body.DryRun {
		s, err = c.scheduler().Resume(ctx, in.Name, by)
	}
	return view.ScheduleChange{DryRun: in.Body.DryRun, Changed: changed, Schedule: view.NewSchedule(s), Lifts: lifts}, err
}

type triggerRequest struct {
	param.Action
	Overlap string            `json:"overlap,omitempty" doc:"Replaces the schedule's policy for this run: skip, queue, wait, cancel or allow."`
	Params  map[string]string `json:"params,omitempty" doc:"Values for declared params. The others get their defaults."`
	Strict  bool              `json:"strict,omitempty" doc:"Change nothing if there is a finding, and fail if the run is skipped."`
	Allow   tree.Allow        `json:"allow,omitempty" doc:"The codes of the findings that do not stop the run. plaintext: params need no keys."`
}

func triggerSchedule(ctx context.Context, c *call, in *scheduleInput[triggerRequest]) (out view.ScheduleTrigger, err error) {
	s, by, err := c.scheduleToChange(ctx, in.Name, in.Body.Reason)
	if err != nil {
		return out, err
	}
	overlap, err := ops.ParseOverlap(in.Body.Overlap)
	if err != nil {
		return out, invalidAt("body.overlap", err)
	}
	if err := schedules.CheckGiven(s.Params, in.Body.Params); err != nil {
		return out, problemInvalid.at("body.params", err.Error()).locate(err)
	}
	if s.State == schedule.Removed {
		return out, problemScheduleState.errorf("the schedule was removed from the program that declared it")
	}
	if err := c.checkRuns(ctx, in.Name, cmp.Or(overlap, s.Overlap)); err != nil {
		return out, err
	}
	waiting, err := schedules.WaitingRunsOf(ctx, c.db, in.Name, in.Body.Params)
	if err == nil && cmp.Or(overlap, s.Overlap) == schedule.OverlapCancel { // an inserted run may be in other queues
		err = c.checkTrees(ctx, waiting...)
	}
	if err != nil {
		return out, err
	}
	if out, err = ops.PlanTrigger(ctx, c.store, s, overlap, waiting...); err != nil {
		return out, err
	}
	if err := c.plaintextGuard(in.Body.Allow).CheckTrigger(ctx, c.store, s, in.Body.Params); err != nil {
		return out, err
	}
	options := schedule.TriggerOptions{Overlap: overlap, Params: in.Body.Params, DryRun: in.Body.DryRun, Strict: in.Body.Strict, Allow: in.Body.Allow}
	run, err := c.scheduler().TriggerWith(ctx, in.Name, options, by)
	out.Findings = run.Findings()
	if err != nil || options.DryRun {
		return out, err
	}
	run = ops.AwaitWorker(ctx, c.scheduler(), s, overlap, run)
	out.DryRun = false
	out.Run = new(view.NewScheduleRun(run))
	return out, schedules.CheckNotSkipped(run, options.Strict)
}

type backfillRequest struct {
	param.Action
	From  string         `json:"from,omitempty" minLength:"1" doc:"The first time or date of the range, or an age such as 3d. Required without periods or missing."`
	To    string         `json:"to,omitempty" minLength:"1" doc:"The last time or date of the range; by default, now."`
	Pace  param.Quantity `json:"pace,omitempty" doc:"Ticks to start per second, or a rate such as 30/min; by default, the schedule's."`
	Rerun bool           `json:"rerun,omitempty" doc:"Include ticks that have already run."`

	Periods  []string `json:"periods,omitempty" minItems:"1" doc:"Only these periods: values, or ranges such as 2026-03-05..2026-03-07."`
	Missing  bool     `json:"missing,omitempty" doc:"Only the missing periods. To confirm a dry run, also pass its periods."`
	Skip     []string `json:"skip,omitempty" doc:"The keys of steps to leave out of every run."`
	Repeat   []string `json:"repeat,omitempty" doc:"The keys of once-only steps that run although their work has happened."`
	MaxTicks int64    `json:"max_ticks,omitempty" minimum:"1" doc:"Refuse to run more ticks than this, which is the count of a dry run."`
	Strict   bool     `json:"strict,omitempty" doc:"Fail and start nothing if there is a finding, or a period is left out."`

	RepeatOnceOnly bool `json:"repeat_once_only,omitempty" doc:"Accept that once-only effects of earlier runs happen again. Otherwise such a backfill is refused."`

	Allow tree.Allow `json:"allow,omitempty" doc:"The codes of the findings that stop no period."`
}

func backfillSchedule(ctx context.Context, c *call, in *scheduleInput[backfillRequest]) (out view.ScheduleBackfill, err error) {
	s, by, err := c.scheduleToChange(ctx, in.Name, in.Body.Reason)
	if err == nil {
		err = c.checkRuns(ctx, in.Name, schedule.OverlapQueue) // a backfill waits for the runs in progress
	}
	var now time.Time
	if err == nil {
		now, err = c.ops.Now(ctx)
	}
	if err != nil {
		return out, err
	}
	form := ops.BackfillForm{
		From: in.Body.From, To: in.Body.To, Pace: string(in.Body.Pace), Periods: in.Body.Periods, Skip: in.Body.Skip, Repeat: in.Body.Repeat,
		Missing: in.Body.Missing, Rerun: in.Body.Rerun,
	}
	options, err := form.Parse(s.Definition, now)
	if err != nil {
		return out, bodyProblem(err)
	}
	options.MaxTicks = in.Body.MaxTicks
	options.RepeatOnceOnly = in.Body.RepeatOnceOnly
	if c.limited() { // an earlier run of a period may be in other queues than the schedule is now
		options.DryRun = true
		plan, err := c.scheduler().Backfill(ctx, in.Name, schedule.BackfillOptions(options), by)
		if err == nil {
			err = c.checkTrees(ctx, plan.Preview.UnfinishedTrees...)
		}
		if err != nil {
			return out, err
		}
	}
	options.DryRun = in.Body.DryRun
	options.Strict = in.Body.Strict
	options.Allow = in.Body.Allow.String()
	backfill, err := c.scheduler().Backfill(ctx, in.Name, schedule.BackfillOptions(options), by)
	if c.limited() { // those steps may be in any queue
		backfill.Outdates = 0
	}
	return view.NewBackfillPlan(in.Name, backfill), err
}

func cancelBackfill(ctx context.Context, c *call, in *scheduleInput[param.Action]) (out view.ScheduleBackfill, err error) {
	s, by, err := c.scheduleToChange(ctx, in.Name, in.Body.Reason)
	switch {
	case err != nil:
		return out, err
	case !in.Body.DryRun:
		backfill, err := c.scheduler().CancelBackfill(ctx, in.Name, by)
		return view.NewScheduleBackfill(backfill), err
	case s.Backfill == nil || !s.Backfill.FinishedAt.IsZero():
		return out, problemScheduleState.errorf("the schedule has no backfill in progress with runs left to start")
	}
	return view.NewScheduleBackfill(*s.Backfill), nil
}
