package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/view"
)

func (s *server) treeLimitRoutes() {
	register(s, operation{
		ID: "limitTree", Method: http.MethodPost, Path: "/trees/{id}/limit", Roles: operators, Scoped: true,
		Summary:     "Limit how many jobs of a tree run at once",
		Description: "The id can be any job of the tree. Running jobs continue, and count against the limit.",
	}, limitTree)
}

type treeLimitRequest struct {
	param.Action
	MaxRunning int `json:"max_running" minimum:"0" maximum:"1000000" doc:"The maximum number of running jobs; 0 removes the limit."`
}

func limitTree(ctx context.Context, c *call, in *jobActionInput[treeLimitRequest]) (out view.TreeLimit, err error) {
	by, err := c.by(in.Body.Reason)
	if err != nil {
		return out, err
	}
	c.cannotFailTrees = true
	if err := c.checkTrees(ctx, in.ID); err != nil {
		return out, err
	}
	return view.LimitTree(ctx, c.store, in.ID, in.Body.MaxRunning, in.Body.DryRun, by)
}
