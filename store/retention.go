package store

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/retention"
)

// EnsureHistory creates the missing history partitions for today (UTC) and the following days, and returns how many it
// created. It skips days that already have rows in the default partition. Any number of processes may call it
// concurrently. It also gives a replica identity to partitions that lack one.
//
// A partition is created separately and then attached, which blocks only inserts into the default partition, while
// PostgreSQL scans it. Lock waits are limited to two seconds. While today's rows are going to the default partition,
// only tomorrow's partition is created; the others follow later.
func (s *Store) EnsureHistory(ctx context.Context) (int, error) {
	return retention.EnsurePartitions(ctx, s.db)
}

// MinHistoryRetention is the shortest retention that a history can have, other than none.
const MinHistoryRetention = retention.MinHistoryRetention

// SetHistoryRetention sets how long finished jobs of a queue are kept, from MinHistoryRetention to
// tree.MaxDuration. Zero keeps none and purges those that were kept; nil restores
// tree.DefaultHistoryRetention. Jobs with a tree.KeepFor of their own are not affected. Workers apply it
// from their next heartbeat on, reapers from their next pass. It returns false if nothing changed. Locks:
// the queue's row; all rows of history_parts.
func (s *Store) SetHistoryRetention(ctx context.Context, queue string, keep *time.Duration, by By) (bool, error) {
	return retention.SetHistory(ctx, s.db, queue, keep, by)
}

// Retention holds how long a queue keeps dead and finished jobs.
type Retention = retention.Policy

// Retention reads the retention settings of a queue, by queues_pkey. A queue without a row has the defaults.
func (s *Store) Retention(ctx context.Context, queue string) (Retention, error) {
	return retention.ReadPolicy(ctx, s.db, queue)
}

// KeptPasses is how many passes of each name the store keeps.
const KeptPasses = retention.MaxPasses

// Pass is one pass of a reaper.
type Pass = retention.Pass

// Passes lists the last passes, the newest first, at most limit (1 to MaxPage), of one name or, with "", of all. By
// passes_pkey or passes_name; locks nothing. Errors: [ErrBadFilter].
func (s *Store) Passes(ctx context.Context, name string, limit int) ([]Pass, error) {
	return retention.ListPasses(ctx, s.db, name, limit)
}
