package retention

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// purgeGoneSQL locks the records of a table that are due (by its index on due_at, SKIP LOCKED). It deletes those whose job is gone, and
// postpones the others. It uses the primary keys and history_id.
func purgeGoneSQL(table string) string {
	return `WITH due AS MATERIALIZED (
		SELECT job_id, coalesce((SELECT true FROM {s}.jobs WHERE id = l.job_id), (SELECT true FROM {s}.dead_jobs WHERE id = l.job_id),
			(SELECT true FROM {s}.dismissed_jobs WHERE id = l.job_id), (SELECT true FROM {s}.history WHERE id = l.job_id LIMIT 1)) IS NULL AS gone
		FROM {s}.` + table + ` l WHERE due_at <= now() ORDER BY due_at LIMIT 10000 FOR UPDATE SKIP LOCKED
	), postponed AS (
		UPDATE {s}.` + table + ` l SET due_at = DEFAULT FROM due d WHERE l.job_id = ANY (ARRAY[d.job_id]) AND NOT d.gone
	)
	DELETE FROM {s}.` + table + ` l USING due d WHERE l.job_id = ANY (ARRAY[d.job_id]) AND d.gone`
}

// PurgeCarried deletes a batch of what outlasts a retry, for jobs that are now gone: saved deadlines and keeps. It examines each once a day.
func PurgeCarried(ctx context.Context, db *pgdb.DB) error {
	step := func(table string) pgdb.Step { return pgdb.Step{SQL: db.SQL(purgeGoneSQL(table))} }
	if err := db.Batch(ctx, pgdb.TxOptions{}, step("lifted_deadlines"), step("keeps")); err != nil {
		return fmt.Errorf("purge the deadlines and keeps of jobs that are gone: %w", err)
	}
	return nil
}
