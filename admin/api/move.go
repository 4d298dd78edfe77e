package api

import (
	"context"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
)

type jobMoveRequest struct {
	param.Action
	storetype.MoveTarget
	Below bool `json:"below,omitempty" doc:"Include the job's descendants."`
}

type treeMoveRequest struct {
	param.Action
	storetype.MoveTarget
}

type jobsMoveRequest struct {
	param.JobsAction
	storetype.MoveTarget
}

type treesMoveRequest struct {
	param.TreesAction
	storetype.MoveTarget
}

func (a jobAction) move(scope store.Scope, to storetype.MoveTarget) ops.JobChange {
	return ops.JobChange{JobAction: a.JobAction, Scope: scope, To: to}
}

func (a jobAction) moveRoutesForOne(s *server, onJob, onTree operation) {
	register(s, onJob, func(ctx context.Context, c *call, in *jobActionInput[jobMoveRequest]) (view.JobAction, error) {
		return c.changeJob(ctx, a.move(jobScope(in.Body.Below), in.Body.MoveTarget), in.ID, in.Body.Action)
	})
	register(s, onTree, func(ctx context.Context, c *call, in *jobActionInput[treeMoveRequest]) (view.JobAction, error) {
		return c.changeJob(ctx, a.move(store.ScopeTree, in.Body.MoveTarget), in.ID, in.Body.Action)
	})
}

func (a jobAction) moveRoutesForMany(s *server, onJobs, onTrees operation) {
	register(s, onJobs, func(ctx context.Context, c *call, in *struct{ Body jobsMoveRequest }) (view.JobBulk, error) {
		return c.changeJobs(ctx, a.move(jobScope(in.Body.Below), in.Body.MoveTarget), in.Body.JobsAction)
	})
	register(s, onTrees, func(ctx context.Context, c *call, in *struct{ Body treesMoveRequest }) (view.JobBulk, error) {
		return c.changeJobs(ctx, a.move(store.ScopeTree, in.Body.MoveTarget), in.Body.Jobs())
	})
}

// checkTarget refuses a move that the caller may not make. The zero target passes.
func (c *call) checkTarget(to storetype.MoveTarget) error {
	switch {
	case to.Force && c.Role != RoleAdmin:
		return problemForbidden.errorf("force overrides a queue's retention, which requires the role admin")
	case to.Queue != "":
		return c.checkQueues(to.Queue)
	}
	return nil
}
