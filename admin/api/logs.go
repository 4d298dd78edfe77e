package api

import (
	"context"
	"net/http"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (s *server) logRoutes() {
	register(s, operation{
		ID: "getJobLogs", Method: http.MethodGet, Path: "/jobs/{id}/logs", Roles: readers, Scoped: true,
		Summary:     "Get the logs of a job's attempts",
		Description: "Oldest first. It waits for a missing log until two seconds after its attempt. Encrypted logs have no text.",
	}, getJobLogs)
	register(s, operation{
		ID: "keepQueueLogs", Method: http.MethodPost, Path: "/queues/{name}/logs", Roles: admins, Scoped: true, Nodes: allNodes,
		Summary: "Set which attempts' logs a queue keeps",
	}, keepQueueLogs)
	register(s, operation{
		ID: "saveLogs", Method: http.MethodPost, Path: "/workers/{worker}/logs", Nodes: allNodes, Roles: workers, Scoped: true,
		Summary:     "Save the logs of attempts",
		Description: "Each replaces the attempt's running log, before or after its outcome. Logs that the queue does not keep are dropped.",
	}, saveLogs)
}

type jobLogsInput struct {
	param.JobPath
	From int64 `query:"from" minimum:"0" doc:"Only this claim and later ones."`
}

func getJobLogs(ctx context.Context, c *call, in *jobLogsInput) (view.JobLogs, error) {
	logs, err := joblog.Read(ctx, c.db.WithCodec(nil), in.ID, joblog.Query{From: in.From}) // only workers get plaintext
	if err != nil {
		return view.JobLogs{}, err
	}
	if !c.allows(logs.Queue) {
		return view.JobLogs{}, errOutsideQueues(in.ID)
	}
	return view.NewJobLogs(in.ID, logs), nil
}

type queueLogsRequest struct {
	param.Action
	Keep store.LogPolicy `json:"keep" enum:"failed,all,none"`
}

func keepQueueLogs(ctx context.Context, c *call, in *queueInput[queueLogsRequest]) (view.QueueLogs, error) {
	q, by, err := c.queueChange(ctx, in.Name, in.Body.Reason)
	out := view.QueueLogs{Queue: in.Name, Keep: in.Body.Keep, Changed: view.NewQueue(q).KeepLogs != in.Body.Keep}
	if err == nil && !in.Body.DryRun {
		out.Changed, err = c.ops.Set(ctx, func(st *store.Store) (bool, error) { return st.KeepLogs(ctx, in.Name, in.Body.Keep, by) })
	}
	return out, err
}

type saveLogsRequest struct {
	Logs []sentLog `json:"logs" minItems:"1" maxItems:"1000"`
}

type sentLog struct {
	ID      tree.ID `json:"id"`
	Claim   int64   `json:"claim"`
	Attempt int     `json:"attempt" minimum:"1" maximum:"2147483647"`
	Round   int     `json:"round,omitempty" minimum:"0" maximum:"2147483647"`
	Status  string  `json:"status" enum:"running,failed,interrupted,snoozed,ok"`
	Text    string  `json:"text" doc:"The log from its beginning. The server keeps the first 16 KiB and the last 48 KiB."`
	Omitted int64   `json:"omitted,omitempty" minimum:"0" maximum:"9007199254740991" doc:"The bytes that were dropped after text."`
	Tail    string  `json:"tail,omitempty" doc:"What follows them."`
}

type saveLogsInput struct {
	param.WorkerPath
	Body saveLogsRequest
}

func saveLogs(ctx context.Context, c *call, in *saveLogsInput) (done, error) {
	w, err := c.worker(in.WorkerPath)
	if err != nil {
		return done{}, err
	}
	return done{}, c.server.work.SaveLogs(ctx, w, view.List(in.Body.Logs, func(l sentLog) joblog.Entry {
		return joblog.Entry{
			Fence: jobsql.Fence{ID: l.ID, Seq: l.Claim}, Attempt: l.Attempt, Round: l.Round, Status: l.Status,
			Log: joblog.Text{Head: l.Text, Omitted: l.Omitted, Tail: l.Tail},
		}
	}))
}
