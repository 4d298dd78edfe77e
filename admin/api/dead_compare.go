package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/dlq/dlqtype"
)

func (s *server) compareRoutes() {
	register(s, operation{
		ID: "compareDeadLetters", Method: http.MethodGet, Path: "/dead-letters/compare", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary:     "Show what dead letters have in common",
		Description: "Lists the fields of args, tags, workers and versions that distinguish the matches from completed jobs of their kind.",
	}, compareDeadLetters)
}

func compareDeadLetters(ctx context.Context, c *call, in *struct{ param.DeadFilter }) (dlqtype.Comparison, error) {
	filter, err := c.deadFilter(ctx, in.DeadFilter)
	if err == nil {
		err = c.reportUnevaluated(ctx, filter)
	}
	if err != nil {
		return dlqtype.Comparison{}, err
	}
	return c.ops.Compare(ctx, filter, c.Queues)
}
