package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
)

func (s *server) runGridRoutes() {
	const pages = "A page has at most 300 steps, failed ones first, and fewer runs if they have many steps. " +
		"Runs that leave the caller's queues are omitted."
	register(s, operation{
		ID: "getScheduleGrid", Method: http.MethodGet, Path: "/schedules/{name}/grid", Nodes: allNodes, Roles: readers, Scoped: true,
		Summary: "List the runs and skipped ticks of a schedule, with their steps", Description: pages,
	}, getScheduleGrid)
	register(s, operation{
		ID: "getPipelineGrid", Method: http.MethodGet, Path: "/pipelines/{name}/grid", Nodes: allNodes, Roles: readers, Scoped: true,
		Summary: "List the runs of a pipeline file, with their steps", Description: "It includes runs that no schedule started. " + pages,
	}, getPipelineGrid)
	register(s, operation{
		ID: "getTimeline", Method: http.MethodGet, Path: "/trees/{id}/timeline", Roles: readers, Scoped: true,
		Summary:     "Get the times at which a job's children waited and ran, and their longest path",
		Description: "Returns at most 500 children, and prefers failed ones and those on the path.",
	}, getTimeline)
}

type gridInput struct {
	param.Page
	Name string `path:"name" doc:"The name of the schedule or pipeline."`
	Only string `query:"only" enum:"runs,skipped" doc:"Only runs, or only skipped ticks."`
}

func getScheduleGrid(ctx context.Context, c *call, in *gridInput) (view.RunGrid, error) {
	return c.grid(ctx, in, false)
}

func getPipelineGrid(ctx context.Context, c *call, in *gridInput) (view.RunGrid, error) {
	return c.grid(ctx, in, true)
}

// grid reads a grid, unless the name is that of a schedule that the caller may not use.
func (c *call) grid(ctx context.Context, in *gridInput, pipeline bool) (view.RunGrid, error) {
	if c.limited() {
		home, err := cluster.Home(ctx, c.db)
		if err == nil {
			_, err = c.on(c.ops.On(home)).schedule(ctx, in.Name)
		}
		if err != nil && !errors.Is(err, schedule.ErrNotFound) {
			return view.RunGrid{}, err
		}
	}
	return c.ops.RunGrid(ctx, ops.GridRequest{
		Name: in.Name, Pipeline: pipeline, Only: in.Only, Queues: c.Queues, Cursor: in.Cursor, Limit: in.Size(),
	})
}

func getTimeline(ctx context.Context, c *call, in *param.JobPath) (view.RunTimeline, error) {
	if err := c.checkTrees(ctx, in.ID); err != nil {
		return view.RunTimeline{}, err
	}
	return view.ReadTimeline(ctx, c.store, in.ID)
}
