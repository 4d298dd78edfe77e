package app

import (
	"context"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/store"
)

// hiddenQueues lists the queues whose data must not be printed: none with --reveal.
func (a *App) hiddenQueues(ctx context.Context, st *store.Store) ([]string, error) {
	if a.Flags.Reveal {
		return nil, nil
	}
	return (&ops.Session{Store: st}).HiddenQueues(ctx)
}

// ReadBulk reads a bulk operation for printing, without search terms that may quote a hidden queue's data.
func (a *App) ReadBulk(ctx context.Context, st *store.Store, id dlqtype.BulkID) (*bulk.Bulk, error) {
	b, err := bulk.Get(ctx, pgdb.Of(st), id)
	if err != nil {
		return nil, err
	}
	return b, a.ConcealBulks(ctx, st, *b)
}

// ConcealBulks changes the filters that the operations point to.
func (a *App) ConcealBulks(ctx context.Context, st *store.Store, bulks ...bulk.Bulk) error {
	hidden, err := a.hiddenQueues(ctx, st)
	for _, b := range bulks {
		view.ConcealFilter(b.Rerun, hidden)
		view.ConcealFilter(b.Filter, hidden)
		if b.Live != nil {
			view.ConcealFilter(b.Live.Filter, hidden)
		}
	}
	return err
}

// ConcealAudit redacts the data of hidden queues in audit rows, unless --reveal is set.
func (a *App) ConcealAudit(ctx context.Context, st *store.Store, rows []store.AuditRow) error {
	if len(rows) == 0 { // saves a query in each poll
		return nil
	}
	hidden, err := a.hiddenQueues(ctx, st)
	for i := range rows {
		view.ConcealAuditRow(&rows[i], hidden)
	}
	return err
}
