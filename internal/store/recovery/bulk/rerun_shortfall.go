package bulk

import (
	"errors"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/internal/util/human"
)

// Shortfall says what selected work the plan leaves undone, or returns "".
func (p *RerunPlan) Shortfall() string { return RerunShortfall(p.LeftUndone, p.RefusedBy) }

// RerunShortfall is [RerunPlan.Shortfall] for the sum of the plans of several nodes.
func RerunShortfall(leftUndone string, refusedBy map[deadletter.RefusedBecause]int64) string {
	return strings.Join(nonEmpty(leftUndone, rerun.Shortfall(refusedBy)), "; ")
}

// RerunPlanError returns the shortfall of a plan as an error, or nil.
func RerunPlanError(shortfall string) error {
	if shortfall == "" {
		return nil
	}
	return errors.New("coppice: the rerun is incomplete: " + shortfall)
}

// rerunShortfalls is shortfallsOfKind for a bulk rerun. Its new trees count only for a caller that has waited for them.
func (b *Bulk) rerunShortfalls() (reasons []string, failing []deadletter.Refusal) {
	reasons = nonEmpty(b.Rerun.LeftUndone, rerun.Shortfall(b.RefusedBy))
	if o := b.Rerun.Outcomes; b.waited && o.Failed+o.Cancelled > 0 {
		reasons = append(reasons, human.Plural(o.Failed+o.Cancelled, "new tree")+" did not complete")
	}
	return reasons, pgdb.Without(b.Refusals, func(r deadletter.Refusal) bool { return !rerun.Fails(r.Because) })
}

func nonEmpty(texts ...string) []string {
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" })
}
