package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/coppicehq/coppice/admin/api/internal/param"
	"github.com/coppicehq/coppice/admin/api/internal/work"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/remote"
	"github.com/coppicehq/coppice/internal/util/appversion"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// The lease of a remote worker.
const (
	minLease     = time.Second
	defaultLease = 30 * time.Second
	maxLease     = time.Hour
)

// workRoutes registers the routes of remote workers (docs/reference/remote-workers.md).
func (s *server) workRoutes() {
	register(s, operation{
		ID: "registerWorker", Method: http.MethodPost, Path: "/workers", Nodes: allNodes, Roles: workers, Scoped: true,
		Summary:     "Register a remote worker",
		Description: "The worker belongs to the caller's credentials. It must send heartbeats, or its jobs are rescued.",
	}, registerWorker)
	register(s, operation{
		ID: "claimJobs", Method: http.MethodPost, Path: "/workers/{worker}/claim", Nodes: allNodes, Roles: workers, Scoped: true,
		Waits: true, Payloads: true,
		Summary:     "Claim jobs",
		Description: "Until the response's cursor is sent back, claims return the same jobs again. Send one claim at a time.",
	}, claimJobs)
	register(s, operation{
		ID: "startJobs", Method: http.MethodPost, Path: "/workers/{worker}/start", Nodes: allNodes, Roles: workers, Scoped: true,
		Summary:     "Start jobs that have waited in a worker",
		Description: "Required for jobs that were claimed as unstarted. The response omits jobs that were cancelled, held or paused since.",
	}, startJobs)
	register(s, operation{
		ID: "sendHeartbeat", Method: http.MethodPost, Path: "/workers/{worker}/heartbeat", Nodes: allNodes, Roles: workers, Scoped: true,
		Summary: "Renew a worker's lease", Description: "The response lists the jobs to interrupt.",
	}, sendHeartbeat)
	register(s, operation{
		ID: "unregisterWorker", Method: http.MethodDelete, Path: "/workers/{worker}", Nodes: allNodes, Roles: workers, Scoped: true,
		Summary: "Unregister a remote worker", Description: "Jobs that it still holds are released without using an attempt.",
	}, unregisterWorker)
	register(s, operation{
		ID: "checkIdle", Method: http.MethodGet, Path: "/workers/{worker}/idle", Nodes: allNodes, Roles: workers, Scoped: true,
		Summary:     "Check whether a worker has anything left to wait for",
		Description: "It is not idle while jobs of its kinds are running, due or to be retried, or wait for such jobs of any kind.",
	}, checkIdle)
	s.workJobRoutes()
	s.workStepRoutes()
}

// checkMayWork refuses queues outside the caller's scope. It also refuses an admin while a queue is hidden, whose data could
// be among the args or the children's results.
func (c *call) checkMayWork(ctx context.Context, db *pgdb.DB, queues []string) error {
	if err := c.checkQueues(queues...); err != nil || slices.Contains(c.Role.parts(), RoleWorker) {
		return err
	}
	hidden, err := browse.HiddenQueues(ctx, db)
	if len(hidden) > 0 {
		return problemHidden.errorf("the queue %q is hidden, so only the role worker may run jobs", hidden[0])
	}
	return err
}

// worker returns the worker with the name from its registration, or with this ID.
func (c *call) worker(path param.WorkerPath) (work.Caller, error) {
	name, err := work.ParseName(path.Worker)
	return work.Caller{Name: name, Check: c.checkWorker}, invalidAt("path.worker", err)
}

// checkWorker refuses a worker that the caller may not use.
func (c *call) checkWorker(ctx context.Context, db *pgdb.DB, w *remote.Worker) error {
	if w.Owner != c.owner() {
		return problemForbidden.errorf("worker %d was not registered with these credentials", w.ID)
	}
	return c.checkMayWork(ctx, db, w.Queues)
}

