package api

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/tree"
)

// A request that waits reads the job at growing intervals. It holds no connection in between.
const (
	firstOutcomePoll = 10 * time.Millisecond
	maxOutcomePoll   = 500 * time.Millisecond
)

func (s *server) jobOutcomeRoutes() {
	register(s, operation{
		ID: "getJobOutcome", Method: http.MethodGet, Path: "/jobs/{id}/outcome", Roles: readers | producers, Scoped: true,
		Summary:     "Wait for a job's outcome",
		Description: "Responds when the job has ended or is stalled, or else with pending after the wait. A job without history is not found.",
	}, getJobOutcome)
}

type jobOutcomeInput struct {
	param.JobPath
	Wait string `query:"wait" doc:"How long to wait: seconds, or a duration such as 20s; reduced to two thirds of the server's timeout."`
}

func getJobOutcome(ctx context.Context, c *call, in *jobOutcomeInput) (view.JobOutcome, error) {
	wait, err := param.Quantity(in.Wait).Duration()
	if err != nil {
		return view.JobOutcome{}, invalidAt("query.wait", err)
	}
	waiting, cancel := context.WithTimeout(ctx, min(wait, c.server.config.Timeout/3*2))
	defer cancel()
	defer context.AfterFunc(c.server.config.Context, cancel)() //nolint:contextcheck // a shutdown ends the wait too
	for polls := 0; ; polls++ {
		out, err := c.jobOutcome(ctx, in.ID)
		if err != nil || out.Outcome != view.OutcomePending || waiting.Err() != nil {
			if err == nil && wait > 0 {
				err = c.server.checkNotRevoked(ctx, c.request, c.Identity)
			}
			return out, err
		}
		_ = backoff.Sleep(waiting, backoff.Delay(firstOutcomePoll, maxOutcomePoll, polls)) // one more read follows the end of the wait
	}
}

// jobOutcome reads a job's outcome. It refuses to pass off a placeholder or a ciphertext as the result.
func (c *call) jobOutcome(ctx context.Context, id tree.ID) (out view.JobOutcome, err error) {
	job, err := c.store.Job(ctx, id)
	if err != nil {
		return out, err
	}
	var stalledBy map[tree.ID]tree.ID
	switch {
	case !c.allows(job.Queue):
		return out, errOutsideQueues(id)
	case job.State == tree.Waiting:
		stalledBy, err = view.StallsForWait(ctx, c.store, job.RootID)
	case payload.IsEncrypted(job.Result):
		return out, problemEncrypted.errorf("job %d has completed, but its result is encrypted", id)
	case string(job.Result) == jobsql.HiddenJSON:
		var hidden []string
		if hidden, err = browse.HiddenQueues(ctx, c.db); slices.Contains(hidden, job.Queue) {
			return out, problemHidden.errorf("job %d has completed, but the results of queue %q are hidden", id, job.Queue)
		}
	}
	if err != nil {
		return out, err
	}
	out = view.NewJobOutcome(job, stalledBy[id])
	err = out.MarkIncomplete(ctx, c.store, job)
	return out, err
}
