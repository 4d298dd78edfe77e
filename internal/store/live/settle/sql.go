package settle

import (
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
)

// A write that ends jobs deletes them in a CTE named removed, which its other parts read. Each write returns one
// statementResult.

// lockSQL locks live rows using jobs_pkey, in the array's ascending order, so ancestors come first. Later statements
// take their snapshots after the locks are held, so they see the current state of these rows.
const lockSQL = `
SELECT count(*) FROM unnest($1::bigint[]) AS u(id)
CROSS JOIN LATERAL (SELECT FROM {s}.jobs j WHERE j.id = u.id FOR UPDATE) AS l`

// lockDeadSQL is lockSQL for parents that are dead letters; dead rows come after live ones.
const lockDeadSQL = `
SELECT count(*) FROM unnest($1::bigint[]) AS u(id)
CROSS JOIN LATERAL (SELECT FROM {s}.dead_jobs j WHERE j.id = u.id FOR UPDATE) AS l`

// updateParentsSQL updates the counters of the live and dead parents of the rows in removed, once per parent, and makes parents
// ready that have nothing left to wait for. The rows are already locked, in order. Dead parents are looked up before the
// join, which may walk a whole index for each parent after a large retry has emptied dead_jobs.
var updateParentsSQL = updateParentsWhere(`true`, ``)

// countCompletedSQL is updateParentsSQL if all rows in removed have completed, which cannot stall, fail or cancel a parent. It does not
// assign the columns for those cases, because the server would prepare and evaluate the conditions of their triggers even for unchanged
// values. It looks for dead parents only if a parent was not live.
const countCompletedSQL = `
changes AS (
	SELECT parent_id, count(*)::integer AS n, 0 AS dead FROM removed WHERE parent_id IS NOT NULL GROUP BY parent_id
), live_parents AS (
	UPDATE {s}.jobs p
	SET pending = p.pending - m.n, completed = p.completed + m.n,
		state = ` + parentStateExpr + `
	FROM changes m
	WHERE p.id = ANY (ARRAY[m.parent_id])
	RETURNING ` + parentWakeColumns + `,
		CASE WHEN p.closing IS NOT NULL AND p.pending = 0 OR p.closing IS NULL AND p.closing_why IS NOT NULL
			OR ` + jobsql.MayFailLast + ` THEN p.root_id END AS closing
), dead_parents AS (
	UPDATE {s}.dead_jobs p SET pending = p.pending - m.n, completed = p.completed + m.n
	FROM ` + deadParentChanges + `
	WHERE p.id = ANY (ARRAY[m.parent_id]) AND (SELECT count(*) FROM live_parents) < (SELECT count(*) FROM changes)
)`

const (
	// parentStateExpr is the state of parent p after the changes m.
	parentStateExpr = `CASE
			WHEN p.state <> 'waiting' OR NOT ` + jobsql.CanFinalize + ` THEN p.state
			WHEN p.run_at > now() THEN 'scheduled'
			ELSE 'ready' END`
	// parentWakeColumns are the queue to wake for an updated parent p, and its position if it is ready.
	parentWakeColumns = `CASE WHEN p.state IN ('ready', 'scheduled') THEN p.queue END AS queue,
		p.priority, p.run_at, CASE WHEN p.state = 'ready' THEN p.id END AS ready`
	// deadParentChanges are the changes m whose parents are dead letters. It uses dead_jobs_pkey.
	deadParentChanges = `(SELECT * FROM changes c WHERE EXISTS (SELECT FROM {s}.dead_jobs WHERE id = c.parent_id OFFSET 0) OFFSET 0) m`
)

// orStopsForUndo adds the parents that a trigger may stop instead of stalling them, because their tree has an undo job. It uses jobs_pkey.
const orStopsForUndo = `
			OR m.dead > 0 AND p.stalled_at IS NOT NULL AND (SELECT ` + jobsql.HasUndoJob + ` FROM {s}.jobs WHERE id = p.root_id)`

