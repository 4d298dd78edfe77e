package worker

import (
	"context"
	"errors"
	"slices"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/pipelinefile"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
)

// gather calls f for the chosen nodes at once, or for the single server. If some fail, it also returns the results of the others.
func gather[T any](ctx context.Context, db *pgdb.DB, chosen []int, f func(*pgdb.DB) ([]T, error)) ([]T, error) {
	nodes, err := cluster.Nodes(ctx, db)
	nodes = slices.DeleteFunc(nodes, func(n cluster.Node) bool { return len(chosen) > 0 && !slices.Contains(chosen, n.Number) })
	var all []T
	for _, r := range cluster.EachReachable(ctx, nodes, func(node cluster.Node) ([]T, error) { return f(node.DB) }) {
		all, err = append(all, r.Value...), errors.Join(err, r.Node.Wrap(r.Err))
	}
	return all, err
}

// findQueues returns the queues that have jobs of the worker's kinds, apart from the known ones. It ignores the kinds that a
// pipeline fans out to. Their jobs are in the queue of a step, and elsewhere their names may mean something else.
func (r *workRun) findQueues(ctx context.Context, db *pgdb.DB, config *setup, known []string) ([]string, error) {
	kinds := config.namesWith((*pipelinefile.File).OwnKindNames)
	return gather(ctx, db, r.nodes, func(db *pgdb.DB) ([]string, error) { return backlog.Queues(ctx, db, kinds, known) })
}
