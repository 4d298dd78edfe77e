package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/ops"
	"github.com/coppicehq/coppice/internal/view"
)

func (s *server) treeRerunRoutes() {
	register(s, operation{
		ID: "rerunTree", Method: http.MethodPost, Path: "/trees/{id}/rerun", Roles: operators, Scoped: true,
		Summary: "Run a tree again, whole or from one job",
		Description: "Inserts a new tree that repeats the job, its descendants, its dependents and its ancestors' finalizers, and reuses " +
			"the other results. The old tree must have no live jobs. Each request makes another tree.",
	}, rerunTree)
}

type rerunRequest struct {
	param.Action
	From    *string         `json:"from,omitempty" doc:"A job's id or key, which id: or key: may precede. Default: the whole tree."`
	FansOut map[string]bool `json:"fans_out,omitempty" doc:"By kind, whether jobs fanned out or were inserted as parents, if a refusal asks for it."`

	AllowUndone bool `json:"allow_undone,omitempty" doc:"Accept a tree whose undo job did not complete, so that any part of its work may be left."`
	UndoReused  bool `json:"undo_reused,omitempty" doc:"Start the undo job if the new tree fails, even though that also undoes the reused work."`
}

func rerunTree(ctx context.Context, c *call, in *jobActionInput[rerunRequest]) (out view.Rerun, err error) {
	if err := c.begin(in.Body.Action); err != nil {
		return out, err
	}
	if err := c.checkTrees(ctx, in.ID); err != nil {
		return out, err
	}
	plan, err := c.ops.PlanRerun(ctx, ops.Rerun{
		Tree: in.ID, From: in.Body.From, FansOut: in.Body.FansOut, AllowUndone: in.Body.AllowUndone, UndoReused: in.Body.UndoReused,
	})
	if err != nil {
		return out, err
	}
	err = plan.Apply(ctx)
	return plan.Result, err
}
