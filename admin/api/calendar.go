package api

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// calendarRoutes registers what the console's pictures of periods and pipelines read.
func (s *server) calendarRoutes() {
	register(s, operation{
		ID: "getCalendar", Method: http.MethodGet, Path: "/calendar", Nodes: homeNode, Roles: readers, Scoped: true,
		Summary: "Get the periods of schedules on one axis of days",
		Description: "It covers up to 2,000 schedules. They share 100,000 periods equally, but each gets at least its newest 400. " +
			"Schedules outside the caller's queues are left out.",
	}, getCalendar)
	register(s, operation{
		ID: "listNeeds", Method: http.MethodGet, Path: "/needs", Nodes: homeNode, Roles: readers, Scoped: true,
		Summary: "List which schedules need which others", Description: "Schedules outside the caller's queues are left out on both sides.",
	}, listNeeds)
	register(s, operation{
		ID: "listRunNeeds", Method: http.MethodGet, Path: "/schedules/{name}/needs", Nodes: homeNode, Roles: readers, Scoped: true,
		Summary:     "List the steps of a run that wait, are outdated or block other runs",
		Description: "It reads the records of periods, which outlast the history. A tree that is no run of this schedule has no steps.",
	}, listRunNeeds)
	register(s, operation{
		ID: "getRepairProgress", Method: http.MethodGet, Path: "/bulks/{id}/schedules", Nodes: homeNode, Roles: readers, Scoped: true,
		Summary: "List the runs of a bulk rerun by schedule",
	}, getRepairProgress)
}

type calendarInput struct {
	Schedule param.Strings `query:"schedule,explode" doc:"Only these schedules; by default, all that have not been removed."`
	Last     string        `query:"last" doc:"The last day, such as 2026-03-02; by default, today."`
	Days     int           `query:"days" minimum:"1" maximum:"400" default:"14"`
	Problems bool          `query:"problems" doc:"Add the problems of the status about waiting or outdated steps, with their days."`
}

func getCalendar(ctx context.Context, c *call, in *calendarInput) (out view.Calendar, err error) {
	options := schedules.CalendarOptions{Names: in.Schedule, Queues: c.Queues, Days: in.Days}
	if in.Last != "" {
		if options.Last, err = time.Parse(time.DateOnly, in.Last); err != nil || options.Last.Year() < 1970 {
			return out, invalidAt("query.last", errors.New("expected a date that exists, from 1970 on, written as YYYY-MM-DD"))
		}
	}
	return ops.ReadCalendar(ctx, c.db, options, in.Problems)
}

type scheduleLinks struct {
	Needs map[string][]string `json:"needs" doc:"For each schedule that needs others, their names."`
}

func listNeeds(ctx context.Context, c *call, _ *struct{}) (scheduleLinks, error) {
	links, err := c.ops.Waits().Links(ctx)
	return scheduleLinks{links}, err
}

type runNeedsInput struct {
	param.SchedulePath
	Tree tree.ID `query:"tree" minimum:"0" doc:"The root of the run."`
}

type runNeeds struct {
	Steps []tree.StepNeeds `json:"steps" doc:"At most 100."`
}

func listRunNeeds(ctx context.Context, c *call, in *runNeedsInput) (runNeeds, error) {
	if _, err := c.schedule(ctx, in.Name); err != nil {
		return runNeeds{}, err
	}
	steps, err := c.ops.Waits().NotableSteps(ctx, in.Tree, func(s tree.StepNeeds) bool { return s.Schedule == in.Name })
	return runNeeds{append([]tree.StepNeeds{}, steps...)}, err
}

type repairProgress struct {
	Schedules []bulk.ScheduleProgress `json:"schedules" doc:"By name."`
}

func getRepairProgress(ctx context.Context, c *call, in *getBulkInput) (repairProgress, error) {
	if _, err := c.bulk(ctx, in.ID); err != nil {
		return repairProgress{}, err
	}
	progress, err := bulk.ProgressBySchedule(ctx, c.db, in.ID, c.Queues)
	return repairProgress{append([]bulk.ScheduleProgress{}, progress...)}, err
}
