package dlq

import (
	"context"

	"github.com/coppicehq/coppice/store"
)

// Count returns the number of dead letters that match f. A filter on only queue, kind, reason and fingerprint
// uses precomputed counts; any other filter reads the matching rows.
func (l *Letters) Count(ctx context.Context, f Filter) (int64, error) {
	return l.store.CountDead(ctx, f)
}

// PlanDelete reports the effects of deleting the dead letters that match f. It writes nothing.
func (l *Letters) PlanDelete(ctx context.Context, f Filter) (store.DeletePlan, error) {
	return l.store.PlanDelete(ctx, f)
}

// PlanUnkeep reports what would be purged if the dead letters that match f lost their exemption from retention.
// It writes nothing.
func (l *Letters) PlanUnkeep(ctx context.Context, f Filter) (store.DeletePlan, error) {
	return l.store.PlanUnkeep(ctx, f)
}
