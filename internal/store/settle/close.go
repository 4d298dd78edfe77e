package settle

import (
	"strings"

	"github.com/coppicehq/coppice/internal/store/jobsql"
)

// Closing (docs/internals/settle.md, Closing) ends a job and its descendants from outside, by cancelling or
// dead-lettering them. jobs.closing holds the outcome: 'cancelled' or a tree.Reason. It is set on waiting finalizers
// and running jobs; all other jobs end immediately.

// closedError is the error recorded when a row in gone becomes a dead letter.
const closedError = `coalesce(` + failureError + `, closed_why, CASE WHEN closed = 'by_hand' THEN '` + sentByHand + `' ELSE 'it was asked to stop' END)`

// failureError adds the queue and error of job 17 to the cause "job 17 died" of a row in gone, using dead_jobs_pkey and
// queues_pkey. It is NULL for other causes, and if that job is no longer a dead letter. The error is kept out of
// closing_why, which is never redacted, and is not copied from a hidden queue to another queue. discreetly recognizes
// this text, in case the queue is hidden later. Version 0.1.0 names the nearest child instead, whose own error is then
// taken as it is.
const failureError = `CASE WHEN closed = 'fail_fast' AND closed_why ~ '^job [0-9]+ died$' THEN (
		SELECT CASE WHEN o.reason = 'fail_fast' THEN o.error ELSE gone.closed_why || ' in queue ' || to_json(o.queue)::text || ': ' || CASE
			WHEN o.queue <> gone.queue AND (SELECT q.hidden FROM {s}.queues q WHERE q.name = o.queue) THEN '` + jobsql.HiddenQuote + `'
			ELSE ` + quotedError + ` END END
		FROM {s}.dead_jobs o WHERE o.id = split_part(gone.closed_why, ' ', 2)::bigint) END`

// quotedError is the first 500 characters of o.error, on one line and in backquotes, so that all such texts have the
// same fingerprint. A final backslash would escape the closing quote, and is followed by a space. When the error is
// cut, its last multibyte sequence is dropped, because a database that takes UTF-8 for single bytes may have split it.
const quotedError = `chr(96) || translate(CASE
			WHEN substr(o.error, 501, 1) <> '' THEN regexp_replace(left(o.error, 500), E'[\\xC0-\\xFF][\\x80-\\xBF]*$', '') || '...'
			WHEN right(o.error, 1) = chr(92) THEN o.error || ' '
			ELSE o.error END, chr(96) || chr(10), chr(39) || ' ') || chr(96)`

// closedPrint is the tree.Fingerprint of closed_error. The only possible texts are "job 17 died", failureError, the
// message of enqueue.sealSQL, NeverSealed, sentByHand (used whatever reason was given), StepInFlightErrorSQL, and the default for no reason.
// Fingerprints never change, so they are hard-coded.
const closedPrint = `CASE WHEN closed_why IS NULL AND closed <> 'by_hand' THEN '` + printAsked + `'
		WHEN closed = 'fail_fast' AND right(closed_error, 1) = chr(96) THEN '` + printFailCause + `'
		WHEN closed = 'fail_fast' AND closed_error LIKE '%sealed' THEN '` + printFailSealed + `' WHEN closed = 'fail_fast' THEN '` + printFailFast + `'
		WHEN closed = 'never_sealed' THEN '` + printNeverSealed + `' WHEN closed = 'by_hand' THEN '` + printByHand + `' WHEN closed = 'effect_in_flight' THEN '` + printInFlight + `'
		ELSE '` + printAsked + `' END`

// StepInFlightErrorSQL is the error text for a job j that ended during a once-only step. Quotes and backslashes are removed from
// the name, so that all such texts have the same fingerprint.
const StepInFlightErrorSQL = `'it ended in the middle of the step "' || translate(j.effect, '"' || chr(92), '') || '"'`

