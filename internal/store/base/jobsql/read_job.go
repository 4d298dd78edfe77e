package jobsql

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// sharedSQL reads what jobs, dead_jobs and history have in common, under the names of JobRow's tags.
var sharedSQL = `id, root_id, coalesce(parent_id, 0) AS parent_id, kind, queue, state, held, priority,
	created_at, started_at, age_from, stalled_at,
	` + pgdb.Finite("run_at") + ` AS run_at, ` + pgdb.Finite("deadline_at") + ` AS deadline_at,
	` + pgdb.Finite("seal_by") + ` AS seal_by,
	nullif(` + After + `, '{}') AS after, ` + Blocked + ` AS blocked,
	attempt, max_attempts, lost, snoozes, restores, claim_seq, coalesce(worker_id, 0) AS worker_id,
	CASE WHEN timeout_ms < 0 THEN -1 ELSE coalesce(timeout_ms, 0) * 1000000 END AS timeout,
	coalesce(max_age_ms, 0) * 1000000 AS max_age, coalesce(backoff_base_ms, 0) * 1000000 AS backoff_base,
	coalesce(backoff_cap_ms, 0) * 1000000 AS backoff_cap, coalesce(backoff_factor, 0) AS backoff_factor,
	coalesce(backoff_jitter, 0) AS backoff_jitter, on_lost, progress,
	pending, completed, dead, cancelled, removed, ` + ShownRound + ` AS round, coalesce(parent_round, 1) AS parent_round,
	sealed OR ` + Blocked + ` AS sealed,
	coalesce(closing, '') AS closing, coalesce(closing_by, '') AS closing_by, coalesce(closing_why, '') AS closing_why,
	on_dead, tolerate_count, coalesce(page_ratio, tolerate_ratio) AS tolerate_ratio,
	more_pages IS NOT NULL AS paged, more_pages IS TRUE AS more_pages, skip_on_timeout IS TRUE AS skip_on_timeout,
	once_ms IS NOT NULL AS once_only,
	coalesce(dedup_key, '') AS dedup_key, coalesce(child_key, '') AS child_key,
	coalesce(group_key, '') AS group_key, ` + OwnLimitKey + ` AS limit_key, coalesce(effect, '') AS effect,
	CASE WHEN parent_id IS NULL THEN coalesce(tree_limit, 0) ELSE 0 END AS max_running,
	CASE WHEN state = 'scheduled' THEN coalesce(circuit, '') ELSE '' END AS circuit,
	keep_ms * 1000000 AS keep, tags, ` + RedactedMeta + ` AS meta,
	` + RedactJSON("args", "queue") + ` AS args, ` + RedactJSON("checkpoint", "queue") + ` AS checkpoint,
	` + RedactJSON(StepsOfRound, "queue") + ` AS steps`

// jobSQL finds a job by jobs_pkey, dead_jobs_pkey or each history partition's history_id index. No locks.
var jobSQL = `SELECT found.*, ` + ImpactColumns("found.meta") + `, ` + ShareKeyOf("found.meta") + ` AS share,
	state = 'scheduled' AND run_at <= now() AS due,
	` + pgdb.Nanos("now() - created_at") + ` AS age,
	CASE WHEN state IN ('scheduled', 'waiting') THEN ` + pgdb.Nanos("run_at - now()") + ` ELSE 0 END AS due_in,
	CASE WHEN state = 'running' THEN coalesce(` + pgdb.Nanos("now() - started_at") + `, 0) ELSE 0 END AS running_for,
	CASE WHEN state = 'waiting' AND closing = '' THEN coalesce(` + pgdb.Nanos("now() - stalled_at") + `, 0) ELSE 0 END AS stalled_for
FROM (
	SELECT 'live' AS place, ` + sharedSQL + `, NULL::timestamptz AS failed_at, false AS kept, '' AS reason,
		'' AS fingerprint, '' AS dropped_key, NULL::timestamptz AS finished_at, '' AS actor, NULL::json AS result,
		'' AS error, false AS skipped, coalesce(` + LiveVersion("j") + `, '') AS app_version
	FROM {s}.jobs j WHERE id = $1
	UNION ALL
	SELECT 'dead', ` + sharedSQL + `, failed_at, kept, reason, coalesce(fingerprint, ''),
		coalesce(dropped_key, ''), NULL, coalesce(closing_by, ''), NULL, coalesce(` + RedactText("error", "queue") + `, ''), false,
		coalesce(app_version, '')
	FROM {s}.dead_jobs WHERE id = $1
	UNION ALL
	(SELECT 'history', ` + sharedSQL + `, NULL, false, '', '', '', finished_at, coalesce(actor, ''),
		` + RedactJSON("result", "queue") + `, coalesce(` + RedactText("error", "queue") + `, ''), skipped, coalesce(app_version, '')
	FROM {s}.history WHERE id = $1 LIMIT 1)
) found LIMIT 1`

// ReadJob reads one job, whether live, dead or in the history. The error wraps [ErrNotFound] if it is in no table.
func ReadJob(ctx context.Context, db *pgdb.DB, id tree.ID) (*storetype.JobRow, error) {
	var job *storetype.JobRow
	if err := db.Batch(ctx, pgdb.TxOptions{}, jobStep(db, id, &job)); err != nil {
		return nil, fmt.Errorf("read job %d: %w", id, err)
	}
	return job, nil
}

// ReadJobAndErrors runs [ReadJob] and [ReadErrors] in one snapshot, so that their results are consistent.
func ReadJobAndErrors(ctx context.Context, db *pgdb.DB, id tree.ID, limit int) (job *storetype.JobRow, failed []storetype.AttemptError, err error) {
	err = db.Batch(ctx, pgdb.TxOptions{Snapshot: true, Retry: pgdb.NoRetry},
		jobStep(db, id, &job), errorsStep(db, id, limit, &failed), restoreNumbersStep(db, id, &failed))
	if err != nil {
		return nil, nil, fmt.Errorf("read job %d: %w", id, err)
	}
	return job, failed, nil
}

// jobStep returns a step that reads a job, or fails with ErrNotFound.
func jobStep(db *pgdb.DB, id tree.ID, into **storetype.JobRow) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(jobSQL), Args: []any{int64(id)}, Rows: func(rows pgx.Rows) (err error) {
		if *into, err = pgx.CollectOneRow(rows, pgx.RowToAddrOfStructByName[storetype.JobRow]); errors.Is(err, pgx.ErrNoRows) {
			return ErrNotFound
		}
		return err
	}}
}
