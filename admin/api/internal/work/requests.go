package work

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/remote"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/tree"
)

// A heartbeat waits a quarter of the lease for one of several nodes, within these bounds. Clients wait a little longer.
const minBeatTimeout, maxBeatTimeout = 750 * time.Millisecond, 6 * time.Second

// ErrNoCluster means that a worker chose nodes on a single server.
var ErrNoCluster = errors.New("the server's database is not the coordinator of a cluster")

// Register adds a worker to the first of c.Nodes that accepts it. Its first claim or heartbeat adds it to the others.
// Errors: [cluster.ErrNoNode], [ErrNoCluster].
func (r *Router) Register(ctx context.Context, c Caller, info lease.WorkerInfo, owner string) (Name, error) {
	for _, number := range c.Nodes {
		switch node, err := cluster.ByNumber(ctx, r.db, number); {
		case err != nil:
			return Name{}, err
		case node.Number == 0:
			return Name{}, ErrNoCluster
		}
	}
	nodes, err := r.nodes(ctx, c.Nodes)
	var name Name
	for _, node := range nodes {
		name, err = cluster.Call(cluster.Writing(ctx), node, func() (Name, error) {
			if err := c.Check(ctx, node.DB, &remote.Worker{Owner: owner, Queues: info.Queues}); err != nil {
				return Name{}, err
			}
			r.On(node).ensurePartitions(ctx)
			id, createdAt, err := remote.Register(ctx, node.DB, info, owner)
			return Name{id, createdAt, c.Nodes}, err
		})
		if err == nil || isRefusal(err) {
			break
		}
	}
	return name, err
}

func (s *Service) ensurePartitions(ctx context.Context) {
	if _, err := retention.EnsurePartitions(ctx, s.db); err != nil { // the role may not be allowed to create tables
		s.logger.WarnContext(ctx, "cannot create history partitions; finished jobs go to the default partition", "error", err)
	}
}

func claimRef(f jobsql.Fence) view.ClaimRef { return view.ClaimRef{ID: f.ID, Claim: f.Seq} }

func unavailable(node cluster.Node) string {
	return fmt.Sprintf("%v is unavailable, so its jobs wait", node)
}

// Heartbeat renews a worker's lease on each node, and returns the jobs that it must stop. Errors: [remote.ErrGone].
func (r *Router) Heartbeat(ctx context.Context, c Caller, beat Beat) (out view.Heartbeat, err error) {
	rows, worker, err := r.rows(ctx, c)
	if err != nil {
		return out, err
	}
	ctx, cancel := limitIfSeveral(ctx, len(rows), min(max(worker.Lease/4, minBeatTimeout), maxBeatTimeout))
	defer cancel()
	results := onRows(ctx, r, rows, func(s *Service, w row) (view.Heartbeat, error) { return s.heartbeat(ctx, w.Value, beat.on(w.Node)) })
	answered := map[int]bool{}
	for _, result := range results {
		switch got := result.Value; {
		case result.Err == nil:
			out.Cancel, out.Lost = append(out.Cancel, got.Cancel...), append(out.Lost, got.Lost...)
			out.Warnings = pgdb.Union(out.Warnings, got.Warnings)
		case errors.Is(result.Err, remote.ErrGone):
			out.Lost = append(out.Lost, pgdb.Column(beat.on(result.Node).Jobs, claimRef)...)
		default:
			out.Warnings = append(out.Warnings, unavailable(result.Node))
			continue
		}
		answered[result.Node.Number] = true
	}
	for _, f := range beat.Jobs {
		if !answered[0] && !answered[cluster.NumberOf(f.ID)] {
			out.Unrenewed = append(out.Unrenewed, claimRef(f))
		}
	}
	return out, verdict(r, results)
}

// on returns the part of a heartbeat that concerns a node.
func (b Beat) on(node cluster.Node) Beat {
	if node.Number == 0 {
		return b
	}
	b.Jobs = slices.DeleteFunc(slices.Clone(b.Jobs), func(f jobsql.Fence) bool { return cluster.NumberOf(f.ID) != node.Number })
	if b.Cursor != nil {
		b.Cursor = new(parseCursors(*b.Cursor).byNode[node.Number])
	}
	return b
}

