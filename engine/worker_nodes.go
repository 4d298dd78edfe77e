package engine

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/engine/internal/budget"
	"github.com/coppicehq/coppice/engine/internal/nodes"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/internal/util/faultlog"
)

// nodeWorkers are the workers that one on a coordinator runs in its place, one for each node. Each has its own lease, fetchers
// and settler. They share the slots, batch calls, circuits and reservation.
type nodeWorkers struct {
	assigning sync.Mutex                // held while a worker is added or the assignment is replaced
	budgets   map[string]*budget.Budget // by queue

	mu      sync.Mutex   // protects following fields
	members []nodeWorker // by the node's number; replaced, never changed
	stopErr error
}

type nodeWorker struct {
	*Worker
	node cluster.Node
}

// list returns the workers, including those that wait for their node. It is empty on a single server.
func (n *nodeWorkers) list() []nodeWorker {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.members
}

// startOnNodes returns when the nodes that are up have had their chance to register the worker.
func (w *Worker) startOnNodes(ctx context.Context) error {
	db, chosen := w.env.client.db, w.env.config.Nodes
	up, err := nodes.Check(ctx, db, chosen)
	if err != nil {
		return err
	}
	w.env.nodes.budgets = map[string]*budget.Budget{}
	for name, q := range w.env.config.Queues {
		w.env.nodes.budgets[name] = budget.New(q.MaxRunning)
	}
	tried := map[int]trigger{}
	for _, node := range up {
		tried[node.Number] = newTrigger()
	}
	w.lifecycle.spawn(func(ctx context.Context) {
		wanted := func(node cluster.Node) bool { return len(chosen) == 0 || slices.Contains(chosen, node.Number) }
		// It cannot fail, since the nodes are known.
		_ = cluster.Follow(ctx, db, wanted, func(ctx context.Context, node cluster.Node) { w.serveNode(ctx, node, tried[node.Number]) })
	})
	ctx, cancel := context.WithTimeout(ctx, w.env.config.callTimeout(0)+cluster.NodeTimeout)
	defer cancel()
	for _, first := range tried {
		select {
		case <-first:
		case <-ctx.Done():
		}
	}
	w.onNodes.Store(true)
	w.publish()
	return nil
}

// serveNode runs a node's worker until ctx ends. tried may be nil.
func (w *Worker) serveNode(ctx context.Context, node cluster.Node, tried trigger) {
	on := w.addNode(node)
	defer context.AfterFunc(w.runner.ctx, on.runner.cancelHandlers)()
	failures := faultlog.New(on.env.config.Logger, slog.LevelWarn,
		"coppice: the worker cannot start on a node; trying again", "coppice: the worker has started on the node")
	for try := 0; ctx.Err() == nil; try++ {
		limited, cancel := context.WithTimeout(ctx, on.env.config.callTimeout(try)+cluster.NodeTimeout)
		err := on.Start(limited)
		cancel()
		tried.fire()
		if err == nil {
			failures.Recovered()
			<-ctx.Done()
		} else if ctx.Err() == nil {
			failures.Failed(err)
			_ = backoff.Sleep(ctx, retryDelay(try))
		}
	}
	err := node.Wrap(on.Stop(context.WithoutCancel(ctx)))
	for _, f := range on.fetchers.byQueue() {
		f.part.Leave()
	}
	n := w.env.nodes
	n.mu.Lock()
	defer n.mu.Unlock()
	n.members = slices.DeleteFunc(slices.Clone(n.members), func(m nodeWorker) bool { return m.Worker == on })
	if w.env.stopping.Load() { // otherwise the node has left, and the log has the error
		n.stopErr = errors.Join(n.stopErr, err)
	}
}

func (w *Worker) addNode(node cluster.Node) *Worker {
	n, config := w.env.nodes, w.env.config
	n.assigning.Lock()
	defer n.assigning.Unlock()
	config.Nodes, config.Logger = nil, config.Logger.With("node", node.Number)
	on := newWorker(w.env.client.on(node), w.env.assigned.Load(), w.runner.handle, config)
	on.env.siblings, on.env.reservation = n, w.env.reservation
	on.runner.batches, on.runner.circuits, on.lease.circuits = w.runner.batches, w.runner.circuits, w.runner.circuits
	on.runner.startValues = w.runner.startValues
	on.lease.quit = func(reason error) { w.quit(node.Wrap(reason)) }
	for _, f := range on.fetchers.byQueue() {
		f.joinNodes()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.members = append(slices.Clone(n.members), nodeWorker{on, node})
	slices.SortFunc(n.members, func(a, b nodeWorker) int { return a.node.Number - b.node.Number })
	return on
}

// joinNodes makes a fetcher share its slots with those of the other nodes.
func (f *fetcher) joinNodes() {
	f.part = f.set.siblings.budgets[f.queue].Join(budget.Fetcher{Held: &f.held, MeanRun: &f.prefetch.meanRun, Nudge: f.nudge})
}

// health combines that of the nodes. One that is down is no fault of the process, as long as another works.
func (n *nodeWorkers) health() Health {
	all, up := Health{Listening: true}, 0
	for _, m := range n.list() {
		h := m.Health()
		all.Running, all.Unwritten, all.LeaseLeft = all.Running+h.Running, all.Unwritten+h.Unwritten, max(all.LeaseLeft, h.LeaseLeft)
		all.Stuck = append(all.Stuck, h.Stuck...)
		if h.LeaseLeft <= 0 || m.lease.failing.Load() {
			all.Down = append(all.Down, m.node.String())
			continue
		}
		up++
		all.Listening, all.ClaimErr = all.Listening && h.Listening, errors.Join(all.ClaimErr, m.node.Wrap(h.ClaimErr))
	}
	slices.Sort(all.Stuck)
	all.Stuck, all.Listening = slices.Compact(all.Stuck), all.Listening && up > 0
	return all
}
