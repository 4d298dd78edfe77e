package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/view"
)

func (s *server) deadGroupRoutes() {
	register(s, operation{
		ID: "listDeadLetterGroups", Method: http.MethodGet, Path: "/dead-letters/groups", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary:     "Count dead letters by queue, kind, reason and fingerprint",
		Description: "Largest first. The counts are exact, and a filter on any other field reads every match.",
	}, listDeadGroups)
}

type listDeadGroupsInput struct {
	param.DeadFilter
	Limit int `query:"limit" minimum:"0" doc:"The number of groups: 100 by default, and reduced to 1,000."`
}

func listDeadGroups(ctx context.Context, c *call, in *listDeadGroupsInput) (view.DeadGroups, error) {
	filter, err := c.deadFilter(ctx, in.DeadFilter)
	if err != nil {
		return view.DeadGroups{}, err
	}
	groups, more, err := c.ops.DeadGroups(ctx, filter)
	n := min(len(groups), param.Page{Limit: in.Limit}.Size())
	out := view.NewDeadGroups(groups[:n], more || n < len(groups))
	if err == nil {
		out.LeftOut, err = c.ops.UnevaluatedDead(ctx, filter, false)
	}
	return out, err
}
