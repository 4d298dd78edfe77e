package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/retention"
)

// Pass is the record of one pass of a reaper. Its Took field is nil if the pass is still running or its process died.
// For the fields, see [github.com/coppicehq/coppice/reaper.Pass].
type Pass = retention.Pass

// KeptPasses is how many passes of each name (1,000) are kept.
const KeptPasses = retention.MaxPasses

// Passes lists the latest reaper passes with the given name, or with any name if it is empty, newest first. limit is 1
// to [MaxPage]. Errors: [ErrBadFilter].
func (s *Store) Passes(ctx context.Context, name string, limit int) ([]Pass, error) {
	return retention.ListPasses(ctx, s.db, name, limit)
}
