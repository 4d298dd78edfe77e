package control

import (
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/settle"
)

// startTerminationSQL marks the seeds ($1) as terminating, unless they already are, so the first request wins. The rows are already
// locked (jobs_pkey). It rechecks deadlines, which may have been extended, in a form that avoids jobs_deadline and
// jobs_unsealed, where each seed would scan all overdue jobs.
const startTerminationSQL = `WITH started AS (
	UPDATE {s}.jobs j SET closing = $2::text, closing_by = $3::text, closing_why = $4::text
	FROM unnest($1::bigint[]) AS u(id)
	WHERE j.id = ANY (ARRAY[u.id]) AND j.closing IS NULL AND NOT ($6::boolean AND j.pending > 0) AND CASE
		WHEN $5::text = 'deadline' THEN coalesce(j.deadline_at, 'infinity') <= now()
		WHEN $5::text IN ('never_sealed', 'signal_timeout') THEN j.sealed IS NOT TRUE AND NOT j.held AND coalesce(j.seal_by, 'infinity') <= now()
		ELSE true END
	RETURNING j.id, j.root_id, j.worker_id, j.queue
), audited AS (
	INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason)
	SELECT root_id, id, $5::text, queue, coalesce($3::text, 'coppice'), $4::text FROM started
)
SELECT id, worker_id FROM started`

// propagateDownSQL propagates terminations down to the given jobs ($1) that are running or have live children, and returns their
// workers. $2 holds each job's parent, in ascending order, so a binary search finds a parent's children among them;
// jobs_tree would also return all the others. The jobs and their parents are already locked (jobs_pkey).
const propagateDownSQL = `WITH RECURSIVE below AS (
	SELECT p.*, false AS inherits FROM (SELECT DISTINCT unnest($2::bigint[])) AS u(id)
	CROSS JOIN LATERAL (SELECT id, closing, closing_by, closing_why FROM {s}.jobs p WHERE p.id = u.id OFFSET 0) p
	WHERE p.closing IS NOT NULL
	UNION ALL
	SELECT u.id, b.closing, b.closing_by, b.closing_why, true FROM below b
	CROSS JOIN LATERAL unnest(($1::bigint[])[width_bucket(b.id - 1, $2::bigint[]) + 1 : width_bucket(b.id, $2::bigint[])]) AS u(id)
	CROSS JOIN LATERAL (SELECT parent_id, state, pending, closing FROM {s}.jobs c WHERE c.id = u.id OFFSET 0) c
	WHERE c.parent_id = b.id AND c.closing IS NULL AND (c.state = 'running' OR c.pending > 0)
)
UPDATE {s}.jobs j SET closing = b.closing, closing_by = b.closing_by, closing_why = b.closing_why
FROM below b WHERE b.inherits AND j.id = ANY (ARRAY[b.id]) AND j.closing IS NULL
RETURNING j.id, j.worker_id`

// finishableSQL defines finishable: those of the given jobs ($1) that meet a condition and are not running, and whose
// live descendants are all finishable too. term_outcome, term_actor and term_reason describe a job's own
// termination, or else its parent's. It uses jobs_pkey. The jobs and their parents are already locked, in order. The
// exception is a job that died and was restored during the lock step; that is a new row, which FOR UPDATE locks and
// rereads.
//
// A job is blocked if its pending count exceeds its children among the given jobs. Sets are compared by grouping and by
// hashed subqueries, because the fixed plan would make a join of two CTEs quadratic.
func finishableSQL(condition string) string {
	return `given AS MATERIALIZED (
	SELECT j.id, j.parent_id, j.state, j.pending, coalesce(j.closing, p.closing) AS term_outcome,
		CASE WHEN j.closing IS NULL THEN p.closing_by ELSE j.closing_by END AS term_actor,
		CASE WHEN j.closing IS NULL THEN p.closing_why ELSE j.closing_why END AS term_reason
	FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (
		SELECT id, parent_id, state, pending, closing, closing_by, closing_why FROM {s}.jobs j WHERE j.id = u.id FOR UPDATE) j
	LEFT JOIN LATERAL (
		SELECT closing, closing_by, closing_why FROM {s}.jobs p WHERE j.closing IS NULL AND p.id = j.parent_id OFFSET 0) p ON true
), blocked AS (
	SELECT v.id, max(v.parent_id) AS parent_id FROM given g
	CROSS JOIN LATERAL (VALUES (g.id, g.parent_id, g.pending, g.state = 'running' OR NOT (` + condition + `)),
		(g.parent_id, NULL, -1, false))
		AS v(id, parent_id, missing, stays)
	GROUP BY v.id HAVING sum(v.missing) > 0 OR bool_or(v.stays)
	UNION
	SELECT p.id, p.parent_id FROM blocked b
	CROSS JOIN LATERAL (SELECT id, parent_id, pending FROM {s}.jobs p WHERE p.id = b.parent_id OFFSET 0) p
	WHERE p.pending > 0 AND (p.id IN (SELECT id FROM given)) IS TRUE
), finishable AS MATERIALIZED (
	SELECT * FROM given WHERE id NOT IN (SELECT id FROM blocked)
)`
}

