package settle

import (
	"strings"
	"sync"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/validate"
)

// Termination (docs/internals/settle.md, Termination) ends a job and its descendants from outside, by cancelling or
// dead-lettering them. jobs.closing holds the outcome: 'cancelled' or a tree.Reason. It is set on waiting finalizers
// and running jobs; all other jobs end immediately.

// terminationErrorSQL is the error recorded when a row in removed becomes a dead letter.
const terminationErrorSQL = `coalesce(` + failFastErrorSQL + `, term_reason,
	CASE WHEN term_outcome = 'by_hand' THEN '` + manualError + `' ELSE 'it was asked to stop' END)`

// failFastErrorSQL adds the queue and error of job 17 to the cause "job 17 died" of a row in removed, using dead_jobs_pkey and
// queues_pkey. It is NULL for other causes, and if that job is no longer a dead letter. The error is kept out of
// closing_why, which is never redacted, and is not copied from a hidden queue to another queue. Redaction recognizes
// this text, in case the queue is hidden later. A cause that 0.1.0 stored names the nearest child instead, whose own error is then
// taken as it is.
const failFastErrorSQL = `CASE WHEN term_outcome = 'fail_fast' AND term_reason ~ '^job [0-9]+ died$' THEN (
		SELECT CASE WHEN o.reason = 'fail_fast' THEN o.error
		ELSE removed.term_reason || ' in queue ' || to_json(o.queue)::text || ': ' || CASE
			WHEN o.queue <> removed.queue AND (SELECT q.hidden FROM {s}.queues q WHERE q.name = o.queue) THEN '` + jobsql.HiddenQuote + `'
			ELSE ` + quotedErrorSQL + ` END END
		FROM {s}.dead_jobs o WHERE o.id = split_part(removed.term_reason, ' ', 2)::bigint) END`

// quotedErrorSQL is the first 500 characters of o.error and the lines within its last 500, where a trace may name its exception.
// It is on one line and in backquotes, so that all such texts have the same fingerprint; package headline restores the line breaks.
// A final backslash would escape the closing quote, and is followed by a space. When the error is cut, its last multibyte
// sequence is dropped, because a database that takes UTF-8 for single bytes may have split it.
const quotedErrorSQL = `chr(96) || replace(translate(regexp_replace(CASE
			WHEN length(o.error) <= CASE WHEN strpos(o.error, chr(10)) > 0 THEN 1000 ELSE 500 END THEN o.error
			ELSE regexp_replace(left(o.error, 500), E'[\\xC0-\\xFF][\\x80-\\xBF]*$', '') || '...'
				|| coalesce(substring(right(o.error, 500) FROM E'\\n.*'), '') END,
			E'\\\\$', E'\\& '), chr(96), chr(39)), chr(10), E' \\n ') || chr(96)`

// terminationFingerprintSQL is the tree.Fingerprint of term_error. The only possible texts are "job 17 died", failFastErrorSQL, the
// error of a failed seal, NeverSealedError, SignalTimeoutError, manualError and rejectedError (used whatever reason was
// given), a need's timeout, StepInFlightErrorSQL, and the default for no reason. Fingerprints never change, so they are hard-coded.
const terminationFingerprintSQL = `CASE WHEN term_reason IS NULL AND term_outcome <> 'by_hand' THEN '` + fingerprintStopped + `'
		WHEN term_outcome = 'fail_fast' AND right(term_error, 1) = chr(96) THEN '` + fingerprintFailCause + `'
		WHEN term_outcome = 'fail_fast' AND term_error LIKE '%sealed' THEN '` + fingerprintFailSealed + `'
		WHEN term_outcome = 'fail_fast' THEN '` + fingerprintFailFast + `'
		WHEN term_outcome = 'never_sealed' THEN '` + fingerprintNeverSealed + `'
		WHEN term_outcome = 'by_hand' THEN '` + fingerprintByHand + `'
		WHEN term_outcome = 'rejected' THEN '` + fingerprintRejected + `'
		WHEN term_outcome = 'signal_timeout' THEN '` + fingerprintNoSignal + `'
		WHEN term_outcome = 'need_timeout' THEN '` + fingerprintUnmetNeed + `'
		WHEN term_error = '` + onceStoppedError + `' THEN '` + fingerprintOnceStopped + `'
		WHEN term_error = '` + onceLostError + `' THEN '` + fingerprintOnceLost + `'
		WHEN term_outcome = 'effect_in_flight' THEN '` + fingerprintInFlight + `'
		ELSE '` + fingerprintStopped + `' END`

