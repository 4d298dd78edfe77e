package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/tree"
)

// Notify wakes the workers of the given queues, such as the Woken field of a result. Without it, they find new jobs at
// their next poll. Invalid queue names are ignored.
func (s *Store) Notify(ctx context.Context, queues []string) error {
	return notify.Wake(ctx, s.db, queues)
}

// NotifyEnded wakes the callers that wait for the given jobs, such as the Ended field of a result. Without it, they
// learn of the outcome at their next poll.
func (s *Store) NotifyEnded(ctx context.Context, ids []tree.ID) error {
	return notify.JobsEnded(ctx, s.db, ids)
}