const (
	NeverSealed = "it was not sealed in time: whoever added its children stopped half-way"
	sentByHand  = "it was sent to the dead-letter queue by hand"

	printFailFast    = "f3bfc9cdff87ef8b"
	printFailCause   = "b30cbf4f308e9b7b" // of failureError
	printFailSealed  = "c8bea053a265e770"
	printNeverSealed = "21b1c86d9219eab9"
	printByHand      = "a57bd676711172f3" // of sentByHand
	printAsked       = "c24c99292fa2e651" // of "it was asked to stop"
	printInFlight    = "21f6feab2727f469" // of StepInFlightErrorSQL
)

// closedTailSQL moves the rows in gone to their destination: cancelled jobs to the history, if it is kept for them, and
// others to the dead-letter queue. It updates the parents that remain as a settle does. closed, closed_by and closed_why
// describe the closing that ended the row, either its own or its parent's.
var closedTailSQL = `kept AS (
	INSERT INTO {s}.history (` + jobsql.JobColumns + `, worker_id, state, dedup_key, error, actor)
	SELECT ` + jobsql.JobColumns + `, worker_id, became, dedup_key, closed_why, closed_by
	FROM gone g
	WHERE became = 'cancelled' AND CASE WHEN keep_ms IS NULL
		THEN NOT EXISTS (SELECT FROM {s}.queues q WHERE q.name = g.queue AND q.history_retention <= interval '0') ELSE keep_ms > 0 END
), dead_lettered AS (
	INSERT INTO {s}.dead_jobs (` + jobsql.JobColumns + `, worker_id, state, dedup_key, dropped_key, reason, error, fingerprint, failed_at)
	SELECT ` + strings.Replace(jobsql.JobColumns, "closing_by", "closed_by", 1) + `, worker_id, became, NULL, dedup_key, closed, closed_error, ` + closedPrint + `, failed_at
	FROM gone CROSS JOIN LATERAL (SELECT ` + closedError + ` AS closed_error OFFSET 0) e WHERE became = 'dead'
), handed AS (
	INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key)
	SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key
	FROM gone WHERE became = 'cancelled' AND parent_id IS NOT NULL AND child_key IS NOT NULL
		AND parent_id NOT IN (SELECT id FROM gone WHERE became = 'cancelled')
), used AS (
	DELETE FROM {s}.results r USING gone g WHERE g.became = 'cancelled' AND g.round > 0 AND r.parent_id = ANY (ARRAY[g.id])
), marked AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys)
	SELECT queue, ` + jobsql.UnparkKeys + ` FROM gone WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue
), ` + parentsOfRowsSQL(`parent_id NOT IN (SELECT id FROM gone)`)

// StopSQL ends the attempts of jobs that were asked to stop, under their fence, as their closing specifies. A job with
// a once-only step in flight is always dead-lettered, whether or not it was asked to stop, because an operator must
// check whether the step took effect.
var StopSQL = `WITH b AS (
	SELECT * FROM unnest($1::bigint[], $2::bigint[], $4::text[], $5::text[], $6::text[])
		AS b(id, seq, new_outcome, new_error, new_stack)
), gone AS (` + takeOut + ` AND (coalesce(j.closing, '') <> '' OR j.effect IS NOT NULL)
	RETURNING j.*, CASE WHEN j.closing = 'cancelled' AND j.effect IS NULL THEN 'cancelled' ELSE 'dead' END AS became,
		CASE WHEN j.effect IS NULL THEN j.closing ELSE 'effect_in_flight' END AS closed, j.closing_by AS closed_by,
		CASE WHEN j.effect IS NULL THEN j.closing_why ELSE ` + StepInFlightErrorSQL + ` END AS closed_why,
		CASE WHEN j.effect IS NULL THEN b.new_outcome ELSE coalesce(b.new_outcome, 'lost') END AS new_outcome,
		CASE WHEN j.effect IS NULL OR b.new_error <> '' THEN b.new_error ELSE ` + StepInFlightErrorSQL + ` END AS new_error, b.new_stack, now() AS failed_at
), noted AS (
	INSERT INTO {s}.job_errors (job_id, root_id, worker_id, attempt, round, outcome, error, stack)
	SELECT id, root_id, worker_id, attempt, round, new_outcome, new_error, new_stack
	FROM gone WHERE new_outcome IS NOT NULL AND became = 'dead'
), ` + closedTailSQL + whatHappened

