package store

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pauses"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// QueuePauses returns the pause that [Store.ResumeQueue] would lift, or nothing if the queue is not paused.
func (s *Store) QueuePauses(ctx context.Context, queue string) ([]storetype.Pause, error) {
	if err := tree.CheckQueue(queue); err != nil {
		return nil, fmt.Errorf("coppice: queue %w", err)
	}
	return pauses.OfQueue(ctx, s.db, s.db.Autocommit(), queue)
}

// BulkPauses returns the pause that [dlq.Letters.Resume] would lift on this server, or nothing if no such operation is paused.
func (s *Store) BulkPauses(ctx context.Context, id dlqtype.BulkID) ([]storetype.Pause, error) {
	return pauses.OfBulk(ctx, s.db, s.db.Autocommit(), int64(id))
}