// Idle reports whether a worker has nothing left to run or wait for. A node that does not answer may have something.
// Errors: [remote.ErrGone], [ErrLeaseExpired].
func (r *Router) Idle(ctx context.Context, c Caller, horizon time.Duration) (view.Idleness, error) {
	rows, _, err := r.rows(ctx, c)
	if err != nil {
		return view.Idleness{}, err
	}
	results := onRows(ctx, r, rows, func(s *Service, w row) (view.Idleness, error) { return s.idle(ctx, w.Value, horizon) })
	out := view.Idleness{Idle: true}
	for _, result := range results {
		got := result.Value
		if result.Err != nil {
			got = view.Idleness{Warnings: []string{unavailable(result.Node)}}
		}
		out.Idle, out.Suspects, out.Warnings = out.Idle && got.Idle, out.Suspects || got.Suspects, pgdb.Union(out.Warnings, got.Warnings)
	}
	return out, verdict(r, results)
}

// Unregister releases the jobs that a worker holds, and removes it from every node that answers. It fails if one does not.
func (r *Router) Unregister(ctx context.Context, c Caller) error {
	rows, _, err := r.rows(ctx, c)
	if len(rows) > 1 { // or its waiting claim would copy a remaining row to the nodes that it has left
		onRows(ctx, r, rows, func(s *Service, _ row) (bool, error) { return true, remote.Stop(ctx, s.db, c.ID) })
	}
	for _, result := range onRows(ctx, r, rows, func(s *Service, w row) (bool, error) { return true, s.unregister(ctx, w.Value) }) {
		if result.Err != nil && !errors.Is(result.Err, remote.ErrGone) {
			return result.Err
		}
	}
	if errors.Is(err, remote.ErrGone) {
		return nil
	}
	return err
}

// partial is the verdict of a request about jobs. In a cluster, a node's failure concerns only its own jobs.
func partial[T any](r *Router, results []cluster.Result[T]) error {
	if err := verdict(r, results); isRefusal(err) || results[0].Node.Number == 0 {
		return err
	}
	return nil
}

// Start is [remote.Start]. It omits the jobs of a node that does not answer.
func (r *Router) Start(ctx context.Context, c Caller, jobs []jobsql.Fence) (view.Started, error) {
	out := view.Started{Started: []view.ClaimRef{}}
	if len(jobs) == 0 {
		_, _, err := r.rows(ctx, c)
		return out, err
	}
	results, _, err := onJobs(ctx, r, c, jobs, func(f jobsql.Fence) tree.ID { return f.ID },
		func(s *Service, w *remote.Worker, part []jobsql.Fence) ([]jobsql.Fence, error) {
			return s.startReported(ctx, w, part)
		})
	if err != nil {
		return out, err
	}
	for _, result := range results {
		out.Started = append(out.Started, pgdb.Column(result.Value, claimRef)...)
	}
	return out, partial(r, results)
}

// Settle records one or more reports, and returns the status of each: [TryAgain] for those of a node that does not answer.
// checkFanOut may refuse children. After an error, some reports may have been recorded.
func (r *Router) Settle(ctx context.Context, c Caller, reports []Report, checkFanOut func(*tree.Plan) error) ([]view.SettledJob, error) {
	results, indexes, err := onJobs(ctx, r, c, reports, func(report Report) tree.ID { return report.ID },
		func(s *Service, w *remote.Worker, part []Report) ([]view.SettledJob, error) {
			return s.settle(ctx, w, part, checkFanOut)
		})
	if err == nil {
		err = partial(r, results)
	}
	if err != nil && !errors.Is(err, remote.ErrGone) {
		return nil, err
	}
	out := refuseAll(reports)
	for part, result := range results {
		for n, i := range indexes[part] {
			switch {
			case result.Err == nil:
				out[i] = result.Value[n]
			case !errors.Is(result.Err, remote.ErrGone) && out[i].Status != Invalid:
				out[i].Status, out[i].Error = TryAgain, unavailable(result.Node)
			}
		}
	}
	return out, nil
}

// SaveLogs is [joblog.SaveRemote] for one or more logs. It drops those of a node that does not answer, because a client that
// repeated them would hold back the logs of the other nodes.
func (r *Router) SaveLogs(ctx context.Context, c Caller, logs []joblog.Entry) error {
	if len(logs) == 0 {
		_, _, err := r.rows(ctx, c)
		return err
	}
	results, _, err := onJobs(ctx, r, c, logs, func(e joblog.Entry) tree.ID { return e.ID },
		func(s *Service, w *remote.Worker, part []joblog.Entry) (bool, error) {
			return true, joblog.SaveRemote(ctx, s.db, w.ID, w.Queues, part)
		})
	if err != nil {
		return err
	}
	return partial(r, results)
}