// missesChildExpr is true if a trigger will cancel parent p when the statement ends. closing_why tells it which child to name.
var missesChildExpr = `m.cancelled > 0 AND ` + jobsql.RequiresChildren("p.meta")

// updateParentsWhere is updateParentsSQL for the rows in removed that meet a condition. A parent that fails takes over the cause of
// a child that failed in the same way, so that every level names the job where the failure began.
// An open parent may be failed by a trigger afterward, if the dead child is its producer. orCascade extends the condition for
// the parents whose trees need a cascade.
func updateParentsWhere(condition, orCascade string) string {
	return `
changes AS (
	SELECT parent_id, count(*)::integer AS n,
		(count(*) FILTER (WHERE final_state = 'completed'))::integer AS completed,
		(count(*) FILTER (WHERE final_state = 'cancelled'))::integer AS cancelled,
		(count(*) FILTER (WHERE final_state = 'dead'))::integer AS dead,
		min(id) FILTER (WHERE final_state = 'dead') AS first_dead,
		min('job ' || id || ' (' || kind || ')') FILTER (WHERE final_state = 'cancelled') AS missing,
		bool_or(final_state = 'cancelled' AND child_key IS NOT NULL) AS may_cancel_dependents,
		min(closing_why) FILTER (WHERE final_state = 'dead' AND closing = 'fail_fast') AS cause
	FROM removed WHERE parent_id IS NOT NULL AND ` + condition + ` GROUP BY parent_id
), live_parents AS (
	UPDATE {s}.jobs p
	SET pending = p.pending - m.n, completed = p.completed + m.completed, cancelled = p.cancelled + m.cancelled,
		dead = p.dead + m.dead,
		stalled_at = ` + jobsql.StalledAfter + `,
		closing = CASE WHEN ` + jobsql.FailsFast + ` THEN 'fail_fast' ELSE p.closing END,
		closing_why = CASE WHEN ` + jobsql.FailsFast + `
			THEN coalesce(m.cause, 'job ' || m.first_dead || ' died')
			WHEN p.closing IS NULL AND ` + missesChildExpr + ` THEN m.missing ELSE p.closing_why END,
		state = ` + parentStateExpr + `
	FROM changes m
	WHERE p.id = ANY (ARRAY[m.parent_id])
	RETURNING ` + parentWakeColumns + `,
		CASE WHEN p.closing IS NOT NULL AND (p.pending = 0 OR m.dead > 0) OR p.closing IS NULL AND p.closing_why IS NOT NULL
			OR m.dead > 0 AND p.on_dead = 'fail' AND NOT p.sealed OR ` + jobsql.MayFailLast + `
			OR m.may_cancel_dependents AND p.pending > 0` + orCascade + ` THEN p.root_id END AS closing
), dead_parents AS (
	UPDATE {s}.dead_jobs p
	SET pending = p.pending - m.n, completed = p.completed + m.completed, cancelled = p.cancelled + m.cancelled,
		dead = p.dead + m.dead
	FROM ` + deadParentChanges + `
	WHERE p.id = ANY (ARRAY[m.parent_id])
)`
}

// selectSettled returns one row with the settled ids, their claim_seqs and the awaited ids. selectSettledAndParents
// also returns the queues to wake, the trees that need a cascade, and the positions of finalizers that became ready.
const selectSettled = `
SELECT array_agg(id), array_agg(claim_seq), array_agg(id) FILTER (WHERE awaited),
	NULL::text[], NULL::bigint[], NULL::text[], NULL::smallint[], NULL::timestamptz[], NULL::bigint[] FROM removed`

const selectSettledAndParents = `
SELECT * FROM (SELECT array_agg(id), array_agg(claim_seq), array_agg(id) FILTER (WHERE awaited) FROM removed) AS ended, (
	SELECT array_agg(DISTINCT queue) FILTER (WHERE queue IS NOT NULL) || (` + dependentQueuesSQL + `),
		array_agg(DISTINCT closing) FILTER (WHERE closing IS NOT NULL),
		array_agg(queue) FILTER (WHERE ready IS NOT NULL), array_agg(priority) FILTER (WHERE ready IS NOT NULL),
		array_agg(run_at) FILTER (WHERE ready IS NOT NULL), array_agg(ready) FILTER (WHERE ready IS NOT NULL)
	FROM live_parents) AS parents`

