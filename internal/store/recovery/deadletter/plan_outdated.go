package deadletter

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/period"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/standing"
	"github.com/coppicehq/coppice/tree"
)

// findOutdated finds the restored runs with outdated steps. A retry repeats nothing that completed, so later steps get the old results.
func (p *planner) findOutdated(ctx context.Context, roots []tree.ID, s *SideEffects) error {
	outdated, err := standing.ReadOutdated(ctx, p.db, p.tx)
	if err != nil {
		return err
	}
	restored := pgdb.SetOf(roots)
	runs := map[tree.ID]bool{}
	for _, step := range outdated.Steps {
		if restored[step.Tree] && step.Recorded == period.Completed {
			runs[step.Tree] = true
			s.OutdatedSteps = append(s.OutdatedSteps, step.Schedule+":"+step.Step)
		}
	}
	s.OutdatedRuns += len(runs)
	return nil
}
