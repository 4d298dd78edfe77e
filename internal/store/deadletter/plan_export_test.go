package deadletter

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// PlanInBatches is PlanMatching with batches of about size entries.
func PlanInBatches(ctx context.Context, db *pgdb.DB, f DeadFilter, o RestoreOptions, size int) (*RestorePlan, int64, error) {
	return planMatching(ctx, db, f, o, size)
}