// dependentQueuesSQL lists the queues in which a trigger may unblock jobs, for workers that do not hear its notification. It uses
// jobs_blocked.
const dependentQueuesSQL = `SELECT array_agg(DISTINCT d.queue) FROM removed g CROSS JOIN LATERAL (
			SELECT queue FROM {s}.jobs WHERE ` + jobsql.Watched + ` = g.child_key
				AND ` + jobsql.BlockedBelow + `g.parent_id OFFSET 0) d WHERE g.child_key IS NOT NULL`

// deleteFencedSQL deletes the rows whose fence is still valid, using jobs_pkey, in the batch's ascending id order. worker_id +
// 0 keeps the planner from choosing jobs_running. ANY (ARRAY[...]) allows an index lookup from the batch but offers no
// order that would justify scanning a whole index. A plan made while the queue was empty would otherwise do that, and
// would still be in use at the next burst.
const deleteFencedSQL = `
	DELETE FROM {s}.jobs j USING b
	WHERE j.id = ANY (ARRAY[b.id]) AND j.claim_seq = b.seq AND j.worker_id + 0 = $3::bigint`

// removedColumns lists the columns of a deleted row j. Several parts of a statement read the row, each only up to the last
// column it needs, so the columns they filter on come first.
var removedColumns = jobsql.JobColumnsFrom("j", "id", "claim_seq", "awaited", "parent_id", "round", "followed", "limit_key",
	"tree_limit", "root_id", "closing", "closing_why", "parent_round", "child_key", "kind", "worker_id", "dedup_key")

// removeByIDSQL completes or cancels jobs as their handlers decided. A job that was asked to stop may still complete,
// but if it cancels itself it is left to stopSQL.
var removeByIDSQL = `b AS (
	SELECT unnest($1::bigint[]) AS id, unnest($2::bigint[]) AS seq, unnest($4::boolean[]) AS cancels,
		unnest($5::text[]) AS new_result, unnest($6::text[]) AS note, unnest($7::boolean[]) AS keep
), removed AS (` + deleteFencedSQL + ` AND (NOT b.cancels OR j.closing IS NULL)
	RETURNING b.keep, CASE WHEN b.cancels THEN 'cancelled' ELSE 'completed' END AS final_state,
		b.new_result::json AS new_result, b.note, ` + removedColumns + `
)`

// workerVersion is the application's version on the worker that holds the claims. In a rescue that is the lost worker, whose row is
// deleted only after its jobs are settled.
var workerVersion = jobsql.WorkerVersion(`$3::bigint`) //nolint:gochecknoglobals // SQL that is never changed

// historySQL writes the history of some rows, which have the columns of removeByIDSQL. version is an expression for their version.
func historySQL(rows, version string) string {
	return `archived AS (
	INSERT INTO {s}.history (` + jobsql.JobColumns + `, worker_id, app_version, state, dedup_key, error, result, skipped)
	SELECT ` + jobsql.EndedColumns + `, worker_id,
		` + version + `, final_state, dedup_key, note, new_result,
		final_state = 'completed' AND note IS NOT NULL
	FROM ` + rows + ` WHERE keep
)`
}

// discardSQL begins a CTE that audits cancelled rows in removed whose history is not kept, since they could otherwise not be
// told from completed ones. The rest of the condition and a parenthesis follow it.
const discardSQL = `discarded AS (
	INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, detail)
	SELECT root_id, id, 'discard', queue, 'coppice', json_strip_nulls(json_build_object('bulk', bulk_id, 'created_at', created_at))
	FROM removed g WHERE final_state = 'cancelled' AND `

// unparkSQL writes unpark requests for the groups and limits of ended jobs. A group needs one only if it may have parked jobs.
const unparkSQL = `unpark_requests AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys, tree_ids)
	SELECT queue, ` + jobsql.UnparkKeys + ` FROM removed WHERE followed OR limit_key IS NOT NULL GROUP BY queue
)`

