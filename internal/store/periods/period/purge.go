package period

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// DefaultRetention is how long the records of periods are kept, unless an operator changes that.
const DefaultRetention = 400 * 24 * time.Hour

// purgeLimit is how many rows one statement of [Purge] examines.
const purgeLimit = 5_000

// isUnfinished is true while the tree of row p is live, or has a dead letter or a dismissed job. It uses the indexes of trees.
const isUnfinished = `(SELECT true FROM {s}.jobs WHERE id = p.root_id UNION ALL SELECT true FROM {s}.dead_jobs WHERE root_id = p.root_id
	UNION ALL SELECT true FROM {s}.dismissed_jobs WHERE root_id = p.root_id LIMIT 1) IS TRUE`

// isStillNeeded is true while a step that needs period p may yet start, if only after a retry. A quarterly report that waits for its last
// day would otherwise lose the first ones, and wait forever. It uses need_edges_upstream and the primary keys.
const isStillNeeded = `(SELECT true FROM {s}.need_edges e WHERE e.upstream = p.schedule AND e.starts_at = p.starts_at AND (
	SELECT true FROM {s}.jobs WHERE id = e.job_id UNION ALL SELECT true FROM {s}.dead_jobs WHERE id = e.job_id
	UNION ALL SELECT true FROM {s}.dismissed_jobs WHERE id = e.job_id LIMIT 1) LIMIT 1) IS TRUE`

// mayExpire is true unless something can still change period p, or needs it. A backfill in progress would omit the rest of its range
// if the range of expired periods grew over it.
const mayExpire = `p.state <> 'queued' AND NOT ` + isUnfinished + ` AND NOT ` + isStillNeeded + `
	AND (SELECT backfill IS NOT NULL AND backfill -> 'finished_at' IS NULL FROM {s}.schedules WHERE name = p.schedule) IS NOT TRUE`

// ExpiredSQL lists up to $1 periods that a retention of $2 microseconds would delete (periods_changed), in the form of package
// retention's backlogs: how long ago each became due, NULL, and whether it is the last that could be listed. It takes no locks.
const ExpiredSQL = `SELECT now() - $2::bigint * interval '1 microsecond' - p.changed_at, NULL, row_number() OVER () = $1::integer
	FROM {s}.periods p WHERE p.changed_at < now() - $2::bigint * interval '1 microsecond' AND ` + mayExpire + ` LIMIT $1::integer`

// isSpared is true if period p is that of one of the runs $4, or a step of those needs it. It uses need_edges_upstream and need_steps_pkey.
const isSpared = `CASE WHEN cardinality($4::bigint[]) > 0 THEN p.root_id IN (SELECT unnest($4::bigint[])) OR (
	SELECT true FROM {s}.need_edges e WHERE e.upstream = p.schedule AND e.starts_at = p.starts_at
		AND (SELECT root_id FROM {s}.need_steps WHERE job_id = e.job_id) IN (SELECT unnest($4::bigint[])) LIMIT 1) END IS TRUE`

// purgeSQL deletes up to $1 periods that have not changed for $2 microseconds (periods_changed) and are not spared, and as many beyond the
// latest $3 of their schedules (periods_pkey). Each schedule remembers the range of those that ran or were given up, which keeps
// backfills from repeating them. It locks schedules and periods with SKIP LOCKED, and then their runs.
const purgeSQL = `WITH expired AS MATERIALIZED (
		(SELECT p.ctid AS location, p.schedule FROM {s}.periods p
			WHERE p.changed_at < now() - nullif($2::bigint, 0) * interval '1 microsecond' AND ` + mayExpire + ` AND NOT ` + isSpared + `
			ORDER BY p.changed_at LIMIT $1::integer)
		UNION (SELECT p.location, p.schedule FROM {s}.schedules s CROSS JOIN LATERAL (
				SELECT p.ctid AS location, p.* FROM {s}.periods p WHERE p.schedule = s.name ORDER BY ` + newestFirst + ` OFFSET $3::integer) p
			WHERE s.name > '' AND s.runs_started + s.ticks_skipped > $3::integer AND ` + mayExpire + ` LIMIT $1::integer)
	), free AS MATERIALIZED (
		SELECT name FROM {s}.schedules WHERE name = ANY (ARRAY(SELECT DISTINCT schedule FROM expired)) FOR UPDATE SKIP LOCKED
	), deleted AS (
		DELETE FROM {s}.periods WHERE ctid = ANY (ARRAY(SELECT ctid FROM {s}.periods
			WHERE ctid = ANY (ARRAY(SELECT location FROM expired WHERE schedule = ANY (ARRAY(TABLE free)))) FOR UPDATE SKIP LOCKED)) RETURNING *
	), remembered AS (
		UPDATE {s}.schedules s SET expired_from = least(s.expired_from, d.first), expired_through = greatest(s.expired_through, d.last)
		FROM (SELECT schedule, min(starts_at) AS first, max(starts_at) AS last FROM deleted
			WHERE kind <> 'tick' AND (root_id IS NOT NULL OR given_up_at IS NOT NULL) GROUP BY schedule) d WHERE s.name = ANY (ARRAY[d.schedule])
	), runs AS (
		UPDATE {s}.period_runs SET due_at = now() WHERE root_id = ANY (ARRAY(SELECT r.root_id FROM deleted p CROSS JOIN LATERAL (
			SELECT r.root_id FROM {s}.period_runs r WHERE ` + periodOfRun + ` OFFSET 0) r))
	) SELECT count(*) FROM deleted`

