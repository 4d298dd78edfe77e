package needs

import (
	"context"
	"errors"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// DueAt is an expression for when a releaser next has work, or NULL. It reads one entry each of need_checks_pkey and need_steps_timeout.
const DueAt = `least((SELECT due_at FROM {s}.need_checks ORDER BY due_at LIMIT 1),
	(SELECT timeout_at FROM {s}.need_steps WHERE timeout_at IS NOT NULL ORDER BY timeout_at LIMIT 1))`

// ErrBusy means that another releaser is at work.
var ErrBusy = errors.New("another process is releasing steps")

const lockKey = `hashtextextended('coppice needs ' || {name}, 7305)`

// lock keeps other releasers and waivers out until tx ends. Errors: [ErrBusy], unless it waits.
func lock(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, wait bool) error {
	if wait {
		return db.ExecTx(ctx, tx, `SELECT pg_advisory_xact_lock(`+lockKey+`)`)
	}
	var locked bool
	err := pgdb.QueryTx(ctx, tx, db.SQL(`SELECT pg_try_advisory_xact_lock(`+lockKey+`)`), nil, pgdb.ScanTxRow(&locked))
	if err == nil && !locked {
		return ErrBusy
	}
	return err
}

// Batch is the runs that one transaction examines.
type Batch struct {
	Roots    []int64 // by period, oldest first; some may have ended
	doubtful []int64 // those whose released steps may have lost a need
}

// dueChecks is the front of need_checks_pkey.
const dueChecks = `SELECT ctid AS location, * FROM {s}.need_checks WHERE due_at <= statement_timestamp() ORDER BY due_at LIMIT 2000`

// expandSQL replaces the checks that name an upstream schedule with checks of the live runs that need it (need_edges_upstream). If its
// definition has changed, their waiting steps must be resolved again.
const expandSQL = `WITH taken AS (
		DELETE FROM {s}.need_checks WHERE ctid = ANY (ARRAY(SELECT location FROM (` + dueChecks + `) c WHERE upstream IS NOT NULL)) RETURNING *
	), affected AS MATERIALIZED (
		SELECT s.job_id, s.root_id, c.doubtful, c.starts_at IS NULL AND s.released_at IS NULL AS redefined
		FROM (SELECT DISTINCT upstream, starts_at, doubtful FROM taken) c CROSS JOIN LATERAL (
			SELECT job_id FROM {s}.need_edges WHERE upstream = c.upstream AND starts_at = c.starts_at
			UNION SELECT job_id FROM {s}.need_edges WHERE upstream = c.upstream AND c.starts_at IS NULL AND used_root IS NULL) e
		CROSS JOIN LATERAL (SELECT * FROM {s}.need_steps WHERE job_id = (SELECT id FROM {s}.jobs WHERE id = e.job_id) OFFSET 0) s
	), unresolved AS (
		UPDATE {s}.need_steps SET resolved = false WHERE job_id = ANY (ARRAY(SELECT job_id FROM affected WHERE redefined))
	) INSERT INTO {s}.need_checks (root_id, doubtful) SELECT root_id, bool_or(doubtful) FROM affected GROUP BY root_id`

// takeSQL selects up to $1 runs that have a check or a timeout due, and deletes their checks. It uses the primary keys and
// need_steps_timeout.
const takeSQL = `WITH due AS MATERIALIZED (` + dueChecks + `), chosen AS MATERIALIZED (
		SELECT root_id, bool_or(doubtful) AS doubtful, (SELECT coalesce(starts_at, tick) FROM {s}.period_runs WHERE root_id = c.root_id) AS starts_at
		FROM (SELECT root_id, doubtful, due_at FROM due WHERE root_id IS NOT NULL UNION ALL (
			SELECT root_id, false, timeout_at FROM {s}.need_steps WHERE timeout_at <= now() ORDER BY timeout_at LIMIT 2000)) c
		GROUP BY root_id ORDER BY min(due_at), starts_at, root_id LIMIT $1::integer
	), taken AS (
		DELETE FROM {s}.need_checks WHERE ctid = ANY (ARRAY(SELECT location FROM due WHERE (root_id IN (SELECT root_id FROM chosen)) IS TRUE))
	) SELECT array_agg(root_id ORDER BY starts_at, root_id), array_agg(root_id) FILTER (WHERE doubtful) FROM chosen`

// Take makes tx the only releaser, and returns up to limit runs to examine. If tx rolls back, they stay due. Errors: [ErrBusy].
func Take(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, limit int) (Batch, error) {
	var b Batch
	if err := lock(ctx, db, tx, false); err != nil {
		return b, err
	}
	if err := db.ExecTx(ctx, tx, expandSQL); err != nil {
		return b, err
	}
	err := pgdb.QueryTx(ctx, tx, db.SQL(takeSQL), []any{int32(limit)}, pgdb.ScanTxRow(&b.Roots, &b.doubtful))
	return b, err
}

// postponeSQL replaces the due checks and timeouts of the run $1 with one later check, which sets the timeouts again. It skips locked rows.
const postponeSQL = `WITH taken AS (
		DELETE FROM {s}.need_checks WHERE ctid = ANY (ARRAY(
			SELECT ctid FROM {s}.need_checks WHERE due_at <= now() AND root_id = $1::bigint FOR UPDATE SKIP LOCKED))
	), lifted AS (
		UPDATE {s}.need_steps SET timeout_at = NULL WHERE job_id = ANY (ARRAY(
			SELECT job_id FROM {s}.need_steps WHERE root_id = $1::bigint AND (timeout_at <= now()) IS TRUE FOR UPDATE SKIP LOCKED))
	) INSERT INTO {s}.need_checks (root_id, doubtful, due_at) VALUES ($1::bigint, true, now() + $2::bigint * interval '1 microsecond')`

// Postpone keeps a run that cannot be examined from holding up the others.
func Postpone(ctx context.Context, db *pgdb.DB, root int64, by time.Duration) error {
	return db.Batch(ctx, pgdb.TxOptions{PoolWait: pgdb.ShortPoolWait}, pgdb.Step{SQL: db.SQL(postponeSQL), Args: []any{root, by.Microseconds()}})
}

// Check has a releaser examine runs after tx has committed.
func Check(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots ...int64) error {
	return db.ExecTx(ctx, tx, `INSERT INTO {s}.need_checks (root_id, doubtful) SELECT DISTINCT unnest($1::bigint[]), true`, roots)
}
