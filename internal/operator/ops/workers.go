package ops

import (
	"cmp"
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Workers is [store.Store.Workers] for all nodes, by id. Only a remote worker has the same id on each.
func (s *Session) Workers(ctx context.Context, after tree.WorkerID, limit int) ([]store.WorkerRow, error) {
	pages, err := Each(ctx, s, func(node *Session) ([]store.WorkerRow, error) { return node.Store.Workers(ctx, after, limit) })
	rows := mergeByKey(pages, func(w store.WorkerRow) tree.WorkerID { return w.ID }, func(sum *store.WorkerRow, w store.WorkerRow) {
		if w.ExpiresIn < sum.ExpiresIn {
			*sum, w = w, *sum
		}
		sum.Running += w.Running
	})
	slices.SortFunc(rows, func(a, b store.WorkerRow) int { return cmp.Compare(a.ID, b.ID) })
	return rows[:min(len(rows), jobsql.PageSize(limit))], err
}

// Passes is [store.Store.Passes] for all nodes.
func (s *Session) Passes(ctx context.Context, name string, limit int) ([]storetype.Pass, error) {
	pages, err := Each(ctx, s, func(node *Session) ([]storetype.Pass, error) { return node.Store.Passes(ctx, name, limit) })
	rows, _ := mergePages(pages, jobsql.PageSize(limit), func(a, b storetype.Pass) int { return b.StartedAt.Compare(a.StartedAt) })
	return rows, err
}

// Circuits returns the open and half-open circuits of all nodes, by queue.
func (s *Session) Circuits(ctx context.Context) (map[string][]storetype.CircuitRow, error) {
	parts, err := Each(ctx, s, func(node *Session) (map[string][]storetype.CircuitRow, error) {
		return lease.OpenCircuits(ctx, node.db())
	})
	if err != nil {
		return nil, err
	}
	open := parts[0]
	for _, part := range parts[1:] {
		for queue, circuits := range part {
			open[queue] = mergeCircuits(open[queue], circuits)
		}
	}
	return open, nil
}

func mergeCircuits(lists ...[]storetype.CircuitRow) []storetype.CircuitRow {
	rows := mergeByKey(lists, func(c storetype.CircuitRow) string { return c.Name }, func(sum *storetype.CircuitRow, c storetype.CircuitRow) {
		if c.State == store.CircuitOpen && (sum.State != store.CircuitOpen || c.In < sum.In) {
			sum.State, sum.In = c.State, c.In
		}
		sum.Workers = max(sum.Workers, c.Workers) // a worker reports to each of its nodes
	})
	slices.SortFunc(rows, func(a, b storetype.CircuitRow) int { return cmp.Compare(a.Name, b.Name) })
	return rows
}
