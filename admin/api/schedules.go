package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) scheduleRoutes() {
	register(s, operation{
		ID: "listSchedules", Method: http.MethodGet, Path: "/schedules", Nodes: homeNode, Roles: readers, Scoped: true,
		Summary: "List schedules", Description: "They are ordered by name, and lack their job.",
	}, listSchedules)
	register(s, operation{
		ID: "getSchedule", Method: http.MethodGet, Path: "/schedules/{name}", Nodes: homeNode, Roles: readers, Scoped: true,
		Summary: "Get a schedule, with its recent runs and skipped ticks",
	}, getSchedule)
	register(s, operation{
		ID: "previewTicks", Method: http.MethodGet, Path: "/cron/ticks", Nodes: allNodes, Roles: readers, Scoped: true,
		Summary: "Check a cron expression, and list its next ticks",
	}, previewTicks)
	register(s, operation{
		ID: "createSchedule", Method: http.MethodPost, Path: "/schedules", Nodes: homeNode, Roles: admins, Scoped: true, HasArgs: true,
		Summary:     "Create a schedule",
		Description: "The server does not run ticks; a scheduler does. Times without an offset are in the schedule's zone.",
	}, createSchedule)
	register(s, operation{
		ID: "updateSchedule", Method: http.MethodPost, Path: "/schedules/{name}", Nodes: homeNode, Roles: admins, Scoped: true, HasArgs: true,
		Summary: "Change a schedule", Description: "Omitted settings are kept. A schedule that is declared in code cannot be changed.",
	}, updateSchedule)
	register(s, operation{
		ID: "deleteSchedule", Method: http.MethodPost, Path: "/schedules/{name}/delete", Nodes: homeNode, Roles: admins, Scoped: true,
		Summary: "Delete a schedule and the record of its runs", Description: "Jobs that it inserted are unaffected.",
	}, deleteSchedule)
	s.scheduleActionRoutes()
	s.waiveRoutes()
}

func (c *call) scheduler() *schedule.Scheduler { return schedule.ForStore(c.store, nil) }

// schedule reads a schedule, and refuses it unless all its jobs are in the caller's queues.
func (c *call) schedule(ctx context.Context, name string) (schedule.Schedule, error) {
	s, err := c.scheduler().Get(ctx, name)
	if err != nil {
		return s, err
	}
	return s, c.checkSchedule(s.Queues)
}

func (c *call) checkSchedule(queues []string) error {
	if c.checkQueues(queues...) != nil {
		return problemScope.errorf("the schedule inserts a job into a queue that these credentials do not cover")
	}
	return nil
}

type scheduleList struct {
	Schedules []view.Schedule `json:"schedules"`
	Next      string          `json:"next" doc:"The cursor of the next page, or empty."`
}

type listSchedulesInput struct {
	param.Page
	Search  string `query:"search" doc:"Only schedules that have each of these words in their name, description, kind or queues, in any case."`
	Missing bool   `query:"missing" doc:"Only schedules with missing periods."`
}

func listSchedules(ctx context.Context, c *call, in *listSchedulesInput) (scheduleList, error) {
	rows, next, err := c.scheduler().List(ctx, schedule.ListOptions{
		After: in.Cursor, Limit: in.Size(), Queues: c.Queues, Search: in.Search, Missing: in.Missing,
	})
	if err != nil {
		return scheduleList{}, err
	}
	list, err := ops.DescribeSchedules(ctx, c.db, rows...)
	return scheduleList{list, next}, err
}

type getScheduleInput struct {
	param.SchedulePath
	Runs int `query:"runs" minimum:"0" maximum:"1000" doc:"The most runs and skipped ticks to return; by default, all that are kept."`
}

