package store

import (
	"context"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
)

// Bulks is [dlq.Letters.Bulks]. That type also reads, runs, pauses and cancels the operations that [Store.StartJobBulk],
// [Store.StartRerunBulk] and [Store.StartDownstream] start.
func (s *Store) Bulks(ctx context.Context, before dlqtype.BulkID, limit int) ([]dlq.Bulk, error) {
	return dlq.New(s).Bulks(ctx, before, limit)
}
