package settle

import (
	"slices"

	"github.com/coppicehq/coppice/internal/store/jobsql"
)

// LockSQL locks live rows using jobs_pkey, in the array's ascending order, so ancestors come first. Later statements
// take their snapshots after the locks are held, so they see the current state of these rows.
const LockSQL = `
SELECT count(*) FROM unnest($1::bigint[]) AS u(id)
CROSS JOIN LATERAL (SELECT FROM {s}.jobs j WHERE j.id = u.id FOR UPDATE) AS l`

// LockDeadSQL is LockSQL for parents that are dead letters; dead rows come after live ones.
const LockDeadSQL = `
SELECT count(*) FROM unnest($1::bigint[]) AS u(id)
CROSS JOIN LATERAL (SELECT FROM {s}.dead_jobs j WHERE j.id = u.id FOR UPDATE) AS l`

// parentsSQL updates the counters of the live and dead parents of the rows in gone, once per parent, and makes parents
// ready that have nothing left to wait for. The rows are already locked, in order.
var parentsSQL = parentsOfRowsSQL(`true`)

// parentsOfRowsSQL is parentsSQL for the rows in gone that meet a condition. A parent that fails takes over the cause of
// a child that failed in the same way, so that every level names the job where the failure began.
func parentsOfRowsSQL(condition string) string {
	return `
moved AS (
	SELECT parent_id, count(*)::integer AS n,
		(count(*) FILTER (WHERE became = 'completed'))::integer AS completed,
		(count(*) FILTER (WHERE became = 'cancelled'))::integer AS cancelled,
		(count(*) FILTER (WHERE became = 'dead'))::integer AS dead,
		min(id) FILTER (WHERE became = 'dead') AS first_dead,
		min(closing_why) FILTER (WHERE became = 'dead' AND closing = 'fail_fast') AS cause
	FROM gone WHERE parent_id IS NOT NULL AND ` + condition + ` GROUP BY parent_id
), live_parents AS (
	UPDATE {s}.jobs p
	SET pending = p.pending - m.n, completed = p.completed + m.completed, cancelled = p.cancelled + m.cancelled,
		dead = p.dead + m.dead,
		stalled_at = ` + jobsql.StalledAfter + `,
		closing = CASE WHEN ` + jobsql.FailsFast + ` THEN 'fail_fast' ELSE p.closing END,
		closing_why = CASE WHEN ` + jobsql.FailsFast + ` THEN coalesce(m.cause, 'job ' || m.first_dead || ' died') ELSE p.closing_why END,
		state = CASE
			WHEN p.state <> 'waiting' OR NOT ` + jobsql.CanFinalize + ` THEN p.state
			WHEN p.run_at > now() THEN 'scheduled'
			ELSE 'ready' END
	FROM moved m
	WHERE p.id = ANY (ARRAY[m.parent_id])
	RETURNING CASE WHEN p.state IN ('ready', 'scheduled') THEN p.queue END AS queue,
		CASE WHEN p.closing IS NOT NULL AND (p.pending = 0 OR m.dead > 0) THEN p.root_id END AS closing,
		p.priority, p.run_at, CASE WHEN p.state = 'ready' THEN p.id END AS ready
), dead_parents AS (
	UPDATE {s}.dead_jobs p
	SET pending = p.pending - m.n, completed = p.completed + m.completed, cancelled = p.cancelled + m.cancelled,
		dead = p.dead + m.dead
	FROM moved m
	WHERE p.id = ANY (ARRAY[m.parent_id])
)`
}

// whatEnded returns one row with the settled ids, their claim_seqs and the awaited ids. whatHappened also returns the
// queues to wake, the trees that need a sweep, and the positions of finalizers that became ready.
const whatEnded = `
SELECT array_agg(id), array_agg(claim_seq), array_agg(id) FILTER (WHERE awaited), ` + nothingMoved + ` FROM gone`

const nothingMoved = `NULL::text[], NULL::bigint[], NULL::text[], NULL::smallint[], NULL::timestamptz[], NULL::bigint[]`

