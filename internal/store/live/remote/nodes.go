package remote

import (
	"cmp"
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
)

// The statements of a copy use workers_pkey. The second waits only for another insert of the same worker.
const (
	originalSQL = `SELECT row_to_json(w)::text FROM (
	SELECT id, started_at, pid, name, host, app_version, queues, kinds, finalizes, owner
	FROM {s}.workers WHERE id = $1::bigint AND NOT stopping) w`
	copySQL = `INSERT INTO {s}.workers (id, started_at, pid, name, host, app_version, queues, kinds, finalizes, owner,
		expires_at)
	SELECT id, started_at, pid, name, host, app_version, queues, kinds, finalizes, owner,
		now() + $2::bigint * interval '1 millisecond'
	FROM json_populate_record(NULL::{s}.workers, $1::text::json) ON CONFLICT (id) DO NOTHING`
)

// Copy registers a worker on another node of a cluster, with the same id and a new lease, and returns its row there.
// Errors: [ErrGone], also if it is stopping.
func Copy(ctx context.Context, from, to *pgdb.DB, w *Worker) (*Worker, error) {
	original, err := pgdb.QueryAll(ctx, from, pgdb.TxOptions{}, pgx.RowTo[string], originalSQL, int64(w.ID))
	if err != nil || len(original) == 0 {
		return nil, cmp.Or(err, ErrGone)
	}
	err = to.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) error {
		if err := queues.Ensure(ctx, to, tx, w.Queues); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, to.SQL(copySQL), original[0], pgdb.Millis(w.Lease))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("register worker %d on another node: %w", w.ID, err)
	}
	return Get(ctx, to, w.ID, w.CreatedAt)
}