func getSchedule(ctx context.Context, c *call, in *getScheduleInput) (view.ScheduleDetail, error) {
	s, err := c.schedule(ctx, in.Name)
	if err != nil {
		return view.ScheduleDetail{}, err
	}
	runs, err := c.scheduler().Runs(ctx, in.Name, in.Runs)
	var detail view.ScheduleDetail
	if err == nil {
		detail, err = ops.DescribeSchedule(ctx, c.db, s, runs)
	}
	if err == nil {
		detail.Needs, detail.NeededBy, err = c.ops.Waits().Declared(ctx, in.Name)
	}
	return detail, err
}

type previewTicksInput struct {
	Cron  string `query:"cron" required:"true" doc:"An expression such as 30 2 * * *, @daily or @every 90m."`
	Zone  string `query:"zone" doc:"A time zone such as Europe/Berlin; by default, UTC."`
	After string `query:"after" doc:"A time, which is in the zone unless it has an offset; by default, now."`
	Count int    `query:"count" minimum:"1" maximum:"1000" default:"10"`
}

func previewTicks(ctx context.Context, c *call, in *previewTicksInput) (out view.Ticks, err error) {
	if _, err := cron.LoadZone(in.Zone); err != nil {
		return out, invalidAt("query.zone", err)
	}
	expr, err := cron.Parse(in.Cron, in.Zone)
	if err != nil {
		return out, invalidAt("query.cron", err)
	}
	now, err := c.ops.Now(ctx)
	if err != nil {
		return out, err
	}
	after, err := input.TimeIn(cmp.Or(in.After, "now"), expr.Location(), now, false)
	if err != nil {
		return out, invalidAt("query.after", err)
	}
	return view.NewTicks(expr, after, in.Count), nil
}

type createScheduleRequest struct {
	param.Action
	param.ScheduleSettings
	Name   string      `json:"name" doc:"1 to 128 letters, digits and characters of ._:@-"`
	Cron   string      `json:"cron" doc:"An expression such as 30 2 * * *, @daily or @every 90m, or @manual for no ticks."`
	Job    jobDocument `json:"job"`
	Paused bool        `json:"paused,omitempty" doc:"Create it paused."`
}

func createSchedule(ctx context.Context, c *call, in *struct{ Body createScheduleRequest }) (out view.ScheduleChange, err error) {
	by, err := c.by(in.Body.Reason)
	if err := cmp.Or(err, c.checkScheduledJob(ctx, in.Body.Job.data)); err != nil {
		return out, err
	}
	now, err := c.ops.Now(ctx)
	if err != nil {
		return out, err
	}
	def := schedule.Definition{Name: in.Body.Name, Paused: in.Body.Paused}
	var s schedule.Schedule
	if err = in.Body.Form(in.Body.Cron, in.Body.Job.data).Apply(&def, now); err == nil {
		err = c.server.plaintext.CheckDefinition(ctx, c.store, schedule.Definition{}, def)
	}
	switch {
	case err != nil:
	case in.Body.DryRun:
		s, err = schedules.PreviewCreate(ctx, c.db, def, by)
	default:
		s, err = c.scheduler().Create(ctx, def, by)
	}
	if err != nil {
		return out, bodyProblem(err)
	}
	return view.ScheduleChange{DryRun: in.Body.DryRun, Changed: true, Schedule: view.NewSchedule(s), Warnings: schedules.Warnings(def, s.UpdatedAt)}, nil
}

// checkScheduledJob validates a document, and refuses one that the caller could not insert.
func (c *call) checkScheduledJob(ctx context.Context, document []byte) error {
	if err := treedoc.CheckSize(document, schedules.MaxDocumentBytes, schedules.MaxJobs); err != nil {
		return invalidAt("body.job", fmt.Errorf("%w; let a handler fan out instead", err))
	}
	plan, err := planScheduledJob(document)
	if err != nil {
		return err
	}
	return cmp.Or(c.checkInsert(plan), c.checkNeededSchedules(ctx, plan))
}

func planScheduledJob(document []byte) (*tree.Plan, error) {
	_, plan, err := treedoc.PlanJob(document)
	if invalid, ok := errors.AsType[*treedoc.Error](err); ok {
		return nil, problemInvalidJob.at(strings.TrimSuffix("body.job."+invalid.Path, "."), invalid.Problem)
	}
	return plan, err
}

