package store

import "strings"

// Closing (docs/internals.md, Closing) ends a job and its descendants from outside, by cancelling or dead-lettering
// them. jobs.closing holds the outcome: 'cancelled' or a tree.Reason. It is set on waiting finalizers and running jobs;
// all other jobs end immediately.

// closedError is the error recorded when a row in gone becomes a dead letter.
const closedError = `coalesce(closed_why, CASE WHEN closed = 'by_hand' THEN '` + sentByHand + `' ELSE 'it was asked to stop' END)`

// closedPrint is the tree.Fingerprint of closedError. The only possible texts are "job 17 died", the message of
// sealSQL, neverSealed, sentByHand (used whatever reason was given), inFlight, and the default for no reason.
// Fingerprints never change, so they are hard-coded.
const closedPrint = `CASE WHEN closed_why IS NULL AND closed <> 'by_hand' THEN '` + printAsked + `'
		WHEN closed = 'fail_fast' AND closed_why LIKE '%sealed' THEN '` + printFailSealed + `' WHEN closed = 'fail_fast' THEN '` + printFailFast + `'
		WHEN closed = 'never_sealed' THEN '` + printNeverSealed + `' WHEN closed = 'by_hand' THEN '` + printByHand + `' WHEN closed = 'effect_in_flight' THEN '` + printInFlight + `'
		ELSE '` + printAsked + `' END`

// inFlight is the error text for a job j that ended during a once-only step. Quotes and backslashes are removed from
// the name, so that all such texts have the same fingerprint.
const inFlight = `'it ended in the middle of the step "' || translate(j.effect, '"' || chr(92), '') || '"'`

const (
	neverSealed = "it was not sealed in time: whoever added its children stopped half-way"
	sentByHand  = "it was sent to the dead-letter queue by hand"

	printFailFast    = "f3bfc9cdff87ef8b"
	printFailSealed  = "c8bea053a265e770"
	printNeverSealed = "21b1c86d9219eab9"
	printByHand      = "a57bd676711172f3" // of sentByHand
	printAsked       = "c24c99292fa2e651" // of "it was asked to stop"
	printInFlight    = "21f6feab2727f469" // of inFlight
)

// closedTailSQL moves the rows in gone to their destination: cancelled jobs to the history, if it is kept for them, and
// others to the dead-letter queue. It updates parents as a settle does. closed, closed_by and closed_why describe the
// closing that ended the row, either its own or its parent's.
var closedTailSQL = `kept AS (
	INSERT INTO {s}.history (` + jobColumns + `, worker_id, state, dedup_key, error, actor)
	SELECT ` + jobColumns + `, worker_id, became, dedup_key, closed_why, closed_by
	FROM gone g
	WHERE became = 'cancelled' AND CASE WHEN keep_ms IS NULL
		THEN NOT EXISTS (SELECT FROM {s}.queues q WHERE q.name = g.queue AND q.history_retention <= interval '0') ELSE keep_ms > 0 END
), dead_lettered AS (
	INSERT INTO {s}.dead_jobs (` + jobColumns + `, worker_id, state, dedup_key, dropped_key, reason, error, fingerprint)
	SELECT ` + strings.Replace(jobColumns, "closing_by", "closed_by", 1) + `, worker_id, became, NULL, dedup_key, closed, ` + closedError + `, ` + closedPrint + `
	FROM gone WHERE became = 'dead'
), handed AS (
	INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key)
	SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key
	FROM gone WHERE became = 'cancelled' AND parent_id IS NOT NULL AND child_key IS NOT NULL
), used AS (
	DELETE FROM {s}.results r USING gone g WHERE g.became = 'cancelled' AND g.round > 0 AND r.parent_id = ANY (ARRAY[g.id])
), marked AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys)
	SELECT queue, ` + markedKeys + ` FROM gone WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue
), ` + parentsSQL