// StepInFlightErrorSQL is the error text for a job j that ended during a once-only effect. Quotes and backslashes are removed from
// the name, so that all such texts have the same fingerprint.
const StepInFlightErrorSQL = `CASE WHEN j.effect = '` + reserved.OnceEffect + `' THEN '` + onceStoppedError + `'
		ELSE 'it ended in the middle of the step "' || translate(replace(j.effect, '` + reserved.OnceEffect + validate.StepSeparator + `', ''), '"' || chr(92), '') || '"' END`

// NeverSealedError is the error text for a job that was not sealed in time.
const NeverSealedError = "it was not sealed in time: whoever added its children stopped half-way"

// MayStillRun ends the error text for a job whose worker was lost during once-only work.
const MayStillRun = "; the attempt may still be running, so make sure that it has ended before you decide"

// SignalTimeoutError is the error text for a step whose signal did not arrive.
const SignalTimeoutError = "no signal arrived in time"

const (
	manualError   = "it was sent to the dead-letter queue by hand"
	rejectedError = "it was rejected"

	onceStoppedError = "it was stopped, so its once-only work may have happened"
	onceLostError    = "it was stopped and its worker was lost, so its once-only work may have happened" + MayStillRun

	fingerprintFailFast    = "f3bfc9cdff87ef8b"
	fingerprintFailCause   = "b30cbf4f308e9b7b" // of failFastErrorSQL
	fingerprintFailSealed  = "c8bea053a265e770"
	fingerprintNeverSealed = "21b1c86d9219eab9"
	fingerprintByHand      = "a57bd676711172f3" // of manualError
	fingerprintStopped     = "c24c99292fa2e651" // of "it was asked to stop"
	fingerprintRejected    = "17e02fe5e39b37a6" // of rejectedError
	fingerprintNoSignal    = "e7258da84fefaf00" // of SignalTimeoutError
	fingerprintUnmetNeed   = "3ccaf7b8ef6fb70f" // of "a need was not met in time: `...`"
	fingerprintInFlight    = "21f6feab2727f469" // of StepInFlightErrorSQL
	fingerprintOnceStopped = "6ade82000cb96ec2" // of onceStoppedError
	fingerprintOnceLost    = "3be5447ea68137c7" // of onceLostError
)

// keepsHistory is true for a job g that goes to the history when it ends.
const keepsHistory = `CASE WHEN keep_ms IS NULL
		THEN NOT EXISTS (SELECT FROM {s}.queues q WHERE q.name = g.queue AND q.history_retention <= interval '0') ELSE keep_ms > 0 END`

