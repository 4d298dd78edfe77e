package cli

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/lookup"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

// hiddenQueues lists the queues whose data must not be printed: none with --reveal.
func (a *App) hiddenQueues(ctx context.Context, st *store.Store) ([]string, error) {
	if a.flags.reveal {
		return nil, nil
	}
	return lookup.HiddenQueues(ctx, pgdb.Of(st))
}

// readBulk reads a bulk operation for printing, without search terms that may quote a hidden queue's data.
func (a *App) readBulk(ctx context.Context, st *store.Store, id store.BulkID) (*store.Bulk, error) {
	b, err := st.Bulk(ctx, id)
	if err != nil {
		return nil, err
	}
	return b, a.concealBulks(ctx, st, *b)
}

// concealBulks changes the filters that the operations point to.
func (a *App) concealBulks(ctx context.Context, st *store.Store, bulks ...store.Bulk) error {
	hidden, err := a.hiddenQueues(ctx, st)
	for _, b := range bulks {
		view.ConcealFilter(b.Filter, hidden)
	}
	return err
}

func (a *App) concealAudit(ctx context.Context, st *store.Store, rows []store.AuditRow) error {
	if len(rows) == 0 { // saves a query in each poll
		return nil
	}
	hidden, err := a.hiddenQueues(ctx, st)
	for i := range rows {
		view.ConcealAuditRow(&rows[i], hidden)
	}
	return err
}
