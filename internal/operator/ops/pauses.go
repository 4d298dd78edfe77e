package ops

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pauses"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// QueuePauses returns the pauses that resuming a queue would lift, on all nodes.
func (s *Session) QueuePauses(ctx context.Context, queue string) ([]storetype.Pause, error) {
	if err := validate.Queue(queue); err != nil {
		return nil, fmt.Errorf("coppice: queue %w", err)
	}
	found, err := Each(ctx, s, func(node *Session) ([]storetype.Pause, error) {
		return pauses.OfQueue(ctx, node.db(), node.db().Autocommit(), queue)
	})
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

// BulkPauses returns the pauses that resuming a bulk operation would lift, on all nodes.
func (s *Session) BulkPauses(ctx context.Context, id dlqtype.BulkID) ([]storetype.Pause, error) {
	found, err := Each(ctx, s, func(node *Session) ([]storetype.Pause, error) {
		return pauses.OfBulk(ctx, node.db(), node.db().Autocommit(), int64(id))
	})
	return pauses.Merge(found...), err
}
