package api

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) workerRoutes() {
	register(s, operation{
		ID: "listWorkers", Method: http.MethodGet, Path: "/workers", Roles: readers, Nodes: allNodes,
		Summary: "List workers", Description: "Oldest first. A dead worker is listed until a reaper has rescued its jobs.",
	}, listWorkers)
	register(s, operation{
		ID: "listCircuits", Method: http.MethodGet, Path: "/workers/circuits", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary: "List open and half-open circuits", Description: "By queue and name, as the workers' last heartbeats reported them.",
	}, listCircuits)
	register(s, operation{
		ID: "listReaperPasses", Method: http.MethodGet, Path: "/reaper", Roles: readers, Nodes: allNodes,
		Summary: "List recent reaper passes", Description: "Newest first.",
	}, listReaperPasses)
}

type workerList struct {
	Workers []view.Worker `json:"workers"`
	Next    tree.WorkerID `json:"next" doc:"The cursor of the next page, or 0."`
}

func listWorkers(ctx context.Context, c *call, in *param.Page) (workerList, error) {
	after, err := cursorID[tree.WorkerID](*in)
	if err != nil {
		return workerList{}, err
	}
	rows, err := c.ops.Workers(ctx, after, in.Size())
	return workerList{view.List(rows, view.NewWorker), nextCursor(rows, *in, func(w store.WorkerRow) tree.WorkerID { return w.ID })}, err
}

type circuitList struct {
	Circuits []queueCircuit `json:"circuits"`
}

type queueCircuit struct {
	Queue string `json:"queue"`
	view.Circuit
}

func listCircuits(ctx context.Context, c *call, _ *struct{}) (circuitList, error) {
	out := circuitList{[]queueCircuit{}}
	open, err := c.ops.Circuits(ctx)
	for _, queue := range slices.Sorted(maps.Keys(open)) {
		if !c.allows(queue) {
			continue
		}
		for _, circuit := range c.queueView(store.QueueRow{Circuits: open[queue]}).Circuits {
			out.Circuits = append(out.Circuits, queueCircuit{queue, circuit})
		}
	}
	return out, err
}

type listReaperPassesInput struct {
	Pass  string `query:"pass" doc:"Only passes of this type, such as rescue or history."`
	Limit int    `query:"limit" minimum:"0" doc:"How many passes: 100 by default, and reduced to 1,000."`
}

type passList struct {
	Passes []view.Pass `json:"passes"`
}

func listReaperPasses(ctx context.Context, c *call, in *listReaperPassesInput) (passList, error) {
	passes, err := c.ops.Passes(ctx, in.Pass, param.Page{Limit: in.Limit}.Size())
	return passList{view.List(passes, view.NewPass)}, err
}