// TerminateSQL is the CTEs that move the rows of a CTE named removed to their destination: cancelled jobs to the history,
// if it is kept for them, and others to the dead-letter queue. Besides a job's columns, removed has final_state, failed_at,
// app_version, and the term_outcome, term_actor and term_reason of the termination that ended it, either its own or its parent's. The
// parents that remain are updated as in a settle, and live_parents.queue names the queues to wake.
var TerminateSQL = `archived AS (
	INSERT INTO {s}.history (` + jobsql.JobColumns + `, worker_id, app_version, state, dedup_key, error, actor)
	SELECT ` + jobsql.EndedColumns + `, worker_id, app_version, final_state, dedup_key, term_reason, term_actor
	FROM removed g
	WHERE final_state = 'cancelled' AND ` + keepsHistory + `
), ` + discardSQL + `(bulk_id IS NOT NULL OR round > 0 OR ` + jobsql.HasFailureJob + `) AND NOT ` + keepsHistory + `
), dead_lettered AS (
	INSERT INTO {s}.dead_jobs (` + jobsql.JobColumns + `, worker_id, app_version, state, dedup_key, dropped_key, dedup_ms,
		reason, error, fingerprint, failed_at, kept)
	SELECT ` + strings.ReplaceAll(jobsql.JobColumns, "closing_by", "term_actor") + `,
		worker_id, app_version, final_state, NULL, coalesce(dedup_key, dropped_key), dedup_ms, term_outcome, term_error,
		` + terminationFingerprintSQL + `, failed_at, ` + wasKept + `
	FROM removed CROSS JOIN LATERAL (SELECT ` + terminationErrorSQL + ` AS term_error OFFSET 0) e WHERE final_state = 'dead'
), stored_results AS (
	INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key)
	SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key
	FROM removed WHERE final_state = 'cancelled' AND parent_id IS NOT NULL AND child_key IS NOT NULL
		AND parent_id NOT IN (SELECT id FROM removed WHERE final_state = 'cancelled')
), deleted_results AS (
	DELETE FROM {s}.results r USING removed g WHERE g.final_state = 'cancelled' AND g.round > 0 AND r.parent_id = ANY (ARRAY[g.id])
), unpark_requests AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys, tree_ids)
	SELECT queue, ` + jobsql.UnparkKeys + ` FROM removed WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue
), ` + updateParentsWhere(`parent_id NOT IN (SELECT id FROM removed)`, orStopsForUndo)

// stopSQL ends the attempts of jobs that were asked to stop, under their fence, as jobs.closing specifies. A job with
// a once-only effect in flight is always dead-lettered, whether or not it was asked to stop, because an operator must
// check whether the step took effect.
var stopSQL = sync.OnceValue(func() string {
	return `WITH b AS (
	SELECT * FROM unnest($1::bigint[], $2::bigint[], $4::text[], $5::text[], $6::text[], $7::boolean[])
		AS b(id, seq, new_outcome, new_error, new_stack, logged)
), removed AS (` + deleteFencedSQL + ` AND (coalesce(j.closing, '') <> '' OR j.effect IS NOT NULL)
	RETURNING j.*, CASE WHEN j.closing = 'cancelled' AND j.effect IS NULL THEN 'cancelled' ELSE 'dead' END AS final_state,
		CASE WHEN j.effect IS NULL THEN j.closing ELSE 'effect_in_flight' END AS term_outcome, j.closing_by AS term_actor,
		CASE WHEN j.effect IS NULL THEN j.closing_why WHEN b.new_outcome = 'lost' THEN '` + onceLostError + `'
			ELSE ` + StepInFlightErrorSQL + ` END AS term_reason,
		CASE WHEN j.effect IS NULL THEN b.new_outcome ELSE coalesce(b.new_outcome, 'lost') END AS new_outcome,
		CASE WHEN j.effect IS NULL OR b.new_error <> '' THEN b.new_error ELSE ` + StepInFlightErrorSQL + ` END AS new_error,
		b.new_stack, b.logged, now() AS failed_at, ` + workerVersion + ` AS app_version
), recorded_errors AS (
	INSERT INTO {s}.job_errors (job_id, root_id, worker_id, app_version, attempt, round, outcome, error, stack, logs_kept)
	SELECT id, root_id, worker_id, app_version, attempt, round, new_outcome, new_error, new_stack, ` + jobsql.LogsKept("removed") + `
	FROM removed WHERE new_outcome IS NOT NULL AND final_state = 'dead'
), ` + TerminateSQL + selectSettledAndParents
})
