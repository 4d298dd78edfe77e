package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/store"
)

func (s *server) statsRoutes() {
	register(s, operation{
		ID: "getStats", Method: http.MethodGet, Path: "/stats", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary:     "Get throughput, failures, queue depth and waiting time",
		Description: "Returns a point for every step, at most 1,500. The last step is still in progress.",
	}, getStats)
}

type getStatsInput struct {
	Range   param.Quantity `query:"range" doc:"How far back to read, such as 6h or 7d: an hour by default, and at most 90 days."`
	Step    param.Quantity `query:"step" doc:"Whole minutes, or whole hours for a range over 48 hours. By default it suits the range."`
	Queue   param.Strings  `query:"queue,explode" doc:"Only these queues."`
	ByQueue bool           `query:"by_queue" doc:"Also return the points of the 20 busiest queues."`
}

func getStats(ctx context.Context, c *call, in *getStatsInput) (out view.Stats, err error) {
	f := store.StatsFilter{ByQueue: in.ByQueue}
	if f.Range, err = in.Range.Duration(); err != nil {
		return out, invalidAt("query.range", err)
	}
	if f.Step, err = in.Step.Duration(); err != nil {
		return out, invalidAt("query.step", err)
	}
	if f.Queues, err = c.queueFilter(in.Queue); err != nil {
		return out, err
	}
	stats, err := c.ops.Stats(ctx, f)
	return view.NewStats(stats), err
}
