package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) jobRoutes() {
	register(s, operation{
		ID: "listJobs", Method: http.MethodGet, Path: "/jobs", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary: "List live jobs", Description: "Oldest first.",
	}, listJobs)
	register(s, operation{
		ID: "getJob", Method: http.MethodGet, Path: "/jobs/{id}", Roles: readers, Scoped: true,
		Summary: "Get a job", Description: "The job may be live, dead or in the history.",
	}, getJob)
	register(s, operation{
		ID: "explainJob", Method: http.MethodGet, Path: "/jobs/{id}/explain", Roles: readers,
		Summary: "Explain why a job is not running",
	}, explainJob)
}

type listJobsInput struct {
	param.Columns
	param.Page
	param.JobFilter
}

func listJobs(ctx context.Context, c *call, in *listJobsInput) (out view.Jobs, err error) {
	selected, err := c.jobFilter(ctx, in.JobFilter)
	if err != nil {
		return out, err
	}
	f := ops.JobList(selected)
	f.Limit = in.Size()
	var cursor string
	if f.After, cursor, err = spanningCursor[tree.ID](in.Page); err != nil {
		return out, err
	}
	page, err := c.ops.LiveJobs(ctx, f, cursor)
	out = view.NewJobs(page.Rows, page.Next)
	out.NextCursor, out.LeftOut = page.Cursor, page.LeftOut
	return out, err
}

type getJobInput struct {
	param.JobPath
	Failures int `query:"failures" default:"100" minimum:"0" doc:"How many failed attempts to return, newest first; reduced to 1,000."`
}

func getJob(ctx context.Context, c *call, in *getJobInput) (out view.Job, err error) {
	job, failed, err := jobsql.ReadJobAndErrors(ctx, pgdb.Of(c.store), in.ID, in.Failures)
	if err != nil {
		return out, err
	}
	if !c.allows(job.Queue) {
		return out, errOutsideQueues(in.ID)
	}
	var stalledBy map[tree.ID]tree.ID
	if job.State == tree.Waiting {
		stalledBy, err = c.store.StalledJobs(ctx, job.RootID)
	}
	if err != nil {
		return out, err
	}
	out = view.NewJob(job, stalledBy[in.ID], failed[:min(in.Failures, len(failed))])
	if err := c.ops.AddJobNeeds(ctx, &out); err != nil {
		return out, err
	}
	if err := c.ops.AddJobWarnings(ctx, &out); err != nil {
		return out, err
	}
	return c.ops.WithDismissal(ctx, out)
}

// errOutsideQueues refuses a job without naming its queue.
func errOutsideQueues(id tree.ID) error {
	return problemScope.errorf("job %d is in a queue that these credentials do not cover", id)
}

func explainJob(ctx context.Context, c *call, in *param.JobPath) (view.Explanation, error) {
	e, err := c.store.Explain(ctx, in.ID)
	if err != nil {
		return view.Explanation{}, err
	}
	return view.NewExplanation(e), nil
}
