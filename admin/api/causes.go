package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

func (s *server) causeRoutes() {
	register(s, operation{
		ID: "listCauses", Method: http.MethodGet, Path: "/dead-letters/causes", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary:     "Count dead letters by cause",
		Description: "Returns the largest causes first. To select a cause or a variant, add its id to the same filter as cause.",
	}, listCauses)
}

type listCausesInput struct {
	param.DeadFilter
	Limit int  `query:"limit" minimum:"0" doc:"The number of causes: 100 by default, and reduced to 1,000."`
	Quick bool `query:"quick" doc:"If the matches must be read to be counted, count at most 2,000 among 20,000 dead letters."`
}

type causesResult struct {
	view.DeadCauses
	Partial bool `json:"partial" doc:"With quick: only a sample was counted, so more dead letters and causes may match."`
}

func listCauses(ctx context.Context, c *call, in *listCausesInput) (out causesResult, err error) {
	ctx = deadletter.ClassifyOnce(ctx)
	filter, err := c.deadFilter(ctx, in.DeadFilter)
	if err != nil {
		return out, err
	}
	leftOut, err := c.ops.UnevaluatedDead(ctx, filter, in.Quick)
	if err == nil && in.Quick {
		filter, out.Partial, err = c.ops.QuickFilter(ctx, filter)
	}
	if err != nil {
		return out, err
	}
	list, err := c.ops.Breakdown(ctx, filter, jobsql.PageSize(in.Limit))
	if err != nil {
		return out, err
	}
	out.DeadCauses = view.NewDeadCauses(list)
	out.LeftOut = leftOut
	for i := range out.Causes {
		out.Causes[i].Sampled = out.Causes[i].Sampled || out.Partial
	}
	return out, nil
}
