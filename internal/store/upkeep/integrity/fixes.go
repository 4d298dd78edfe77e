package integrity

import (
	"strings"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// fix is a statement that repairs one invariant.
type fix struct {
	invariant storetype.Invariant
	sql       string
}

// fixes returns the statements of a repair, ordered so that none undoes an earlier one. Each changes only broken rows.
// They scan whole tables, which are locked.
func fixes() []fix {
	return []fix{
		{HistoryDay, `DELETE FROM {s}.history_parts h WHERE ` + droppedDay},
		{RunningWorker, `UPDATE {s}.jobs SET worker_id = NULL, claim_seq = claim_seq + 1,
		state = CASE state WHEN 'running' THEN 'ready' ELSE state END
		WHERE (state = 'running') <> (worker_id IS NOT NULL)`},
		{DeadDedupKey, `UPDATE {s}.dead_jobs SET dropped_key = coalesce(dropped_key, dedup_key), dedup_key = NULL
		WHERE dedup_key IS NOT NULL`},
		{MissingParent, `UPDATE {s}.jobs c SET parent_id = NULL, parent_round = NULL
		WHERE parent_id IS NOT NULL AND ` + isGone("c.parent_id")},
		{Lineage, fixLineageSQL},
		{StrayResult, `DELETE FROM {s}.results r WHERE ` + isGone("r.parent_id")},
		{EarlyResult, `DELETE FROM {s}.results r WHERE NOT ` + isGone("r.child_id")},
		{PendingCount, fixCountersSQL("jobs")},
		{PendingCount, fixCountersSQL("dead_jobs")},
		{WaitingLeaf, `UPDATE {s}.jobs SET round = (pending + dead + removed + completed + cancelled > 0)::integer,
		state = CASE WHEN pending + dead + removed + completed + cancelled > 0 THEN 'waiting' ELSE 'ready' END
		WHERE state = 'waiting' AND round <= 0`},
		{ClosingState, `UPDATE {s}.jobs SET closing = NULL, closing_by = NULL, closing_why = NULL
		WHERE closing NOT IN ('cancelled', 'fail_fast', 'never_sealed', 'by_hand', 'effect_in_flight')`},
		{MissingChild, `UPDATE {s}.jobs p SET closing = 'cancelled', closing_why = ` + jobsql.MissingChild("p") + `,
		` + deadletter.SuspendFinalizer + ` WHERE closing IS NULL AND ` + jobsql.MissingChild("p") + ` IS NOT NULL`},
		{ClosedGate, `UPDATE {s}.jobs p SET round = greatest(p.round, 1),
		stalled_at = CASE WHEN p.dead > 0 THEN coalesce(p.stalled_at, now()) END, ` +
			deadletter.SuspendFinalizer + ` WHERE state IN ('ready', 'running', 'scheduled') AND NOT ` + canFinalize},
		{NegativeCount, fixNegativeSQL("jobs")},
		{NegativeCount, fixNegativeSQL("dead_jobs")},
		{StuckFinalizer, `UPDATE {s}.jobs SET state = CASE WHEN run_at > now() THEN 'scheduled' ELSE 'ready' END
		WHERE state = 'waiting' AND round > 0 AND closing IS NULL AND ` + canFinalize},
		{StuckDependent, cancelStuckSQL},
		{StuckDependent, unblockStuckSQL},
		// Its timeout was lost with the seal.
		{SignalStep, `UPDATE {s}.jobs SET sealed = false, seal_by = now() + interval '1 day', state = 'waiting', parked = false,
			round = greatest(round, 1) WHERE kind = '` + tree.SignalKind + `' AND sealed AND state <> 'running'`},
		// The step's outcome is unknown, so finishRepair dead-letters the job.
		{StrayEffect, `UPDATE {s}.jobs j SET state = 'waiting', parked = false, closing = 'effect_in_flight',
		closing_why = ` + settle.StepInFlightErrorSQL + `
		WHERE j.effect IS NOT NULL AND j.state <> 'running' AND j.pending = 0`},
		{StrandedJob, `UPDATE {s}.jobs j SET parked = false WHERE (j.parked AND j.state <> 'ready') OR ` + claim.StrandedJob},
		{TallyCount, `INSERT INTO {s}.dead_changes (n, queue, kind, reason, fingerprint)
		SELECT sum(n), queue, kind, reason, fingerprint FROM (
			SELECT 1 AS n, queue, kind, reason, fingerprint FROM {s}.dead_jobs
			UNION ALL SELECT -n, queue, kind, reason, fingerprint FROM ` + deadletter.DeadTallies + ` t) AS both_counts
		GROUP BY queue, kind, reason, fingerprint HAVING sum(n) <> 0`},
		{PeriodRecord, periodRecordFix},
		{StepNeeds, blockEarlySQL},
		{StepNeeds, recheckStuckSQL},
	}
}

// isGone returns the condition that id is neither a live job nor a dead letter.
func isGone(id string) string {
	return `(NOT EXISTS (SELECT FROM {s}.jobs p WHERE p.id = ` + id + `)
		AND NOT EXISTS (SELECT FROM {s}.dead_jobs d WHERE d.id = ` + id + `))`
}

// fixLineageSQL sets every job's root from its chain of ancestors, and also updates the ended descendants of changed
// jobs. If a parent has ended, its child's root_id is trusted.
const fixLineageSQL = `WITH RECURSIVE all_jobs AS MATERIALIZED (
		SELECT id, root_id, parent_id FROM {s}.jobs UNION ALL SELECT id, root_id, parent_id FROM {s}.dead_jobs
	), down AS (
		SELECT a.id, a.root_id AS old_root, CASE WHEN a.parent_id IS NULL THEN a.id ELSE a.root_id END AS root
		FROM all_jobs a LEFT JOIN all_jobs p ON p.id = a.parent_id WHERE p.id IS NULL
		UNION ALL
		SELECT c.id, c.root_id, d.root FROM down d JOIN all_jobs c ON c.parent_id = d.id AND c.id > d.id
	), moved AS MATERIALIZED (
		SELECT id, old_root, root FROM down WHERE old_root <> root
	), ended AS (
		SELECT id, old_root, root FROM moved
		UNION
		SELECT h.id, e.old_root, e.root FROM ended e JOIN {s}.history h ON h.root_id = e.old_root AND h.parent_id = e.id
	), history AS (
		UPDATE {s}.history h SET root_id = e.root FROM ended e WHERE h.id = e.id
	), errors AS (
		UPDATE {s}.job_errors h SET root_id = e.root FROM ended e WHERE h.job_id = e.id
	), dead AS (
		UPDATE {s}.dead_jobs d SET root_id = m.root FROM moved m WHERE d.id = m.id RETURNING 1
	), live AS (
		UPDATE {s}.jobs j SET root_id = m.root FROM moved m WHERE j.id = m.id RETURNING 1
	)
	SELECT 1 FROM dead UNION ALL SELECT 1 FROM live`

func fixNegativeSQL(table string) string {
	columns := []string{"pending", "completed", "dead", "cancelled", "removed", "attempt", "lost", "snoozes", "round", "claim_seq"}
	for i, c := range columns {
		columns[i] = c + " = greatest(" + c + ", 0)"
	}
	return `UPDATE {s}.` + table + ` SET ` + strings.Join(columns, ", ") + ` WHERE ` + negative
}

// fixCountersSQL recounts every parent's children. A child that was counted but is in neither table counts as removed, so
// that the finalizer can tell it is missing. A parent that requires its children gets the reason for the fix of [MissingChild].
func fixCountersSQL(table string) string {
	return `UPDATE {s}.` + table + ` p SET pending = c.live, dead = c.dead,
			removed = p.removed + greatest(p.pending + p.dead - c.live - c.dead, 0),
			meta = CASE WHEN p.pending > c.live AND p.pending + p.dead > c.live + c.dead AND ` + jobsql.RequiresChildren("p.meta") + `
				THEN (jsonb_build_object('` + reserved.Missing + `', 'job ' || p.id || ' cannot run without a child that left without completing')
					|| p.meta::jsonb)::json ELSE p.meta END
		FROM (
			SELECT p.id, coalesce(l.n, 0) AS live, coalesce(d.n, 0) AS dead
			FROM {s}.` + table + ` p
			LEFT JOIN (SELECT parent_id, count(*)::integer AS n FROM {s}.jobs GROUP BY parent_id) l ON l.parent_id = p.id
			LEFT JOIN (SELECT parent_id, count(*)::integer AS n FROM {s}.dead_jobs GROUP BY parent_id) d ON d.parent_id = p.id
		) c
		WHERE c.id = p.id AND (p.pending <> c.live OR p.dead <> c.dead)`
}
