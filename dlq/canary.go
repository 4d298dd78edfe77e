package dlq

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
)

// CanaryPlan says how large the canary of a bulk retry would be, and what it would not try. Its Findings method
// puts both into words. Fields:
//
//   - Jobs (int): the dead letters that it would restore. A tree returns all at once, whatever the pace.
//   - JobsWithOnly (int): the same with the option Only. It is no smaller if the parents tolerate dead children, because those
//     children return together.
//   - Causes (int): the number of causes in the selection, at most [MaxCauses].
//   - Missed ([]Cause): those of which the canary would restore no dead letter, largest first.
//   - MissedKinds ([]string): the kinds of which it would restore none, in ascending order.
type CanaryPlan = bulk.CanaryPlan

// PlanCanary reports the size of the [Canary] of spec, and what it would leave untried, since it takes the oldest dead letters whatever their
// causes. It changes nothing, and looks for the canary among the oldest [PlanEntries] entries. It fails if spec is invalid
// or has no canary.
func (l *Letters) PlanCanary(ctx context.Context, spec BulkSpec) (*CanaryPlan, error) {
	return bulk.PlanCanary(ctx, l.db, spec)
}
