package retention

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// MinHistoryRetention is the shortest retention that a history can have, other than none.
const MinHistoryRetention = time.Second

// SetHistory sets how long finished jobs of a queue are kept, from MinHistoryRetention to
// tree.MaxDuration. Zero keeps none and purges those that were kept; nil restores
// tree.DefaultHistoryRetention. Jobs with a tree.KeepFor of their own are not affected. Workers apply it
// from their next heartbeat on, reapers from their next pass. It returns false if nothing changed. Locks:
// the queue's row; all rows of history_parts.
func SetHistory(ctx context.Context, db *pgdb.DB, queue string, keep *time.Duration, by storetype.By) (bool, error) {
	if keep != nil && *keep != 0 && (*keep < MinHistoryRetention || *keep > tree.MaxDuration) {
		return false, fmt.Errorf("coppice: a retention of %v is outside %v to %v; to keep no history, set zero",
			*keep, MinHistoryRetention, tree.MaxDuration)
	}
	// Existing rows may now expire sooner than the last walks computed.
	return queues.Update(ctx, db, queue, by, "history_retention", `
		WITH changed AS (
			INSERT INTO {s}.queues AS q (name, history_retention) VALUES ($1::text, $2::bigint * interval '1 microsecond')
			ON CONFLICT (name) DO UPDATE SET history_retention = excluded.history_retention
			WHERE q.history_retention IS DISTINCT FROM excluded.history_retention
			RETURNING 1
		), rescan AS (
			`+rescanSQL+` WHERE EXISTS (SELECT FROM changed)
		) SELECT true FROM changed`, queue, pgdb.OrNullMicros(keep))
}

// rescanSQL makes later purges read every history partition from the beginning.
const rescanSQL = `UPDATE {s}.history_parts SET due_at = '-infinity', page = 0, next_due = NULL`

// RescanHistory makes the next [PurgeHistory] examine every partition, not only those known to be due. Rows may
// have arrived and trees ended since a partition was last read. Locks: all rows of history_parts.
func RescanHistory(ctx context.Context, db *pgdb.DB) error {
	err := db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, db.SQL(rescanSQL))
		return err
	})
	if err != nil {
		return fmt.Errorf("restart the history purge: %w", err)
	}
	return nil
}

// policySQL uses queues_pkey, without locks.
var policySQL = `SELECT ` + pgdb.Nanos("dead_retention") + ` AS dead_retention, ` + pgdb.Nanos("dead_floor") + ` AS dead_floor,
	` + pgdb.Nanos("history_retention") + ` AS history_retention, archive IS TRUE AS archive FROM {s}.queues WHERE name = $1::text`

// ReadPolicy reads the retention settings of a queue. A queue without a row has the defaults.
func ReadPolicy(ctx context.Context, db *pgdb.DB, queue string) (storetype.Retention, error) {
	if err := validate.Queue(queue); err != nil {
		return storetype.Retention{}, fmt.Errorf("coppice: queue %w", err)
	}
	r, err := pgdb.QueryOne(ctx, db, pgdb.AdHoc(), pgx.RowToStructByName[storetype.Retention], policySQL, queue)
	if errors.Is(err, pgx.ErrNoRows) {
		return storetype.Retention{}, nil
	}
	if err != nil {
		return storetype.Retention{}, fmt.Errorf("read queue %q: %w", queue, err)
	}
	return r, nil
}
