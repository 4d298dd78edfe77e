package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/inspect/impact"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// SubjectImpact is how a subject ([tree.Subject]) is affected by its live and dead jobs.
type SubjectImpact struct {
	Impact  tree.Impact              // the worst of those jobs' impacts, or [tree.ImpactNone] if there are no jobs
	Origins []storetype.OriginImpact // the jobs by origin, worst first; at most 100
}

// SubjectImpact returns how a subject is affected by its live and dead jobs. It runs one indexed statement, whose cost
// grows with the subject's origins and not with its jobs.
func (s *Store) SubjectImpact(ctx context.Context, subject string) (SubjectImpact, error) {
	found, err := impact.OfSubject(ctx, s.db, subject)
	return SubjectImpact(found), err
}

// SetImpacts maps origins ([tree.Origin]) to impacts, with immediate effect on all their jobs. Other origins keep theirs.
// Only changes are audited, so every process may call it at startup with the application's table.
func (s *Store) SetImpacts(ctx context.Context, impacts map[string]tree.Impact, by By) error {
	return impact.Set(ctx, s.db, impacts, by)
}

// Impacts returns the impact of every mapped origin.
func (s *Store) Impacts(ctx context.Context) (map[string]tree.Impact, error) {
	return impact.Mapping(ctx, s.db)
}

// DeleteImpact removes an origin from the mapping, which makes its jobs [tree.ImpactDegraded]. It returns false if the
// origin was not mapped.
func (s *Store) DeleteImpact(ctx context.Context, origin string, by By) (bool, error) {
	return impact.Delete(ctx, s.db, origin, by)
}