// unparkTreesOf returns a CTE that writes unpark requests for the limited trees of the rows in another. The worker's keys
// would not do, because a tree may get its limit while the job runs.
func unparkTreesOf(rows string) string {
	return `tree_requests AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys, tree_ids)
	SELECT queue, '{}', '{}', array_agg(DISTINCT root_id) FROM ` + rows + ` WHERE tree_limit IS NOT NULL GROUP BY queue
)`
}

// resultsSQL stores the results of the rows in removed for their parents, and deletes the results of their own children, using
// results_pkey.
const resultsSQL = `stored_results AS (
	INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key, value, outcome)
	SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key, new_result,
		CASE WHEN child_key IS NULL THEN NULL WHEN note IS NOT NULL AND final_state = 'completed' THEN 'skipped' ELSE final_state END
	FROM removed WHERE parent_id IS NOT NULL AND (new_result IS NOT NULL OR child_key IS NOT NULL)
), deleted_results AS (
	DELETE FROM {s}.results r USING removed g WHERE g.round > 0 AND r.parent_id = ANY (ARRAY[g.id])
)`

// completeVariants holds the statements that move jobs to the history. Each does only what its batch needs, since the server
// sets up every part of a statement on each execution.
type completeVariants struct {
	standalone string // for standalone jobs; it touches no other job
	keyed      string // the same if some have a group or a limit
	trees      string // if some are in trees; it also updates their parents
	cancels    string // the same if some are cancelled
	discards   string // the same if some of those keep no history
}

// completeByIDSQL completes or cancels jobs that are found by id.
var completeByIDSQL = sync.OnceValue(func() completeVariants {
	return newCompleteVariants(removeByIDSQL, unparkSQL, workerVersion)
})

// newCompleteVariants returns the statements for a CTE named removed, which deletes the jobs, and one that writes their
// unpark requests. version is as in historySQL.
func newCompleteVariants(removed, unpark, version string) completeVariants {
	with := `WITH ` + removed + `, ` + historySQL(`removed`, version)
	inTrees := `, ` + resultsSQL + `, ` + unpark + `, `
	return completeVariants{
		standalone: with + selectSettled,
		keyed:      with + `, ` + unpark + selectSettled,
		trees:      with + inTrees + countCompletedSQL + selectSettledAndParents,
		cancels:    with + inTrees + updateParentsSQL + selectSettledAndParents,
		discards:   with + `, ` + discardSQL + `NOT keep)` + inTrees + updateParentsSQL + selectSettledAndParents,
	}
}

// choose returns the statement for a batch.
func (c completeVariants) choose(batch []*Outcome) string {
	switch {
	case slices.ContainsFunc(batch, func(o *Outcome) bool { return o.End == Cancelled && !o.Keep }):
		return c.discards
	case slices.ContainsFunc(batch, func(o *Outcome) bool { return o.End == Cancelled }) && slices.ContainsFunc(batch, (*Outcome).inTree):
		return c.cancels
	case slices.ContainsFunc(batch, (*Outcome).inTree):
		return c.trees
	case slices.ContainsFunc(batch, func(o *Outcome) bool { return jobsql.HasKeys(o.Keys) }):
		return c.keyed
	}
	return c.standalone
}

// wasKept is true for a dying job that an operator had exempted from retention before its retry. It uses keeps_pkey.
const wasKept = `(SELECT true FROM {s}.keeps WHERE job_id = id) IS TRUE`

