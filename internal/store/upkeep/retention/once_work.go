package retention

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
)

// purgeOnceWorkSQL examines the first $1 rows that are due, deletes those that nothing needs, and counts both. A row is needed while the job
// that began its work is live, dead or dismissed. That of a step is also needed while its period or run is on record, or its tree could be rerun.
// That of a local run is kept for a year, like the run itself. The completion of a key is needed by the older jobs with that key: the
// dead letters, and the live job that holds it. A retried job holds none, so its retry postpones the next look instead.
// Each further look comes after a quarter of the row's age, so that a year of records costs little. It uses once_work_due, the primary keys,
// dead_jobs_once, jobs_dedup, history_id, period_runs_period and reruns_original. It locks the rows that it examines, with SKIP LOCKED.
const purgeOnceWorkSQL = `WITH due AS MATERIALIZED (
	SELECT place, (SELECT true FROM {s}.jobs WHERE id = w.begun_by UNION ALL SELECT true FROM {s}.dead_jobs WHERE id = w.begun_by
		UNION ALL SELECT true FROM {s}.dismissed_jobs WHERE id = w.begun_by
		UNION ALL SELECT true FROM {s}.dead_jobs WHERE w.once_ms > 0 AND once_key = w.name AND created_at < w.done_at
		UNION ALL SELECT true FROM {s}.jobs WHERE w.once_ms > 0 AND dedup_key = w.name AND created_at < w.done_at
		UNION ALL SELECT true WHERE starts_with(w.run, '` + standing.LocalRun + `') AND greatest(w.done_at, w.begun_at) > now() - interval '365 days'
		UNION ALL SELECT true FROM {s}.periods WHERE schedule = w.schedule AND starts_at = w.starts_at
		UNION ALL SELECT true FROM {s}.period_runs WHERE schedule = w.schedule AND starts_at = w.starts_at
		UNION ALL SELECT true FROM {s}.period_runs WHERE root_id = w.original_id
		UNION ALL SELECT true FROM {s}.reruns WHERE original_id = w.original_id
		UNION ALL SELECT true FROM {s}.jobs WHERE id = w.original_id UNION ALL SELECT true FROM {s}.dead_jobs WHERE id = w.original_id
		UNION ALL SELECT true FROM {s}.history WHERE w.original_id IS NOT NULL AND id = w.original_id LIMIT 1) IS NOT NULL AS is_needed
	FROM (SELECT ctid AS place, * FROM {s}.once_work WHERE due_at <= now() ORDER BY due_at LIMIT $1::integer FOR UPDATE SKIP LOCKED) w
), postponed AS (
	UPDATE {s}.once_work SET due_at = now() + greatest(CASE WHEN interrupted_at IS NULL THEN interval '1 day' ELSE interval '30 days' END,
		once_ms * interval '1 millisecond', least((now() - coalesce(done_at, begun_at)) / 4, interval '30 days'))
	WHERE ctid = ANY (ARRAY(SELECT place FROM due WHERE is_needed))
), deleted AS (
	DELETE FROM {s}.once_work WHERE ctid = ANY (ARRAY(SELECT place FROM due WHERE NOT is_needed))
) SELECT count(*), count(*) FILTER (WHERE NOT is_needed) FROM due`

// PurgeOnceWork deletes one chunk of the records of once-only work that no job can ask about any more.
func PurgeOnceWork(ctx context.Context, db *pgdb.DB) (removed int64, more bool, err error) {
	var examined int64
	err = db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, db.SQL(purgeOnceWorkSQL), int32(pgdb.PurgeChunk)).Scan(&examined, &removed)
	})
	if err != nil {
		return 0, false, fmt.Errorf("purge the records of once-only work: %w", err)
	}
	return removed, examined == pgdb.PurgeChunk, nil
}
