package store

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/store/storetype"
)

// Retention returns a queue's retention settings. An unknown queue has the defaults.
func (s *Store) Retention(ctx context.Context, queue string) (storetype.Retention, error) {
	return retention.ReadPolicy(ctx, s.db, queue)
}

// SetHistoryRetention sets how long a queue keeps its finished jobs, from one second to [tree.MaxDuration].
// Zero keeps none and purges those that were kept; nil restores [tree.DefaultHistoryRetention]. Jobs with their own
// [tree.KeepFor] are unaffected. Workers apply it from their next heartbeat, and reapers from their next pass. It
// returns false if nothing changed.
func (s *Store) SetHistoryRetention(ctx context.Context, queue string, keep *time.Duration, by By) (bool, error) {
	return retention.SetHistory(ctx, s.db, queue, keep, by)
}
