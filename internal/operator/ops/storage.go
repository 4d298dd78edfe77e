package ops

import (
	"cmp"
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
)

// Storage adds up what the nodes store, what is overdue and what is held back.
func (s *Session) Storage(ctx context.Context) (view.Storage, error) {
	byNode, err := Each(ctx, s, func(node *Session) ([]retention.Usage, error) { return retention.ReadStorage(ctx, node.db()) })
	all := mergeByKey(byNode, func(u retention.Usage) string { return u.Name }, addUsage)
	slices.SortStableFunc(all, func(a, b retention.Usage) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return view.NewStorage(all), err
}

func addUsage(sum *retention.Usage, u retention.Usage) {
	if sum.Bound != u.Bound {
		sum.Bound = "differs between nodes"
	}
	sum.Bytes += u.Bytes
	sum.Rows += u.Rows
	sum.Overdue += u.Overdue
	sum.OverdueFor = max(sum.OverdueFor, u.OverdueFor)
	sum.AtLeast, sum.Estimated = sum.AtLeast || u.AtLeast, sum.Estimated || u.Estimated
	sum.Held = mergeByKey([][]retention.Held{sum.Held, u.Held}, func(h retention.Held) string { return h.Reason }, addHeld)
}

func addHeld(sum *retention.Held, h retention.Held) {
	sum.Rows += h.Rows
	sum.Bytes += h.Bytes
	sum.Trees = append(sum.Trees, h.Trees...)
}