// oneDeadChildSQL is the change m, as in jobsql.FailsFast, of a parent that loses one child to the dead-letter queue.
const oneDeadChildSQL = `(SELECT 1 AS dead) m`

// propagateUpSQL marks the finalizers among the given jobs ($1) that would fail and end one after another, each on the death
// of the one below, so that endJobsSQL can end them all at once. Each takes the cause of its first dying child. The jobs
// are already locked (jobs_pkey).
var propagateUpSQL = `WITH RECURSIVE ` + finishableSQL(`true`) + `, dying AS (
	SELECT id, parent_id FROM finishable WHERE term_outcome = 'fail_fast'
	UNION
	SELECT p.id, p.parent_id FROM dying d
	CROSS JOIN LATERAL (SELECT * FROM {s}.jobs p WHERE p.id = d.parent_id OFFSET 0) p CROSS JOIN ` + oneDeadChildSQL + `
	WHERE ` + jobsql.FailsFast + ` AND (p.id IN (SELECT id FROM finishable)) IS TRUE
), causes AS (
	SELECT id, parent_id, term_reason, false AS inherits FROM finishable WHERE term_outcome = 'fail_fast'
	UNION ALL
	SELECT p.id, p.parent_id, c.term_reason, true FROM causes c
	CROSS JOIN LATERAL (SELECT id, parent_id FROM {s}.jobs p WHERE p.id = c.parent_id OFFSET 0) p
	WHERE (c.id IN (SELECT min(id) FROM dying GROUP BY parent_id)
		AND p.id IN (SELECT id FROM dying EXCEPT SELECT id FROM given WHERE term_outcome IS NOT NULL)) IS TRUE
)
UPDATE {s}.jobs j SET closing = 'fail_fast', closing_why = c.term_reason
FROM causes c WHERE c.inherits AND j.id = ANY (ARRAY[c.id])
RETURNING j.id, j.worker_id`

// endJobsSQL ends the given jobs ($1) that are terminating or have a terminating parent, unless they are running or have live
// children that it does not end too. A finalizer that ends with its children gets their counts on its way out, and a
// later time of death, a microsecond apart, because a purge goes by that time and must meet children first. Locks: as
// finishableSQL.
var endJobsSQL = sync.OnceValue(func() string {
	return `WITH RECURSIVE ` + finishableSQL(`g.term_outcome IS NOT NULL`) + `, selected AS MATERIALIZED (
	SELECT id, max(term_outcome) AS term_outcome, max(term_actor) AS term_actor, max(term_reason) AS term_reason,
		sum(cancelled + dead)::integer AS n, sum(cancelled)::integer AS cancelled, sum(dead)::integer AS dead,
		sum((sum(cancelled + dead) > 0)::integer) OVER (ORDER BY id DESC) AS finalizers_before
	FROM (
		SELECT id, term_outcome, term_actor, term_reason, 0 AS cancelled, 0 AS dead FROM finishable
		UNION ALL
		SELECT parent_id, NULL, NULL, NULL, (term_outcome = 'cancelled')::integer, (term_outcome <> 'cancelled')::integer
		FROM finishable
	) v GROUP BY id HAVING max(term_outcome) IS NOT NULL
), removed AS (
	DELETE FROM {s}.jobs p USING selected m WHERE p.id = ANY (ARRAY[m.id])
	RETURNING ` + jobsql.JobColumnsWith(map[string]string{
		"pending":    jobsql.PendingAfter + ` AS pending`,
		"cancelled":  `p.cancelled + m.cancelled AS cancelled`,
		"dead":       jobsql.DeadAfter + ` AS dead`,
		"stalled_at": jobsql.StalledAfter + ` AS stalled_at`,
	}) + `, p.worker_id, p.dedup_key, p.dropped_key, p.dedup_ms, p.awaited,
		` + jobsql.LiveVersion("p") + ` AS app_version,
		CASE WHEN m.term_outcome = 'cancelled' THEN 'cancelled' ELSE 'dead' END AS final_state, m.term_outcome, m.term_actor, m.term_reason,
		now() + CASE WHEN m.n > 0 THEN m.finalizers_before ELSE 0 END * interval '1 microsecond' AS failed_at
), ` + settle.TerminateSQL + `
SELECT final_state, NULL::text, count(*), NULL::bigint FROM removed GROUP BY final_state
UNION ALL SELECT NULL, queue, 0, NULL FROM live_parents WHERE queue IS NOT NULL
UNION ALL SELECT NULL, NULL, 0, id FROM removed WHERE awaited
UNION ALL SELECT DISTINCT NULL, queue, 0, NULL::bigint FROM removed WHERE group_key IS NOT NULL OR limit_key IS NOT NULL`
})
