package store

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/live/stats"
)

// StatsFilter selects statistics. Fields:
//
//   - Range (time.Duration): how far back to read, from a minute to 90 days; zero: an hour.
//   - Step (time.Duration): whole minutes, or whole hours if Range exceeds 48 hours. The range may have 1,500 steps.
//     Zero selects a step that gives at most 200.
//   - Queues ([]string): the queues to include; nil: all.
//   - ByQueue (bool): also return the points of the 20 busiest queues.
type StatsFilter = stats.Filter

// Stats is the result of [Store.Stats]. Fields:
//
//   - Step (time.Duration): the time between points.
//   - Points ([]StatsPoint): the total of the queues for every step, oldest first. The last step is still in progress.
//   - Queues (map[string][]StatsPoint): the same by queue, if ByQueue is set.
type Stats = stats.Result

// Stats returns the recent throughput, failures, depth and waiting time of queues. Errors: [ErrBadFilter].
func (s *Store) Stats(ctx context.Context, f StatsFilter) (Stats, error) {
	out, err := stats.Read(ctx, s.db, f)
	if err != nil {
		return Stats{}, fmt.Errorf("read statistics: %w", err)
	}
	return out, nil
}
