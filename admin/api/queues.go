package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store"
)

func (s *server) queueRoutes() {
	register(s, operation{
		ID: "listQueues", Method: http.MethodGet, Path: "/queues", Roles: readers, Scoped: true, Nodes: allNodes,
		Summary: "List queues", Description: "By name, with exact job counts, settings and open circuits. It reads every live job.",
	}, listQueues)
	register(s, operation{
		ID: "getQueue", Method: http.MethodGet, Path: "/queues/{name}", Roles: readers, Scoped: true, Summary: "Get a queue", Nodes: allNodes,
	}, getQueue)
	register(s, operation{
		ID: "pauseQueue", Method: http.MethodPost, Path: "/queues/{name}/pause", Roles: operators, Scoped: true, Nodes: allNodes,
		Summary: "Pause a queue", Description: "Workers claim none of its jobs. Running jobs continue.",
	}, pauseQueue(true))
	register(s, operation{
		ID: "resumeQueue", Method: http.MethodPost, Path: "/queues/{name}/resume", Roles: operators, Scoped: true, Nodes: allNodes,
		Summary: "Resume a paused queue",
	}, pauseQueue(false))
	register(s, operation{
		ID: "limitQueue", Method: http.MethodPost, Path: "/queues/{name}/limit", Roles: operators, Scoped: true, Nodes: allNodes,
		Summary: "Limit the number of running jobs in a queue",
	}, limitQueue)
	register(s, operation{
		ID: "hideQueue", Method: http.MethodPost, Path: "/queues/{name}/hide", Roles: admins, Scoped: true, Nodes: allNodes,
		Summary: "Redact the args, results and errors of a queue's jobs",
	}, hideQueue(true))
	register(s, operation{
		ID: "unhideQueue", Method: http.MethodPost, Path: "/queues/{name}/unhide", Roles: admins, Scoped: true, Nodes: allNodes,
		Summary: "Stop redacting a queue's jobs",
	}, hideQueue(false))
}

type queueList struct {
	Queues []view.Queue `json:"queues"`
	Next   string       `json:"next" doc:"The cursor of the next page, or empty."`
}

func listQueues(ctx context.Context, c *call, in *param.Page) (out queueList, err error) {
	var rows []store.QueueRow
	for after, more := in.Cursor, true; more && len(rows) <= in.Size(); {
		page, err := c.ops.Queues(ctx, store.QueueFilter{After: after, Limit: store.MaxPage})
		if err != nil {
			return out, err
		}
		if more = len(page) == store.MaxPage; more {
			after = page[len(page)-1].Name
		}
		rows = append(rows, slices.DeleteFunc(page, func(q store.QueueRow) bool { return !c.allows(q.Name) })...)
	}
	if len(rows) > in.Size() {
		rows = rows[:in.Size()]
		out.Next = rows[len(rows)-1].Name
	}
	out.Queues = view.List(rows, c.queueView)
	labels, err := c.ops.LocalRuns(ctx, rows...)
	for i, q := range rows {
		out.Queues[i].Run = labels[q.Name]
	}
	return out, err
}

func (c *call) queueView(row store.QueueRow) view.Queue {
	q := view.NewQueue(row)
	for i := range q.Circuits {
		if c.limited() { // the error may come from a job in any queue of the circuit
			q.Circuits[i].Error = store.Hidden
		}
	}
	return q
}

// checkQueuePath validates the name of a queue, and refuses one that the caller may not use.
func (c *call) checkQueuePath(name string) error {
	if err := validate.Queue(name); err != nil {
		return invalidAt("path.name", err)
	}
	return c.checkQueues(name)
}

// queue reads a queue. One that was never used has no name.
func (c *call) queue(ctx context.Context, name string) (store.QueueRow, error) {
	if err := c.checkQueuePath(name); err != nil {
		return store.QueueRow{}, err
	}
	rows, err := c.ops.Queues(ctx, store.QueueFilter{Name: name})
	if len(rows) == 0 {
		return store.QueueRow{}, err
	}
	return rows[0], nil
}

func getQueue(ctx context.Context, c *call, in *param.QueuePath) (view.Queue, error) {
	q, err := c.queue(ctx, in.Name)
	if err == nil && q.Name == "" {
		err = cmp.Or[error](c.ops.Incomplete(), problemNotFound.errorf("the queue %q has no jobs, workers or settings", in.Name))
	}
	if err != nil {
		return view.Queue{}, err
	}
	out := c.queueView(q)
	labels, err := c.ops.LocalRuns(ctx, q)
	out.Run = labels[q.Name]
	return out, err
}

type queueInput[Body any] struct {
	param.QueuePath
	Body Body
}

// queueChange returns a queue and the actor of a change to it.
func (c *call) queueChange(ctx context.Context, name, reason string) (store.QueueRow, store.By, error) {
	by, err := c.by(reason)
	if err != nil {
		return store.QueueRow{}, by, err
	}
	q, err := c.queue(ctx, name)
	return q, by, err
}

func pauseQueue(pause bool) func(context.Context, *call, *queueInput[param.Action]) (view.QueuePause, error) {
	return func(ctx context.Context, c *call, in *queueInput[param.Action]) (view.QueuePause, error) {
		q, by, err := c.queueChange(ctx, in.Name, in.Body.Reason)
		out := view.QueuePause{Queue: in.Name, Paused: pause, Changed: pause != (q.PausedAt != nil), Ready: q.Ready, Running: q.Running}
		if err == nil && !pause {
			out.Lifts, err = c.ops.QueuePauses(ctx, in.Name)
		}
		if err == nil && len(out.Lifts) > 0 {
			out.Findings, err = c.ops.ResumeFindings(ctx, in.Name)
		}
		if err == nil && !in.Body.DryRun {
			out.Changed, err = c.ops.SetPaused(ctx, in.Name, pause, by)
		}
		return out, err
	}
}

type queueLimitRequest struct {
	param.Action
	MaxRunning int `json:"max_running" minimum:"0" maximum:"1000000" doc:"Across all workers, and per node in a cluster. 0 removes the limit."`
}

func limitQueue(ctx context.Context, c *call, in *queueInput[queueLimitRequest]) (view.QueueLimit, error) {
	q, by, err := c.queueChange(ctx, in.Name, in.Body.Reason)
	out := view.QueueLimit{Queue: in.Name, MaxRunning: in.Body.MaxRunning, Changed: q.MaxRunning != in.Body.MaxRunning}
	if err == nil && !in.Body.DryRun {
		out.Changed, err = c.ops.Set(ctx, func(st *store.Store) (bool, error) { return st.LimitQueue(ctx, in.Name, in.Body.MaxRunning, by) })
	}
	return out, err
}

func hideQueue(hide bool) func(context.Context, *call, *queueInput[param.Action]) (view.QueueHide, error) {
	return func(ctx context.Context, c *call, in *queueInput[param.Action]) (view.QueueHide, error) {
		q, by, err := c.queueChange(ctx, in.Name, in.Body.Reason)
		out := view.QueueHide{Queue: in.Name, Hidden: hide, Changed: q.Hidden != hide}
		if err == nil && !in.Body.DryRun {
			out.Changed, err = c.ops.Set(ctx, func(st *store.Store) (bool, error) { return st.SetHidden(ctx, in.Name, hide, by) })
		}
		return out, err
	}
}