type registerWorkerRequest struct {
	Queues         []string       `json:"queues,omitempty" maxItems:"100" doc:"Where to claim; by default, the queue default."`
	Kinds          []string       `json:"kinds,omitempty" maxItems:"1000" doc:"The kinds that it has a handler for."`
	FinalizerKinds []string       `json:"finalizer_kinds,omitempty" maxItems:"1000" doc:"The kinds that it has a finalizer for."`
	Nodes          []int          `json:"nodes,omitempty" maxItems:"511" doc:"The nodes of a cluster to serve; by default, all."`
	Lease          param.Quantity `json:"lease,omitempty" doc:"How long it may go without a heartbeat: from 1s to 1h, by default 30s."`
	Name           string         `json:"name,omitempty" doc:"For operators; by default, the caller's name."`
	Host           string         `json:"host,omitempty" doc:"For operators."`
	PID            int            `json:"pid,omitempty" minimum:"0" maximum:"2147483647" doc:"For operators."`
	Version        string         `json:"version,omitempty" doc:"The application's version, which attempts and finished jobs record."`
}

func (r *registerWorkerRequest) info(actor string) (info lease.WorkerInfo, err error) {
	names := func(field string, list []string, check func(string) error) []string {
		for i, name := range list {
			err = cmp.Or(err, invalidAt(fmt.Sprintf("body.%s[%d]", field, i), check(name)))
		}
		return slices.Compact(slices.Sorted(slices.Values(list)))
	}
	info = lease.WorkerInfo{
		Name: tree.CleanText(cmp.Or(r.Name, actor), tree.MaxKindBytes), Host: tree.CleanText(r.Host, tree.MaxKindBytes), PID: r.PID,
		Queues: names("queues", r.Queues, validate.Queue), Kinds: names("kinds", r.Kinds, validate.Kind),
		Finalizes: names("finalizer_kinds", r.FinalizerKinds, validate.Kind), Lease: defaultLease, Version: r.Version,
	}
	err = cmp.Or(err, invalidAt("body.version", appversion.Check(r.Version)))
	if len(info.Queues) == 0 {
		info.Queues = []string{tree.DefaultQueue}
	}
	switch {
	case err != nil:
		return info, err
	case len(info.Kinds)+len(info.Finalizes) == 0:
		return info, invalidAt("body.kinds", errors.New("list at least one kind in kinds or finalizer_kinds"))
	case r.Lease == "":
		return info, nil
	}
	if info.Lease, err = r.Lease.Duration(); err == nil && (info.Lease < minLease || info.Lease > maxLease) {
		err = fmt.Errorf("%v is outside 1s to 1h", info.Lease)
	}
	return info, invalidAt("body.lease", err)
}

func registerWorker(ctx context.Context, c *call, in *struct{ Body registerWorkerRequest }) (view.Registration, error) {
	info, err := in.Body.info(c.Actor)
	if err != nil {
		return view.Registration{}, err
	}
	w := work.Caller{Name: work.Name{Nodes: pgdb.Union(nil, in.Body.Nodes)}, Check: c.checkWorker}
	name, err := c.server.work.Register(ctx, w, info, c.owner())
	if errors.Is(err, cluster.ErrNoNode) || errors.Is(err, work.ErrNoCluster) {
		err = invalidAt("body.nodes", err)
	}
	return view.Registration{
		ID: name.ID, Worker: name.String(),
		Lease: info.Lease.Seconds(), HeartbeatInterval: work.HeartbeatInterval(info.Lease).Seconds(),
	}, err
}

type claimRequest struct {
	Cursor string         `json:"cursor,omitempty" doc:"The cursor of the last response that the worker received."`
	Limit  *int           `json:"limit,omitempty" minimum:"1" doc:"How many jobs it can start now: 1 by default, and reduced to 1,000."`
	Wait   param.Quantity `json:"wait,omitempty" doc:"How long to wait for a job: 0 by default, and reduced to 60s."`
}

type claimInput struct {
	param.WorkerPath
	DeferStart bool `header:"Coppice-Defer-Start" doc:"Send jobs that a crash would dead-letter as unstarted."`
	Body       claimRequest
}

