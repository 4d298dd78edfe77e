package ops

import (
	"context"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pauses"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// QueuePauses is [store.Store.QueuePauses] for all nodes.
func (s *Session) QueuePauses(ctx context.Context, queue string) ([]storetype.Pause, error) {
	found, err := Each(ctx, s, func(node *Session) ([]storetype.Pause, error) { return node.Store.QueuePauses(ctx, queue) })
	return pauses.Merge(found...), err
}

// ResumeFindings names the steps that would run on outdated work if a queue were resumed.
func (s *Session) ResumeFindings(ctx context.Context, queue string) ([]tree.Finding, error) {
	found, err := Each(ctx, s, func(node *Session) (findings []tree.Finding, err error) {
		err = pgdb.Pipeline(ctx, node.db(), pgdb.TxOptions{Snapshot: true}, func(tx pgdb.Tx) (err error) {
			findings, err = gate.Unpause(ctx, node.db(), tx, func(_ tree.ID, itsQueue string) bool { return itsQueue == queue })
			return err
		})
		return findings, err
	})
	return gate.Merge(found...), err
}

// BulkPauses is [store.Store.BulkPauses] for all nodes.
func (s *Session) BulkPauses(ctx context.Context, id dlqtype.BulkID) ([]storetype.Pause, error) {
	found, err := Each(ctx, s, func(node *Session) ([]storetype.Pause, error) { return node.Store.BulkPauses(ctx, id) })
	return pauses.Merge(found...), err
}
