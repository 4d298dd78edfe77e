package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
)

func (s *server) deadLetterRoutes() {
	register(s, operation{
		ID: "listDeadLetters", Method: http.MethodGet, Path: "/dead-letters", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary:     "List dead letters",
		Description: "Returns summaries, most recent failure first, and the numbers of live and dead jobs in the selected queues.",
	}, listDeadLetters)
	register(s, operation{
		ID: "getDeadLetter", Method: http.MethodGet, Path: "/dead-letters/{id}", Roles: readers, Scoped: true,
		Summary: "Get a dead letter", Description: "Includes its args, and its failed attempts with their stacks.",
	}, getDeadLetter)
	s.deadExportRoutes()
}

type listDeadLettersInput struct {
	param.Columns
	param.DeadFilter
	param.Page
	Oldest bool `query:"oldest" doc:"List the oldest first."`
	Quick  bool `query:"quick" doc:"Examine a bounded number of dead letters. A page may then be short or empty although next is set."`
}

func listDeadLetters(ctx context.Context, c *call, in *listDeadLettersInput) (out view.DeadLetterPage, err error) {
	filter, err := c.deadFilter(ctx, in.DeadFilter)
	if err != nil {
		return out, err
	}
	page := deadletter.Page{Cursor: in.Cursor, Limit: in.Size(), OldestFirst: in.Oldest, Quick: in.Quick}
	entries, next, err := c.ops.DeadLetters(ctx, filter, page)
	if err != nil {
		return out, err
	}
	queues, err := c.queueFilter(in.Queue)
	if err != nil {
		return out, err
	}
	out.DeadLetters = view.NewDeadLetters(entries, next)
	if out.LeftOut, err = c.ops.UnevaluatedOnPage(ctx, filter, page, next); err != nil {
		return out, err
	}
	counts, err := c.ops.CountJobs(ctx, queues)
	out.Counts = view.JobCounts(counts)
	return out, err
}

func getDeadLetter(ctx context.Context, c *call, in *getJobInput) (view.Job, error) {
	job, err := getJob(ctx, c, in)
	if err == nil && job.Place != storetype.PlaceDead {
		err = problemNotDead.errorf("job %d is not a dead letter: it is %s", job.ID, job.State)
	}
	return job, err
}