// stopSQL ends the attempts of jobs that were asked to stop, under their fence, as their closing specifies. A job with
// a once-only step in flight is always dead-lettered, whether or not it was asked to stop, because an operator must
// check whether the step took effect.
var stopSQL = `WITH b AS (
	SELECT * FROM unnest($1::bigint[], $2::bigint[], $4::text[], $5::text[], $6::text[])
		AS b(id, seq, new_outcome, new_error, new_stack)
), gone AS (` + takeOut + ` AND (coalesce(j.closing, '') <> '' OR j.effect IS NOT NULL)
	RETURNING j.*, CASE WHEN j.closing = 'cancelled' AND j.effect IS NULL THEN 'cancelled' ELSE 'dead' END AS became,
		CASE WHEN j.effect IS NULL THEN j.closing ELSE 'effect_in_flight' END AS closed, j.closing_by AS closed_by,
		CASE WHEN j.effect IS NULL THEN j.closing_why ELSE ` + inFlight + ` END AS closed_why,
		CASE WHEN j.effect IS NULL THEN b.new_outcome ELSE coalesce(b.new_outcome, 'lost') END AS new_outcome,
		CASE WHEN j.effect IS NULL OR b.new_error <> '' THEN b.new_error ELSE ` + inFlight + ` END AS new_error, b.new_stack
), noted AS (
	INSERT INTO {s}.job_errors (job_id, root_id, worker_id, attempt, round, outcome, error, stack)
	SELECT id, root_id, worker_id, attempt, round, new_outcome, new_error, new_stack
	FROM gone WHERE new_outcome IS NOT NULL AND became = 'dead'
), ` + closedTailSQL + whatHappened

// endSQL ends the given jobs that are closing or have a closing parent, unless they are running or have live children.
// The jobs and their parents are already locked, in order (jobs_pkey). The exception is a job that died and was
// restored during the lock step. That is a new row, so the DELETE rechecks whether it is running.
var endSQL = `WITH picked AS MATERIALIZED (
	SELECT j.id,
		CASE WHEN j.closing IS NULL THEN p.closing ELSE j.closing END AS closed,
		CASE WHEN j.closing IS NULL THEN p.closing_by ELSE j.closing_by END AS closed_by,
		CASE WHEN j.closing IS NULL THEN p.closing_why ELSE j.closing_why END AS closed_why
	FROM unnest($1::bigint[]) AS u(id)
	CROSS JOIN LATERAL (SELECT * FROM {s}.jobs j WHERE j.id = ANY (ARRAY[u.id])) j
	LEFT JOIN {s}.jobs p ON p.id = ANY (ARRAY[j.parent_id])
	WHERE j.state <> 'running' AND j.pending = 0 AND (j.closing IS NOT NULL OR p.closing IS NOT NULL)
), gone AS (
	DELETE FROM {s}.jobs j USING picked b WHERE j.id = ANY (ARRAY[b.id]) AND j.state <> 'running' AND j.pending = 0
	RETURNING j.*, CASE WHEN b.closed = 'cancelled' THEN 'cancelled' ELSE 'dead' END AS became, b.closed, b.closed_by, b.closed_why
), ` + closedTailSQL + `
SELECT became, NULL::text, count(*), NULL::bigint FROM gone GROUP BY became
UNION ALL SELECT NULL, queue, 0, NULL FROM live_parents WHERE queue IS NOT NULL
UNION ALL SELECT NULL, NULL, 0, id FROM gone WHERE awaited
UNION ALL SELECT DISTINCT NULL, queue, 0, NULL::bigint FROM gone WHERE group_key IS NOT NULL OR limit_key IS NOT NULL`

// handOnSQL propagates a parent's closing to children that cannot end immediately because they are running or have live
// children, and returns their workers. The jobs and their parents are already locked (jobs_pkey). The test on the
// parent is written to avoid jobs_closing, which would be scanned in full for each child.
const handOnSQL = `
UPDATE {s}.jobs c
SET closing = p.closing, closing_by = p.closing_by, closing_why = p.closing_why
FROM unnest($1::bigint[]) AS u(id)
CROSS JOIN LATERAL (
	SELECT j.id, p.closing, p.closing_by, p.closing_why
	FROM {s}.jobs j JOIN {s}.jobs p ON p.id = ANY (ARRAY[coalesce(j.parent_id, 0)])
	WHERE j.id = ANY (ARRAY[u.id]) AND j.closing IS NULL AND coalesce(p.closing, '') <> '' AND (j.state = 'running' OR j.pending > 0)
) p
WHERE c.id = ANY (ARRAY[p.id])
RETURNING c.id, c.worker_id`
