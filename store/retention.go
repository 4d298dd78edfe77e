package store

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/store/storetype"
)

// Retention returns a queue's retention settings. An unknown queue has the defaults.
func (s *Store) Retention(ctx context.Context, queue string) (storetype.Retention, error) {
	return retention.ReadPolicy(ctx, s.db, queue)
}

// MinHistoryRetention is the shortest history retention other than zero: one second.
const MinHistoryRetention = retention.MinHistoryRetention

// SetHistoryRetention sets how long a queue keeps its finished jobs, from [MinHistoryRetention] to [tree.MaxDuration].
// Zero keeps none and purges those that were kept; nil restores [tree.DefaultHistoryRetention]. Jobs with their own
// [tree.KeepFor] are unaffected. Workers apply it from their next heartbeat, and reapers from their next pass. It
// returns false if nothing changed.
func (s *Store) SetHistoryRetention(ctx context.Context, queue string, keep *time.Duration, by By) (bool, error) {
	return retention.SetHistory(ctx, s.db, queue, keep, by)
}

// EnsureHistory creates the missing history partitions for today (UTC) and the following days, and returns how many it
// created. Reapers do this regularly; call it to prepare a database on which none has run. Any number of processes may
// call it concurrently. It also gives a replica identity to partitions that lack one.
//
// It skips days that already have rows in the default partition. While today's rows are going there, it creates only
// tomorrow's partition. It briefly blocks inserts into the default partition, and waits at most two seconds for a lock.
func (s *Store) EnsureHistory(ctx context.Context) (int, error) {
	return retention.EnsurePartitions(ctx, s.db)
}

// PurgeLimit is the maximum number of dead letters (1,000) that one reaper pass removes from a queue.
const PurgeLimit = deadletter.PurgeLimit

// DueDead counts the dead letters in all queues that are past their retention and not exempt from it, which reapers
// have yet to purge.
func (s *Store) DueDead(ctx context.Context) (int64, error) {
	return deadletter.CountExpired(ctx, s.db)
}