const whatHappened = `
SELECT * FROM (SELECT array_agg(id), array_agg(claim_seq), array_agg(id) FILTER (WHERE awaited) FROM gone) AS ended, (
	SELECT array_agg(DISTINCT queue) FILTER (WHERE queue IS NOT NULL), array_agg(DISTINCT closing) FILTER (WHERE closing IS NOT NULL),
		array_agg(queue) FILTER (WHERE ready IS NOT NULL), array_agg(priority) FILTER (WHERE ready IS NOT NULL),
		array_agg(run_at) FILTER (WHERE ready IS NOT NULL), array_agg(ready) FILTER (WHERE ready IS NOT NULL)
	FROM live_parents) AS moved`

// takeOut deletes the rows whose fence is still valid, using jobs_pkey, in the batch's ascending id order. worker_id +
// 0 keeps the planner from choosing jobs_running. ANY (ARRAY[...]) allows an index lookup from the batch but offers no
// order that would justify scanning a whole index. A plan made while the queue was empty would otherwise do that, and
// would still be in use at the next burst.
const takeOut = `
	DELETE FROM {s}.jobs j USING b
	WHERE j.id = ANY (ARRAY[b.id]) AND j.claim_seq = b.seq AND j.worker_id + 0 = $3::bigint`

// goneSQL lists the columns of a deleted row j. Several parts of a statement read the row, each only up to the last
// column it needs, so the columns they filter on come first.
var goneSQL = jobsql.JobColumnsFrom("j", "id", "claim_seq", "awaited", "parent_id", "round", "followed", "limit_key",
	"closing", "closing_why", "parent_round", "child_key", "kind", "worker_id", "dedup_key")

// completeByIDSQL completes or cancels jobs as their handlers decided. A job that was asked to stop may still complete,
// but if it cancels itself it is left to StopSQL.
var completeByIDSQL = `b AS (
	SELECT unnest($1::bigint[]) AS id, unnest($2::bigint[]) AS seq, unnest($4::boolean[]) AS cancels,
		unnest($5::text[]) AS new_result, unnest($6::text[]) AS note, unnest($7::boolean[]) AS keep
), gone AS (` + takeOut + ` AND (NOT b.cancels OR j.closing IS NULL)
	RETURNING b.keep, CASE WHEN b.cancels THEN 'cancelled' ELSE 'completed' END AS became, b.new_result::json AS new_result, b.note,
		` + goneSQL + `
)`

// kept writes the history of the rows in gone.
const kept = `kept AS (
	INSERT INTO {s}.history (` + jobsql.JobColumns + `, worker_id, state, dedup_key, error, result, skipped)
	SELECT ` + jobsql.JobColumns + `, worker_id, became, dedup_key, note, new_result,
		became = 'completed' AND note IS NOT NULL
	FROM gone WHERE keep
)`

// marked writes marks for the groups and limits of ended jobs. A group needs one only if it may have parked jobs.
const marked = `marked AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys)
	SELECT queue, ` + jobsql.UnparkKeys + ` FROM gone WHERE followed OR limit_key IS NOT NULL GROUP BY queue
)`

// handed stores the results of the rows in gone for their parents, and deletes the results of their own children, using
// results_pkey.
const handed = `handed AS (
	INSERT INTO {s}.results (parent_id, child_id, round, kind, child_key, value)
	SELECT parent_id, id, coalesce(parent_round, 1), kind, child_key, new_result
	FROM gone WHERE parent_id IS NOT NULL AND (new_result IS NOT NULL OR child_key IS NOT NULL)
), used AS (
	DELETE FROM {s}.results r USING gone g WHERE g.round > 0 AND r.parent_id = ANY (ARRAY[g.id])
)`

// completeSQL holds the statements that move jobs to the history. Each does only what its batch needs, since the server
// sets up every part of a statement on each execution.
type completeSQL struct {
	alone string // for standalone jobs; it touches no other job
	keyed string // the same if some have a group or a limit
	trees string // if some are in trees; it also updates their parents
}

// The statements that complete jobs, found by id or by location.
var (
	CompletionsByIDSQL    = completing(completeByIDSQL)
	completionsLocatedSQL = completing(completeLocatedSQL)
)

// completing returns the statements for a CTE named gone, which deletes the jobs.
func completing(gone string) completeSQL {
	with := `WITH ` + gone + `, ` + kept
	return completeSQL{
		alone: with + whatEnded,
		keyed: with + `, ` + marked + whatEnded,
		trees: with + `, ` + handed + `, ` + marked + `, ` + parentsSQL + whatHappened,
	}
}

