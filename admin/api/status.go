package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/inspect/summary"
)

func (s *server) statusRoutes() {
	register(s, operation{
		ID: "getStatus", Method: http.MethodGet, Path: "/status", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary: "Summarize what needs attention",
		Description: "Returns dead letters by cause, stalled, held and incomplete trees, orphans, paused queues, workers and bulk " +
			"operations, and problems such as unhandled kinds, backlogs, blocked schedules and coming purges. " +
			"A count with at_least stopped at its limit. Bulk operations are listed only if all queues are selected.",
	}, getStatus)
}

type getStatusInput struct {
	Queue param.Strings `query:"queue,explode" doc:"Only these queues."`
}

func getStatus(ctx context.Context, c *call, in *getStatusInput) (view.Status, error) {
	queues, err := c.queueFilter(in.Queue)
	if err != nil {
		return view.Status{}, err
	}
	status, err := c.ops.Status(ctx, queues)
	if err != nil {
		return view.Status{}, err
	}
	if c.Queues != nil { // such a caller can neither list workers nor read the audit log
		summary.HideWorkers(status.Status)
		for i := range status.Problems {
			status.Problems[i].Change, status.Problems[i].OtherHolds = nil, nil
		}
	}
	return status.View(), nil
}
