package retention

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// purgeKeptKeysSQL uses kept_keys_expiry. It locks the rows that it deletes, with SKIP LOCKED.
const purgeKeptKeysSQL = `DELETE FROM {s}.kept_keys WHERE ctid = ANY (ARRAY(
	SELECT ctid FROM {s}.kept_keys WHERE expires_at <= now() ORDER BY expires_at LIMIT $1::integer FOR UPDATE SKIP LOCKED))`

// PurgeKeptKeys deletes one chunk of the expired dedup keys of completed jobs. Inserts already ignore them, so this only frees space.
func PurgeKeptKeys(ctx context.Context, db *pgdb.DB) (removed int64, more bool, err error) {
	err = db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		tag, err := tx.Exec(ctx, db.SQL(purgeKeptKeysSQL), int32(pgdb.PurgeChunk))
		removed = tag.RowsAffected()
		return err
	})
	if err != nil {
		return 0, false, fmt.Errorf("purge expired dedup keys: %w", err)
	}
	return removed, removed == pgdb.PurgeChunk, nil
}