// deadLetterSQL moves jobs to the dead-letter queue with the last attempt's error. Jobs that were asked to stop are
// left to stopSQL. A once-only effect in flight overrides any other reason.
var deadLetterSQL = sync.OnceValue(func() string {
	return `WITH b AS (
	SELECT * FROM unnest($1::bigint[], $2::bigint[], $4::text[], $5::text[], $6::text[], $7::text[], $8::text[], $9::boolean[])
		AS b(id, seq, new_reason, new_outcome, new_error, new_stack, new_fingerprint, logged)
), removed AS (` + deleteFencedSQL + ` AND j.closing IS NULL
	RETURNING j.*, 'dead'::text AS final_state, CASE WHEN j.effect IS NULL THEN b.new_reason ELSE 'effect_in_flight' END AS new_reason,
		b.new_outcome, b.new_error, b.new_stack, b.new_fingerprint, b.logged, ` + workerVersion + ` AS app_version
), dead_lettered AS (
	INSERT INTO {s}.dead_jobs (` + jobsql.JobColumns + `, worker_id, app_version, state, dedup_key, dropped_key, dedup_ms,
		reason, error, fingerprint, kept)
	SELECT ` + jobsql.JobColumnsWith(map[string]string{
		"attempt": `p.attempt - (p.new_outcome = 'put_off')::integer`,
	}) + `,
		worker_id, app_version, final_state, NULL, coalesce(dedup_key, dropped_key), dedup_ms, new_reason, new_error, new_fingerprint, ` + wasKept + `
	FROM removed p
), recorded_errors AS (
	INSERT INTO {s}.job_errors (job_id, root_id, worker_id, app_version, attempt, round, outcome, error, stack, logs_kept)
	SELECT id, root_id, worker_id, app_version, attempt, round, new_outcome, new_error, new_stack, ` + jobsql.LogsKept("removed") + `
	FROM removed
), ` + unparkTreesOf("removed") + `, ` + updateParentsWhere(`true`, orStopsForUndo) + selectSettledAndParents
})

// rescheduleSQL returns jobs to their queue, to run now or later, and records the error if there is one. It leaves to
// stopSQL jobs that were asked to stop and jobs with a once-only effect in flight, which must not rerun automatically. A
// snooze resets restores: the job is healthy, so a later death does not count as a repeat.
var rescheduleSQL = `WITH b AS (
	SELECT * FROM unnest($1::bigint[], $2::bigint[], $4::bigint[], $5::integer[], $6::integer[], $7::text[], $8::text[],
		$9::text[], $10::text[], $11::boolean[])
		AS b(id, seq, delay_us, refund, snoozed, new_outcome, new_error, new_stack, new_circuit, logged)
), rescheduled AS (
	UPDATE {s}.jobs j
	SET state = CASE WHEN b.delay_us > 0 THEN 'scheduled' ELSE 'ready' END,
		run_at = CASE WHEN b.delay_us IS NULL THEN j.run_at ELSE now() + b.delay_us * interval '1 microsecond' END,
		attempt = j.attempt - b.refund, snoozes = j.snoozes + b.snoozed,
		restores = CASE WHEN b.snoozed = 0 THEN j.restores ELSE 0 END, worker_id = NULL, circuit = b.new_circuit,
		max_suspects = CASE WHEN b.new_outcome = 'lost' OR b.refund > b.snoozed THEN j.max_suspects END
	FROM b
	WHERE j.id = ANY (ARRAY[b.id]) AND j.claim_seq = b.seq AND j.worker_id + 0 = $3::bigint
		AND j.closing IS NULL AND j.effect IS NULL
	RETURNING j.id, j.claim_seq, j.root_id, j.attempt, j.round, j.queue, j.state, j.tree_limit, b.new_outcome, b.new_error, b.new_stack, b.logged
), recorded_errors AS (
	INSERT INTO {s}.job_errors (job_id, root_id, worker_id, app_version, attempt, round, outcome, error, stack, logs_kept)
	SELECT id, root_id, $3::bigint, ` + workerVersion + `, attempt, round, new_outcome, new_error, new_stack, ` + jobsql.LogsKept("rescheduled") + `
	FROM rescheduled WHERE new_outcome IS NOT NULL
), ` + unparkTreesOf("rescheduled") + `
SELECT array_agg(id), array_agg(claim_seq), NULL::bigint[], array_agg(DISTINCT queue) FILTER (WHERE state = 'ready'),
	NULL::bigint[], NULL::text[], NULL::smallint[], NULL::timestamptz[], NULL::bigint[]
FROM rescheduled`