func claimJobs(ctx context.Context, c *call, in *claimInput) (view.Claimed, error) {
	wait, err := in.Body.Wait.Duration()
	switch {
	case err != nil:
		return view.Claimed{}, invalidAt("body.wait", err)
	case c.server.config.Context.Err() != nil:
		return view.Claimed{}, problemShuttingDown.errorf("this server is shutting down; repeat the request on another")
	}
	w, err := c.worker(in.WorkerPath)
	if err != nil {
		return view.Claimed{}, err
	}
	return c.server.work.Claim(ctx, w, work.ClaimRequest{
		Cursor: in.Body.Cursor, Limit: min(*cmp.Or(in.Body.Limit, new(1)), work.MaxBatch),
		Wait: c.allowWait(min(max(wait, 0), work.MaxWait)), DeferStart: in.DeferStart,
		StillAllowed: func(ctx context.Context) bool {
			return c.server.stillAuthenticated(ctx, c.request, c.Identity)
		},
	})
}

// allowWait postpones the response's deadline by wait. If a middleware prevents that, it returns a wait within the server's.
func (c *call) allowWait(wait time.Duration) time.Duration {
	if http.NewResponseController(c.writer).SetWriteDeadline(time.Now().Add(wait+3*c.server.config.Timeout)) == nil {
		return wait
	}
	if server, ok := c.request.Context().Value(http.ServerContextKey).(*http.Server); ok {
		for _, limit := range []time.Duration{server.WriteTimeout, server.ReadTimeout} {
			if limit > 0 {
				wait = min(wait, limit/2)
			}
		}
	}
	return wait
}

type startJobsRequest struct {
	Jobs []view.ClaimRef `json:"jobs" maxItems:"10000" doc:"The jobs whose handlers the worker is about to call."`
}

type startJobsInput struct {
	param.WorkerPath
	Body startJobsRequest
}

func startJobs(ctx context.Context, c *call, in *startJobsInput) (view.Started, error) {
	w, err := c.worker(in.WorkerPath)
	if err != nil {
		return view.Started{}, err
	}
	return c.server.work.Start(ctx, w, fencesOf(in.Body.Jobs))
}

func fencesOf(jobs []view.ClaimRef) []jobsql.Fence {
	fences := make([]jobsql.Fence, len(jobs))
	for i, job := range jobs {
		fences[i] = jobsql.Fence{ID: job.ID, Seq: job.Claim}
	}
	return fences
}

type heartbeatRequest struct {
	Jobs     []view.ClaimRef `json:"jobs,omitempty" maxItems:"10000" doc:"The jobs that the worker has received and not yet settled."`
	Cursor   *string         `json:"cursor,omitempty" doc:"As for a claim. Jobs of a response that never arrived are then released."`
	Stopping bool            `json:"stopping,omitempty" doc:"The worker is shutting down, and gets no more jobs."`
}

type heartbeatInput struct {
	param.WorkerPath
	Body heartbeatRequest
}

func sendHeartbeat(ctx context.Context, c *call, in *heartbeatInput) (view.Heartbeat, error) {
	w, err := c.worker(in.WorkerPath)
	if err != nil {
		return view.Heartbeat{}, err
	}
	beat := work.Beat{Cursor: in.Body.Cursor, Stopping: in.Body.Stopping}
	if in.Body.Jobs != nil {
		beat.Jobs = fencesOf(in.Body.Jobs)
	}
	return c.server.work.Heartbeat(ctx, w, beat)
}

type idleInput struct {
	param.WorkerPath
	DueWithin string `query:"due_within" default:"60" doc:"Delayed and snoozed jobs count if they are due so soon: seconds, or a duration."`
}

func checkIdle(ctx context.Context, c *call, in *idleInput) (view.Idleness, error) {
	horizon, err := param.Quantity(in.DueWithin).Duration()
	if err != nil {
		return view.Idleness{}, invalidAt("query.due_within", err)
	}
	w, err := c.worker(in.WorkerPath)
	if err != nil {
		return view.Idleness{}, err
	}
	return c.server.work.Idle(ctx, w, max(horizon, 0))
}

// done is the response of a request that has nothing to report.
type done struct{}

func unregisterWorker(ctx context.Context, c *call, in *param.WorkerPath) (done, error) {
	w, err := c.worker(*in)
	if err != nil {
		return done{}, err
	}
	return done{}, c.server.work.Unregister(ctx, w)
}