type scheduleInput[Body any] struct {
	param.SchedulePath
	Body Body
}

type updateScheduleRequest struct {
	param.Action
	param.ScheduleSettings
	Cron string      `json:"cron,omitempty" minLength:"1" doc:"A new expression, which applies from now on."`
	Job  jobDocument `json:"job,omitempty"`

	IfUpdatedAt time.Time `json:"if_updated_at,omitzero" required:"false" doc:"The updated_at that the edit was made from. If it has changed, the response is 409."`
}

func updateSchedule(ctx context.Context, c *call, in *scheduleInput[updateScheduleRequest]) (out view.ScheduleChange, err error) {
	before, by, err := c.scheduleToChange(ctx, in.Name, in.Body.Reason)
	if err == nil {
		err = schedules.CheckSeen(in.Body.IfUpdatedAt, before.UpdatedAt)
	}
	if err == nil && in.Body.Job.data != nil {
		err = c.checkScheduledJob(ctx, in.Body.Job.data)
	}
	if err != nil {
		return out, err
	}
	now, err := c.ops.Now(ctx)
	if err != nil {
		return out, err
	}
	var edited schedule.Definition // unlike the result, it has the job of a hidden queue
	edit := func(def *schedule.Definition) error {
		if c.limited() { // the job may have changed before the schedule was locked
			plan, err := planScheduledJob(def.Document)
			if err != nil || c.checkSchedule(plan.Queues()) != nil {
				return problemScope.errorf("the schedule's job cannot be checked against the queues of these credentials")
			}
		}
		err := in.Body.Form(in.Body.Cron, in.Body.Job.data).Apply(def, now)
		edited = *def
		return err
	}
	if err := c.server.plaintext.CheckUpdate(ctx, c.store, in.Name, edit, by); err != nil {
		return out, bodyProblem(err)
	}
	var s schedule.Schedule
	if in.Body.DryRun || c.limited() {
		if s, err = schedules.PreviewUpdate(ctx, c.db, in.Name, edit, by); err == nil {
			err = c.checkRuns(ctx, in.Name, s.Overlap)
		}
	}
	if err == nil && !in.Body.DryRun {
		if err = schedules.UpdateSeen(ctx, c.db, in.Name, in.Body.IfUpdatedAt, edit, by); err == nil {
			s, err = c.scheduler().Get(ctx, in.Name)
		}
	}
	if err != nil {
		return out, bodyProblem(err)
	}
	out = view.ScheduleChange{DryRun: in.Body.DryRun, Changed: !s.UpdatedAt.Equal(before.UpdatedAt), Schedule: view.NewSchedule(s)}
	out.Warnings = schedules.Warnings(edited, s.UpdatedAt)
	return out, nil
}

func deleteSchedule(ctx context.Context, c *call, in *scheduleInput[param.Action]) (out view.ScheduleChange, err error) {
	s, by, err := c.scheduleToChange(ctx, in.Name, in.Body.Reason)
	var warnings []string
	if err == nil {
		warnings, err = c.ops.WarnOfDelete(ctx, in.Name)
	}
	switch {
	case err != nil:
	case in.Body.DryRun:
		err = schedules.PreviewDelete(ctx, c.db, in.Name)
	default:
		err = c.scheduler().Delete(ctx, in.Name, by)
	}
	return view.ScheduleChange{DryRun: in.Body.DryRun, Changed: true, Schedule: view.NewSchedule(s), Warnings: warnings}, err
}

// scheduleToChange reads a schedule that the caller may use, and checks the reason for changing it.
func (c *call) scheduleToChange(ctx context.Context, name, reason string) (s schedule.Schedule, by schedule.By, err error) {
	if by, err = c.by(reason); err == nil {
		s, err = c.schedule(ctx, name)
	}
	return s, by, err
}