// holdsStandingWork is true if run p has a step's last completion, or the failure that makes it doubtful, and the current run of its
// period does not. It uses the primary keys and period_runs_period.
const holdsStandingWork = `EXISTS (SELECT FROM {s}.standing_steps({name}, ARRAY(SELECT (SELECT p.root_id FROM {s}.periods p WHERE ` + periodOfRun + `)
		FROM {s}.period_runs r WHERE r.root_id = p.root_id), NULL)
	WHERE (done).root_id = p.root_id OR (standing = 'doubtful' AND changed_in = p.root_id))`

// CancelledByOperator is true if the cancellation in a row with the columns actor and reason was an operator's decision. A rerun or retry
// that cancels the work which it replaces also names the operator.
const CancelledByOperator = `(actor <> 'coppice' AND (reason ~ '(replaced|superseded) by (tree|job) [0-9]+$') IS NOT TRUE)`

// purgeRunsSQL examines up to $1 runs that are due (period_runs_due, SKIP LOCKED). A run stays for as long as its period if it is the
// current one, or an operator has decided about one of its jobs (audit_tree). Any other stays while its tree is stored or its work stands.
// A run with other params also stays while the period that it names is missing (periods_attention), so that a backfill can warn
// of it. For the sake of a retry, it stays while another such run of that period has failed (period_runs_period).
// It also stays while a step's record needs that period (need_edges_upstream), because the step may be possibly outdated.
const purgeRunsSQL = `WITH due AS MATERIALIZED (
		SELECT r.root_id, r.schedule, r.named_value, r.state, (SELECT p.root_id = r.root_id OR ` + HasDecidedJob + `
				OR CASE WHEN r.state = 'cancelled' OR r.partial THEN (SELECT bool_or(action = 'cancel' AND ` + CancelledByOperator + `)
					FROM {s}.audit WHERE root_id = r.root_id) END
			FROM {s}.periods p WHERE ` + periodOfRun + `) IS TRUE AS stays
		FROM {s}.period_runs r WHERE r.due_at <= now() ORDER BY r.due_at LIMIT $1::integer FOR UPDATE SKIP LOCKED
	), failed AS MATERIALIZED (
		SELECT f.* FROM (SELECT DISTINCT schedule FROM due WHERE named_value IS NOT NULL) d CROSS JOIN LATERAL (
			SELECT DISTINCT schedule, named_value FROM {s}.period_runs
			WHERE schedule = d.schedule AND starts_at IS NULL AND named_value IS NOT NULL AND state IN ('stalled', 'dead')) f
	), checked AS MATERIALIZED (
		SELECT p.*, p.stays OR ` + holdsStandingWork + ` OR ` + isUnfinished + ` OR (SELECT true FROM {s}.history WHERE id = p.root_id
			UNION ALL SELECT true FROM {s}.periods WHERE p.named_value IS NOT NULL AND schedule = p.schedule AND missing AND value = p.named_value
			UNION ALL SELECT true FROM (SELECT p.* WHERE p.named_value IS NOT NULL) m, {s}.need_edges e WHERE ` + NeedsNamedPeriod + `
			UNION ALL SELECT true FROM failed WHERE p.state = 'completed' AND schedule = p.schedule AND named_value = p.named_value
			UNION ALL SELECT true FROM {s}.failures WHERE root_id = p.root_id LIMIT 1) IS TRUE AS needed FROM due p
	), postponed AS (
		UPDATE {s}.period_runs r SET due_at = CASE WHEN NOT c.stays THEN now() + interval '1 day' END FROM checked c
		WHERE r.root_id = ANY (ARRAY[c.root_id]) AND c.needed
	), forgotten AS (
		SELECT root_id FROM checked WHERE NOT needed
	), ` + deleteRunsSQL + ` SELECT count(*) FROM due`

// deleteRunsSQL deletes the locked runs in forgotten, with their steps and edges. A live run with needs would then wait forever, so it
// gets a check, at which a releaser cancels the steps that wait. It uses the primary keys and need_steps_run.
const deleteRunsSQL = `deleted AS (
		DELETE FROM {s}.period_runs WHERE root_id = ANY (ARRAY(TABLE forgotten)) RETURNING root_id, has_needs
	), steps AS (
		DELETE FROM {s}.period_steps WHERE root_id = ANY (ARRAY(TABLE forgotten))
	), needing AS (
		DELETE FROM {s}.need_steps WHERE root_id = ANY (ARRAY(SELECT root_id FROM deleted WHERE has_needs)) RETURNING job_id
	), edges AS (
		DELETE FROM {s}.need_edges WHERE job_id = ANY (ARRAY(TABLE needing))
	), checks AS (
		INSERT INTO {s}.need_checks (root_id) SELECT root_id FROM deleted d WHERE has_needs AND (SELECT true FROM {s}.jobs WHERE id = d.root_id)
	)`

// Purge deletes a batch of the periods that have not changed for keep, unless that is zero, and of those beyond [MaxRecords]. It
// reports whether another call may find more. The periods of the spared runs, and those that they need, do not expire by age.
func Purge(ctx context.Context, db *pgdb.DB, keep time.Duration, spared ...tree.ID) (removed int64, more bool, err error) {
	var runs int64
	removed, err = pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowTo[int64], purgeSQL, int32(purgeLimit), pgdb.MicrosUp(keep), int32(MaxRecords),
		pgdb.Bigints(spared))
	if err == nil {
		runs, err = pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowTo[int64], purgeRunsSQL, int32(purgeLimit))
	}
	if err != nil {
		return removed, false, fmt.Errorf("purge the records of periods: %w", err)
	}
	return removed, max(removed, runs) >= purgeLimit, nil
}
