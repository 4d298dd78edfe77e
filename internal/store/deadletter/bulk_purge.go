package deadletter

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// purgeBulksSQL examines the oldest bulk operations (bulks_pkey, SKIP LOCKED). An unfinished one stays and does not
// block the rest of the batch. Like retention.purgeAuditSQL, it takes locks only if a row has expired. It also deletes the child
// counts that no step consumed (bulk_children_pkey).
const purgeBulksSQL = `WITH old AS MATERIALIZED (
		SELECT id, finished_at FROM {s}.bulks
		WHERE (SELECT min(finished_at) FROM (SELECT finished_at FROM {s}.bulks ORDER BY id LIMIT $2::integer) o) < now() - $1::bigint * interval '1 microsecond'
		ORDER BY id LIMIT $2::integer FOR UPDATE SKIP LOCKED
	), uncounted AS (
		DELETE FROM {s}.bulk_children WHERE bulk_id = ANY (ARRAY(SELECT id FROM old WHERE finished_at < now() - $1::bigint * interval '1 microsecond'))
	)
	DELETE FROM {s}.bulks b USING old o WHERE b.id = o.id AND o.finished_at < now() - $1::bigint * interval '1 microsecond'`

// PurgeBulks deletes up to 1,000 bulk operations that ended more than keep ago, oldest first, and returns their number.
// If keep is zero or negative, they are kept forever. Any number of processes may call it concurrently. Locks: the
// oldest rows, SKIP LOCKED.
func PurgeBulks(ctx context.Context, db *pgdb.DB, keep time.Duration) (removed int, err error) {
	if keep <= 0 {
		return 0, nil
	}
	err = db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, db.SQL(purgeBulksSQL), pgdb.MicrosUp(keep), int32(pgdb.PurgeChunk))
		removed = int(tag.RowsAffected())
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("purge bulk operations: %w", err)
	}
	return removed, nil
}
