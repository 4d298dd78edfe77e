package dlq

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/util/twin"
	"github.com/coppicehq/coppice/tree"
)

// CanaryPlan says how large the canary of a bulk retry would be, and what it would not try.
type CanaryPlan struct {
	Causes      int      // the number of causes in the selection, at most [MaxCauses]
	Missed      []Cause  // those of which the canary would restore no dead letter, largest first
	MissedKinds []string // the kinds of which it would restore none, in ascending order

	Jobs int // the dead letters that it would restore. A small tree returns all at once.
	// JobsWithOnly is the same with the option Only. It is no smaller if the parents of small trees tolerate dead children, because those
	// children return together.
	JobsWithOnly int

	findings []tree.Finding
}

// Findings says in words if the canary is much larger than requested, or misses causes or kinds.
func (p *CanaryPlan) Findings() []tree.Finding { return slices.Clone(p.findings) }

// PlanCanary reports the size of the [Canary] of spec, and what it would leave untried, since it takes the oldest dead letters whatever their
// causes. It changes nothing, and looks for the canary among the oldest 10,000 entries. It fails if spec is invalid
// or has no canary.
func (l *Letters) PlanCanary(ctx context.Context, spec BulkSpec) (*CanaryPlan, error) {
	plan, err := bulk.PlanCanary(ctx, l.db, twin.Of[bulk.Spec](spec))
	if err != nil {
		return nil, err
	}
	out := twin.Of[*CanaryPlan](plan)
	out.findings = plan.Findings()
	return out, nil
}
