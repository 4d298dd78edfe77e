package engine

import (
	"context"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// maxShared and maxSharedBytes limit the jobs and bytes in one shared insert transaction.
const (
	maxShared      = 300
	maxSharedBytes = 4 << 20
)

// inserts batches small inserts into shared transactions.
type inserts struct {
	sharing[*tree.Plan, []store.Inserted]
	store *store.Store
}

func newInserts(st *store.Store) *inserts {
	return &inserts{store: st, sharing: sharing[*tree.Plan, []store.Inserted]{
		what: "insert jobs", patience: gatherFor, prepared: st.PoolPrepares(), maxRows: maxShared, maxBytes: maxSharedBytes,
		weigh: func(plan *tree.Plan) (rows, bytes int) { return len(plan.Specs), bytesOf(plan) },
		do: func(ctx context.Context, plans []*tree.Plan) ([][]store.Inserted, error) {
			rows, err := st.Insert(ctx, tree.Join(plans...))
			if err != nil {
				return nil, err
			}
			out := make([][]store.Inserted, len(plans))
			for i, plan := range plans {
				n := len(plan.Specs)
				out[i], rows = rows[:n:n], rows[n:]
			}
			return out, nil
		},
	}}
}

// insert writes a plan, in a shared transaction if that is safe.
func (s *inserts) insert(ctx context.Context, plan *tree.Plan) ([]store.Inserted, error) {
	if !canShare(plan) {
		return s.store.Insert(ctx, plan)
	}
	return s.ask(ctx, plan)
}

// canShare reports whether a plan is small and cannot be refused because of rows that exist already.
func canShare(plan *tree.Plan) bool {
	if len(plan.Specs) == 0 || len(plan.Specs) > maxShared {
		return false
	}
	for i := range plan.Specs {
		if plan.Specs[i].DedupKey != "" {
			return false
		}
	}
	return bytesOf(plan) <= maxSharedBytes
}

func bytesOf(plan *tree.Plan) (n int) {
	for i := range plan.Specs {
		s := &plan.Specs[i]
		n += len(s.Args)
		for key, value := range s.Meta {
			n += len(key) + len(value)
		}
		for _, tag := range s.Tags {
			n += len(tag)
		}
	}
	return n
}
