package deadletter

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// PauseBulk pauses a bulk operation until it is resumed or cancelled. It waits for a step in progress to finish. It
// returns false and changes nothing if the operation is already paused or has ended. Errors: [ErrNoBulk]. Locks: the
// operation's row.
func PauseBulk(ctx context.Context, db *pgdb.DB, id BulkID, by jobsql.By) (bool, error) {
	return switchBulk(ctx, db, id, by, "bulk_pause", `state = 'paused'`, `state IN ('running', 'canary')`)
}

// ResumeBulk resumes a paused bulk operation. A canary's time limit keeps running during a pause. It returns false and
// changes nothing if the operation is not paused. Errors and locks: as PauseBulk.
func ResumeBulk(ctx context.Context, db *pgdb.DB, id BulkID, by jobsql.By) (bool, error) {
	return switchBulk(ctx, db, id, by, "bulk_resume",
		`state = CASE WHEN canary_trees IS NULL OR canary_passed THEN 'running' ELSE 'canary' END`, `state = 'paused'`)
}

// CancelBulk ends a bulk operation without undoing its work. It returns false and changes nothing if the operation has
// already ended. Errors and locks: as PauseBulk.
func CancelBulk(ctx context.Context, db *pgdb.DB, id BulkID, by jobsql.By) (bool, error) {
	// The sums column also holds the bulkNotes, which may be large. Only the keys of BulkSums are kept.
	keep, err := json.Marshal(BulkSums{})
	if err != nil {
		return false, fmt.Errorf("bulk_cancel %d: %w", id, err)
	}
	return switchBulk(ctx, db, id, by, "bulk_cancel", `state = 'cancelled', finished_at = clock_timestamp(), filter = `+unguardedFilter+`,
		sums = (SELECT coalesce(json_object_agg(key, value), '{}') FROM json_each(sums) WHERE $5::text::jsonb ? key)`,
		`finished_at IS NULL`, string(keep))
}

// switchBulk changes the state, by bulks_pkey, and writes the audit if that changed anything. more are the parameters
// from $5 on.
func switchBulk(ctx context.Context, db *pgdb.DB, id BulkID, by jobsql.By, action, set, where string, more ...any) (bool, error) {
	if err := by.Check(); err != nil {
		return false, err
	}
	changed, there := false, false
	err := db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, db.SQL(`WITH changed AS (
				UPDATE {s}.bulks SET why = NULL, `+set+` WHERE id = $1::bigint AND `+where+` RETURNING id, done, filter ->> 'queue' AS queue
			), noted AS (
				INSERT INTO {s}.audit (action, queue, actor, reason, detail)
				SELECT $2::text, queue, $3::text, $4::text, json_build_object('bulk', id, 'done', done) FROM changed
			)
			SELECT EXISTS (SELECT FROM changed), EXISTS (SELECT FROM {s}.bulks WHERE id = $1::bigint)`),
			append([]any{int64(id), action, by.Actor, pgdb.OrNull(by.Reason)}, more...)...).Scan(&changed, &there)
	})
	if err == nil && !there {
		err = ErrNoBulk
	}
	if err != nil {
		return false, fmt.Errorf("%s %d: %w", action, id, err)
	}
	return changed, nil
}
