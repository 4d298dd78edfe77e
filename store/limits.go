package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/store/storetype"
)

// Limit restricts the jobs that share a limit key ([tree.Limit]), across all processes and queues.
type Limit struct {
	MaxRunning int     // the maximum number of concurrent jobs, up to 1,000,000; zero: no limit
	Rate       float64 // the maximum average starts per second, from one per day to 1,000,000; zero: no limit
	Burst      float64 // how many jobs may start at once after an idle period, at least 1; zero: max(1, Rate)
}

// Check reports what is wrong with the limit, or nil.
func (l Limit) Check() error { return claim.Limit(l).Check() }

// SetLimit sets the limit for a key, effective from the next claim; running jobs are unaffected. A rate's token bucket
// starts full. Setting the same limit again changes nothing. If workers have claimed more than the new limit allows, it
// takes 100 ms longer, after which their prefetched jobs no longer start.
func (s *Store) SetLimit(ctx context.Context, key string, limit Limit, by By) error {
	return claim.SetLimit(ctx, s.db, key, claim.Limit(limit), by)
}

// DeleteLimit removes a key's limit. It returns false if there was none.
func (s *Store) DeleteLimit(ctx context.Context, key string, by By) (bool, error) {
	return claim.DeleteLimit(ctx, s.db, key, by)
}

// LimitQueue limits a queue's concurrency across all processes, effective from the next claim; 0 removes the limit.
// Running jobs are unaffected. It returns false if nothing changed. Lowering a limit waits as [Store.SetLimit] does.
func (s *Store) LimitQueue(ctx context.Context, name string, maxRunning int, by By) (bool, error) {
	return claim.LimitQueue(ctx, s.db, name, maxRunning, by)
}

// Limits lists the limits with keys greater than after, in key order; "" starts at the first. limit is 1 to [MaxPage],
// or zero for [DefaultPage]. Errors: [ErrBadFilter].
func (s *Store) Limits(ctx context.Context, after string, limit int) ([]storetype.LimitRow, error) {
	return claim.Limits(ctx, s.db, after, limit)
}