// Of returns the statement for a batch.
func (c completeSQL) Of(batch []*Outcome) string {
	switch {
	case slices.ContainsFunc(batch, (*Outcome).inTree):
		return c.trees
	case slices.ContainsFunc(batch, func(e *Outcome) bool { return jobsql.HasKeys(e.Keys) }):
		return c.keyed
	}
	return c.alone
}

// DeadLetterSQL moves jobs to the dead-letter queue with the last attempt's error. Jobs that were asked to stop are
// left to StopSQL. A once-only step in flight overrides any other reason.
var DeadLetterSQL = `WITH b AS (
	SELECT * FROM unnest($1::bigint[], $2::bigint[], $4::text[], $5::text[], $6::text[], $7::text[], $8::text[])
		AS b(id, seq, new_reason, new_outcome, new_error, new_stack, new_fingerprint)
), gone AS (` + takeOut + ` AND j.closing IS NULL
	RETURNING j.*, 'dead'::text AS became, CASE WHEN j.effect IS NULL THEN b.new_reason ELSE 'effect_in_flight' END AS new_reason, b.new_outcome, b.new_error, b.new_stack, b.new_fingerprint
), dead_lettered AS (
	INSERT INTO {s}.dead_jobs (` + jobsql.JobColumns + `, worker_id, state, dedup_key, dropped_key, reason, error, fingerprint)
	SELECT ` + jobsql.JobColumnsWith(map[string]string{"attempt": `p.attempt - (p.new_outcome = 'put_off')::integer`}) + `,
		worker_id, became, NULL, dedup_key, new_reason, new_error, new_fingerprint
	FROM gone p
), noted AS (
	INSERT INTO {s}.job_errors (job_id, root_id, worker_id, attempt, round, outcome, error, stack)
	SELECT id, root_id, worker_id, attempt, round, new_outcome, new_error, new_stack FROM gone
), ` + parentsSQL + whatHappened

// RescheduleSQL returns jobs to their queue, to run now or later, and records the error if there is one. It leaves to
// StopSQL jobs that were asked to stop and jobs with a once-only step in flight, which must not rerun automatically. A
// snooze resets restores: the job is healthy, so a later death does not count as a repeat.
const RescheduleSQL = `WITH b AS (
	SELECT * FROM unnest($1::bigint[], $2::bigint[], $4::bigint[], $5::integer[], $6::integer[], $7::text[], $8::text[], $9::text[], $10::text[])
		AS b(id, seq, delay_us, give_back, snoozed, new_outcome, new_error, new_stack, new_circuit)
), back AS (
	UPDATE {s}.jobs j
	SET state = CASE WHEN b.delay_us > 0 THEN 'scheduled' ELSE 'ready' END,
		run_at = CASE WHEN b.delay_us IS NULL THEN j.run_at ELSE now() + b.delay_us * interval '1 microsecond' END,
		attempt = j.attempt - b.give_back, snoozes = j.snoozes + b.snoozed,
		restores = CASE WHEN b.snoozed = 0 THEN j.restores ELSE 0 END, worker_id = NULL, circuit = b.new_circuit
	FROM b
	WHERE j.id = ANY (ARRAY[b.id]) AND j.claim_seq = b.seq AND j.worker_id + 0 = $3::bigint AND j.closing IS NULL AND j.effect IS NULL
	RETURNING j.id, j.claim_seq, j.root_id, j.attempt, j.round, j.queue, j.state, b.new_outcome, b.new_error, b.new_stack
), noted AS (
	INSERT INTO {s}.job_errors (job_id, root_id, worker_id, attempt, round, outcome, error, stack)
	SELECT id, root_id, $3::bigint, attempt, round, new_outcome, new_error, new_stack
	FROM back WHERE new_outcome IS NOT NULL
)
SELECT array_agg(id), array_agg(claim_seq), NULL::bigint[], array_agg(DISTINCT queue) FILTER (WHERE state = 'ready'),
	NULL::bigint[], NULL::text[], NULL::smallint[], NULL::timestamptz[], NULL::bigint[]
FROM back`
