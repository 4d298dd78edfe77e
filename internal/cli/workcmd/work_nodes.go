package workcmd

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/backlog"
	"github.com/coppicehq/coppice/internal/store/cluster"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// gather calls f for the chosen nodes at once, or for the single server. If some fail, it also returns the results of the others.
func gather[T any](ctx context.Context, db *pgdb.DB, chosen []int, f func(*pgdb.DB) ([]T, error)) ([]T, error) {
	nodes, err := cluster.Nodes(ctx, db)
	results, errs := make([][]T, len(nodes)), make([]error, len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		if len(chosen) == 0 || slices.Contains(chosen, node.Number) {
			calls.Go(func() {
				found, err := f(node.DB)
				results[i], errs[i] = found, node.Wrap(err)
			})
		}
	}
	calls.Wait()
	return slices.Concat(results...), errors.Join(err, errors.Join(errs...))
}

// findQueues returns the queues that have jobs of the worker's kinds, apart from the known ones.
func (r *workRun) findQueues(ctx context.Context, db *pgdb.DB, known []string) ([]string, error) {
	return gather(ctx, db, r.nodes, func(db *pgdb.DB) ([]string, error) { return backlog.Queues(ctx, db, r.scope.Kinds, known) })
}
