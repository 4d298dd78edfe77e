package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
)

func (s *server) shareRoutes() {
	register(s, operation{
		ID: "listQueueShares", Method: http.MethodGet, Path: "/queues/{name}/shares", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary:     "Show who is using a queue",
		Description: "Running and ready jobs by share, in any queue. A large backlog is counted only in part.",
	}, listQueueShares)
	register(s, operation{
		ID: "setQueueFair", Method: http.MethodPost, Path: "/queues/{name}/fair", Roles: admins, Scoped: true, Nodes: allNodes,
		Summary:     "Divide a queue's slots among trees or tenants",
		Description: "It builds or drops an index, so it waits for older transactions, and the server's database role must own the tables.",
	}, setQueueFair)
}

type queueSharesInput struct {
	param.QueuePath
	Limit int `query:"limit" minimum:"1" maximum:"1000" default:"20" doc:"The number of shares to list."`
}

func listQueueShares(ctx context.Context, c *call, in *queueSharesInput) (view.QueueShares, error) {
	if err := c.checkQueuePath(in.Name); err != nil {
		return view.QueueShares{}, err
	}
	shares, err := c.ops.Shares(ctx, in.Name, in.Limit)
	return view.NewQueueShares(in.Name, shares), err
}

type queueFairRequest struct {
	param.Action
	Fair bool `json:"fair" doc:"If false, the oldest jobs start first again."`
}

func setQueueFair(ctx context.Context, c *call, in *queueInput[queueFairRequest]) (view.QueueFair, error) {
	q, by, err := c.queueChange(ctx, in.Name, in.Body.Reason)
	out := view.QueueFair{Queue: in.Name, Fair: in.Body.Fair, Changed: q.Fair != in.Body.Fair}
	if err == nil && !in.Body.DryRun {
		out.Changed, err = c.ops.Set(ctx, func(st *store.Store) (bool, error) { return st.SetQueueFair(ctx, in.Name, out.Fair, by) })
	}
	command := "coppice queue fair " + shell.Quote(in.Name)
	if !out.Fair {
		command += " --off"
	}
	switch {
	case isType[*ops.UnevenError](err): // it names the nodes
	case pgdb.IsPermissionDenied(err):
		err = problemForbidden.errorf("the server's database role may not change indexes; with the role that runs the migrations, run: %s", command)
	case err != nil && ctx.Err() != nil:
		err = problemTimeout.errorf("the queue's index was not changed in time, because of a long transaction or many jobs; "+
			"to finish without a time limit, run: %s", command)
	}
	return out, err
}
