package store

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/live/stats"
	"github.com/coppicehq/coppice/store/storetype"
)

// StatsFilter selects statistics.
type StatsFilter struct {
	Range time.Duration // how far back to read, from a minute to 90 days; zero: an hour
	// Step is whole minutes, or whole hours if Range exceeds 48 hours. The range may have 1,500 steps. Zero selects a step
	// that gives at most 200.
	Step    time.Duration
	Queues  []string // the queues to include; nil: all
	ByQueue bool     // also return the points of the 20 busiest queues
}

// Stats is the result of [Store.Stats].
type Stats struct {
	Step   time.Duration                     // the time between points
	Points []storetype.StatsPoint            // the total of the queues for every step, oldest first; the last is still in progress
	Queues map[string][]storetype.StatsPoint // the same by queue, if [StatsFilter.ByQueue] is set
}

// Stats returns the recent throughput, failures, depth and waiting time of queues. Errors: [ErrBadFilter].
func (s *Store) Stats(ctx context.Context, f StatsFilter) (Stats, error) {
	out, err := stats.Read(ctx, s.db, stats.Filter(f))
	if err != nil {
		return Stats{}, fmt.Errorf("read statistics: %w", err)
	}
	return Stats(out), nil
}