// startSQL marks the seeds ($1) as closing, unless they already are, so the first request wins. The rows are already
// locked (jobs_pkey). It rechecks deadlines, which may have been extended, in a form that avoids jobs_deadline and
// jobs_unsealed, where each seed would scan all overdue jobs.
const startSQL = `WITH started AS (
	UPDATE {s}.jobs j SET closing = $2::text, closing_by = $3::text, closing_why = $4::text
	FROM unnest($1::bigint[]) AS u(id)
	WHERE j.id = ANY (ARRAY[u.id]) AND j.closing IS NULL AND NOT ($6::boolean AND j.pending > 0) AND CASE $5::text
		WHEN 'deadline' THEN coalesce(j.deadline_at, 'infinity') <= now()
		WHEN 'never_sealed' THEN j.sealed IS NOT TRUE AND NOT j.held AND coalesce(j.seal_by, 'infinity') <= now()
		ELSE true END
	RETURNING j.id, j.root_id, j.worker_id, j.queue
), noted AS (
	INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason)
	SELECT root_id, id, $5::text, queue, coalesce($3::text, 'coppice'), $4::text FROM started
)
SELECT id, worker_id FROM started`

// handOnSQL propagates closings down to the given jobs ($1) that are running or have live children, and returns their
// workers. $2 holds each job's parent, in ascending order, so a binary search finds a parent's children among them;
// jobs_tree would also return all the others. The jobs and their parents are already locked (jobs_pkey).
const handOnSQL = `WITH RECURSIVE below AS (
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
// live descendants are all finishable too. closed, closed_by and closed_why describe a job's own closing, or else its
// parent's. It uses jobs_pkey. The jobs and their parents are already locked, in order. The exception is a job that
// died and was restored during the lock step; that is a new row, which FOR UPDATE locks and rereads.
//
// A job is blocked if its pending count exceeds its children among the given jobs. Sets are compared by grouping and by
// hashed subqueries, because the fixed plan would make a join of two CTEs quadratic.
func finishableSQL(condition string) string {
	return `given AS MATERIALIZED (
	SELECT j.id, j.parent_id, j.state, j.pending, coalesce(j.closing, p.closing) AS closed,
		CASE WHEN j.closing IS NULL THEN p.closing_by ELSE j.closing_by END AS closed_by,
		CASE WHEN j.closing IS NULL THEN p.closing_why ELSE j.closing_why END AS closed_why
	FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT id, parent_id, state, pending, closing, closing_by, closing_why FROM {s}.jobs j WHERE j.id = u.id FOR UPDATE) j
	LEFT JOIN LATERAL (SELECT closing, closing_by, closing_why FROM {s}.jobs p WHERE j.closing IS NULL AND p.id = j.parent_id OFFSET 0) p ON true
), blocked AS (
	SELECT v.id, max(v.parent_id) AS parent_id FROM given g
	CROSS JOIN LATERAL (VALUES (g.id, g.parent_id, g.pending, g.state = 'running' OR NOT (` + condition + `)), (g.parent_id, NULL, -1, false))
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

// OneDeath is the change m, as in parentsSQL, of a parent that loses one child to the dead-letter queue.
const OneDeath = `(SELECT 1 AS dead) m`

// failUpSQL marks the finalizers among the given jobs ($1) that would fail and end one after another, each on the death
// of the one below, so that endSQL can end them all at once. Each takes the cause of its first dying child. The jobs
// are already locked (jobs_pkey).
var failUpSQL = `WITH RECURSIVE ` + finishableSQL(`true`) + `, dying AS (
	SELECT id, parent_id FROM finishable WHERE closed = 'fail_fast'
	UNION
	SELECT p.id, p.parent_id FROM dying d
	CROSS JOIN LATERAL (SELECT * FROM {s}.jobs p WHERE p.id = d.parent_id OFFSET 0) p CROSS JOIN ` + OneDeath + `
	WHERE ` + jobsql.FailsFast + ` AND (p.id IN (SELECT id FROM finishable)) IS TRUE
), causes AS (
	SELECT id, parent_id, closed_why, false AS inherits FROM finishable WHERE closed = 'fail_fast'
	UNION ALL
	SELECT p.id, p.parent_id, c.closed_why, true FROM causes c
	CROSS JOIN LATERAL (SELECT id, parent_id FROM {s}.jobs p WHERE p.id = c.parent_id OFFSET 0) p
	WHERE (c.id IN (SELECT min(id) FROM dying GROUP BY parent_id) AND p.id IN (SELECT id FROM dying EXCEPT SELECT id FROM given WHERE closed IS NOT NULL)) IS TRUE
)
UPDATE {s}.jobs j SET closing = 'fail_fast', closing_why = c.closed_why
FROM causes c WHERE c.inherits AND j.id = ANY (ARRAY[c.id])
RETURNING j.id, j.worker_id`

// endSQL ends the given jobs ($1) that are closing or have a closing parent, unless they are running or have live
// children that it does not end too. A finalizer that ends with its children gets their counts on its way out, and a
// later time of death, a microsecond apart, because a purge goes by that time and must meet children first. Locks: as
// finishableSQL.
var endSQL = `WITH RECURSIVE ` + finishableSQL(`g.closed IS NOT NULL`) + `, picked AS MATERIALIZED (
	SELECT id, max(closed) AS closed, max(closed_by) AS closed_by, max(closed_why) AS closed_why,
		sum(cancelled + dead)::integer AS n, sum(cancelled)::integer AS cancelled, sum(dead)::integer AS dead,
		sum((sum(cancelled + dead) > 0)::integer) OVER (ORDER BY id DESC) AS finalizers_before
	FROM (
		SELECT id, closed, closed_by, closed_why, 0 AS cancelled, 0 AS dead FROM finishable
		UNION ALL
		SELECT parent_id, NULL, NULL, NULL, (closed = 'cancelled')::integer, (closed <> 'cancelled')::integer FROM finishable
	) v GROUP BY id HAVING max(closed) IS NOT NULL
), gone AS (
	DELETE FROM {s}.jobs p USING picked m WHERE p.id = ANY (ARRAY[m.id])
	RETURNING ` + jobsql.JobColumnsWith(map[string]string{
	"pending":    jobsql.PendingAfter + ` AS pending`,
	"cancelled":  `p.cancelled + m.cancelled AS cancelled`,
	"dead":       jobsql.DeadAfter + ` AS dead`,
	"stalled_at": jobsql.StalledAfter + ` AS stalled_at`,
}) + `, p.worker_id, p.dedup_key, p.awaited,
		CASE WHEN m.closed = 'cancelled' THEN 'cancelled' ELSE 'dead' END AS became, m.closed, m.closed_by, m.closed_why,
		now() + CASE WHEN m.n > 0 THEN m.finalizers_before ELSE 0 END * interval '1 microsecond' AS failed_at
), ` + closedTailSQL + `
SELECT became, NULL::text, count(*), NULL::bigint FROM gone GROUP BY became
UNION ALL SELECT NULL, queue, 0, NULL FROM live_parents WHERE queue IS NOT NULL
UNION ALL SELECT NULL, NULL, 0, id FROM gone WHERE awaited
UNION ALL SELECT DISTINCT NULL, queue, 0, NULL::bigint FROM gone WHERE group_key IS NOT NULL OR limit_key IS NOT NULL`
