package drive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
)

// trees measures how fast trees are drained, with every parent reading all of its children's results.
func trees(ctx context.Context, r *run) (*wire.Figures, error) {
	inserter, ok := r.system.(TreeInserter)
	if !ok {
		return nil, errors.New("this system does not support trees")
	}
	began := time.Now()
	jobs, err := r.insertTrees(ctx, inserter, 0)
	if err != nil {
		return nil, err
	}
	figures, err := r.drain(ctx, jobs, float64(jobs)/time.Since(began).Seconds())
	if err != nil {
		return nil, err
	}
	if err := r.ledger.checkResults(); err != nil {
		return nil, err
	}
	return figures, nil
}

// insertTrees inserts the task's trees, numbered from first, and returns the number of jobs.
func (r *run) insertTrees(ctx context.Context, inserter TreeInserter, first int) (int, error) {
	size, n, end := r.task.TreeSize(), first, first+r.task.Jobs
	for n < end {
		var batch []Node
		for from := n; n < end && (n == from || n+size <= from+insertBatch); {
			batch = append(batch, r.newTree(&n, r.task.Levels))
		}
		if err := inserter.InsertTrees(ctx, batch); err != nil {
			return 0, fmt.Errorf("insert trees: %w", err)
		}
	}
	return n - first, nil
}

// newTree makes a tree and numbers it from n on, in preorder.
func (r *run) newTree(n *int, levels int) Node {
	node := Node{N: *n}
	*n++
	if levels > 0 {
		node.Children = make([]Node, r.task.Children)
		for i := range node.Children {
			node.Children[i] = r.newTree(n, levels-1)
		}
	}
	return node
}

// gather is a parent's handler. It records whether the parent read all of its children's results.
func (r *run) gather(n, results, sum int) error {
	if results != r.task.Children || !r.isSubtreeSize(sum) {
		r.ledger.wrong.Add(1)
	}
	r.ledger.mark(n)
	return nil
}

// isSubtreeSize reports whether a parent at some level has exactly that many descendants.
func (r *run) isSubtreeSize(below int) bool {
	for size, level := 1, 0; level < r.task.Levels; level++ {
		if below == r.task.Children*size {
			return true
		}
		size = 1 + r.task.Children*size
	}
	return false
}
