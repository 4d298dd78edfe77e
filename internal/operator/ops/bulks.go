package ops

import (
	"context"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// Bulk returns a bulk operation, with the progress of all nodes. Errors: store.ErrNoBulk.
func (s *Session) Bulk(ctx context.Context, id dlqtype.BulkID) (*bulk.Bulk, error) {
	if _, err := s.reachable(ctx); err != nil {
		return nil, err
	}
	return bulk.Get(ctx, s.db(), id)
}

// SparedBy is [deadletter.CountSpared] for all nodes.
func (s *Session) SparedBy(ctx context.Context, id dlqtype.BulkID) (total int64, err error) {
	counts, err := Each(ctx, s, func(node *Session) (int64, error) { return deadletter.CountSpared(ctx, node.db(), id) })
	for _, n := range counts {
		total += n
	}
	return total, err
}

// Bulks is [store.Store.Bulks] for all nodes.
func (s *Session) Bulks(ctx context.Context, before dlqtype.BulkID, limit int) ([]bulk.Bulk, error) {
	switch nodes, err := s.reachable(ctx); {
	case err != nil:
		return nil, err
	case nodes[0] == s:
		return bulk.List(ctx, s.db(), before, limit)
	}
	return bulk.ListReachable(ctx, s.db(), before, limit)
}

// reachable returns the sessions of the nodes that answer, and notes the others for [Session.Incomplete].
func (s *Session) reachable(ctx context.Context) ([]*Session, error) {
	return Each(ctx, s, func(node *Session) (*Session, error) { return node, nil })
}
