package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/claim"
)

// Limit restricts the jobs with one key (tree.Limit), across all processes and queues.
type Limit = claim.Limit

// Bounds of a Limit.
const (
	MaxLimitRunning = claim.MaxLimitRunning
	MaxLimitRate    = claim.MaxLimitRate // per second; the minimum is one per day
)

// SetLimit sets the limit for a key, effective from the next claim; running jobs are unaffected. A rate's token bucket
// starts full. Setting the same limit again changes nothing. Locks: the limit's row; then, in chunks by ascending id,
// the key's parked jobs, which become claimable again.
func (s *Store) SetLimit(ctx context.Context, key string, limit Limit, by By) error {
	return claim.SetLimit(ctx, s.db, key, limit, by)
}

// LimitOf returns a key's limit, or the zero value if it has none. It uses limits_pkey and takes no locks.
func (s *Store) LimitOf(ctx context.Context, key string) (l Limit, err error) {
	return claim.LimitOf(ctx, s.db, key)
}

// DeleteLimit lifts the limit of a key. It returns false if there was none. Locks: as SetLimit.
func (s *Store) DeleteLimit(ctx context.Context, key string, by By) (bool, error) {
	return claim.DeleteLimit(ctx, s.db, key, by)
}

// LimitQueue limits a queue's concurrency across all processes, effective from the next claim; 0 removes the limit.
// Running jobs are unaffected. Locks: the queue's row.
func (s *Store) LimitQueue(ctx context.Context, name string, maxRunning int, by By) (bool, error) {
	return claim.LimitQueue(ctx, s.db, name, maxRunning, by)
}

// LimitRow is a key's limit and its current usage.
type LimitRow = claim.LimitRow

// LimitUse counts the jobs of a key as [LimitRow] does, whether it has a limit or not. By jobs_limit_running and
// jobs_limit_parked; no locks.
func (s *Store) LimitUse(ctx context.Context, key string) (running, parked int, err error) {
	return claim.LimitUse(ctx, s.db, key)
}

// Limits lists up to limit rows for keys greater than after, in key order; "" starts at the first. It uses limits_pkey,
// jobs_limit_running and jobs_limit_parked, and takes no locks. Errors: [ErrBadFilter].
func (s *Store) Limits(ctx context.Context, after string, limit int) ([]LimitRow, error) {
	return claim.Limits(ctx, s.db, after, limit)
}
