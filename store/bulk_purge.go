package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
)

// purgeBulksSQL looks at the oldest bulk operations by bulks_pkey, SKIP LOCKED: one that has not ended
// stays, and hides nothing behind it that is among the oldest. It locks them only if one is due, as
// purgeAuditSQL does. What no step has counted of their children goes with them, by bulk_children_pkey.
const purgeBulksSQL = `WITH old AS MATERIALIZED (
		SELECT id, finished_at FROM {s}.bulks
		WHERE (SELECT min(finished_at) FROM (SELECT finished_at FROM {s}.bulks ORDER BY id LIMIT $2::integer) o) < now() - $1::bigint * interval '1 microsecond'
		ORDER BY id LIMIT $2::integer FOR UPDATE SKIP LOCKED
	), uncounted AS (
		DELETE FROM {s}.bulk_children WHERE bulk_id = ANY (ARRAY(SELECT id FROM old WHERE finished_at < now() - $1::bigint * interval '1 microsecond'))
	)
	DELETE FROM {s}.bulks b USING old o WHERE b.id = o.id AND o.finished_at < now() - $1::bigint * interval '1 microsecond'`

// PurgeBulks forgets bulk operations that ended longer ago than keep, the oldest first, some thousand at
// most, and returns how many. Any number of processes may do so at once. keep of zero or less keeps them for
// ever. Locks: the oldest rows, SKIP LOCKED.
func (s *Store) PurgeBulks(ctx context.Context, keep time.Duration) (removed int, err error) {
	if keep <= 0 {
		return 0, nil
	}
	err = s.atomically(ctx, func(tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, s.sql(purgeBulksSQL), microsUp(keep), int32(purgeChunk))
		removed = int(tag.RowsAffected())
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("purge bulk operations: %w", err)
	}
	return removed, nil
}
