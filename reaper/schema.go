package reaper

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/migrations"
)

// checkSchema refuses a schema whose version this program cannot use. A newer one may protect rows in ways that the program
// does not know, and may arrive at any time, so the check precedes all work.
//
// If the version cannot be read, the previous answer stands. A rescue pass has to run during an outage in order to measure it.
func (r *Reaper) checkSchema(ctx context.Context) error {
	o := pgdb.TxOptions{Retry: pgdb.NoRetry, PoolWait: pgdb.ShortPoolWait}
	err := r.db.WithConn(ctx, o, func(conn *pgx.Conn) error { return migrations.Check(ctx, conn, r.db.Schema()) })
	if err == nil || pgdb.IsWrongVersion(err) {
		r.schemaErr.Store(&err)
	}
	if known := r.schemaErr.Load(); known != nil {
		return *known
	}
	return nil
}
