package integrity

import (
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// The invariants that [Check] verifies. Existing names never change their meaning.
const (
	PendingCount   storetype.Invariant = "pending_count"   // pending is the number of live children
	DeadCount      storetype.Invariant = "dead_count"      // dead is the number of dead children
	ClosedGate     storetype.Invariant = "closed_gate"     // no finalizer runs before its children are settled
	MissingChild   storetype.Invariant = "missing_child"   // no finalizer runs without a child that it requires
	StuckFinalizer storetype.Invariant = "stuck_finalizer" // no finalizer waits for nothing
	MissingParent  storetype.Invariant = "missing_parent"  // no live job without its parent
	StrayResult    storetype.Invariant = "stray_result"    // no result without its parent
	EarlyResult    storetype.Invariant = "early_result"    // no result of a job that has not completed
	TwoPlaces      storetype.Invariant = "two_places"      // no job in two tables
	HistoryTwice   storetype.Invariant = "history_twice"   // no job in the history twice
	RunningWorker  storetype.Invariant = "running_worker"  // running jobs, and only they, name a worker
	MissingWorker  storetype.Invariant = "missing_worker"  // a running job's worker has a row in workers
	DeadDedupKey   storetype.Invariant = "dead_dedup_key"  // no dead letter holds a dedup key
	Lineage        storetype.Invariant = "lineage"         // root and parent links agree
	NegativeCount  storetype.Invariant = "negative_count"  // no counter is negative
	WaitingLeaf    storetype.Invariant = "waiting_leaf"    // only finalizers wait
	ClosingState   storetype.Invariant = "closing_state"   // only waiting and running jobs close
	StrandedJob    storetype.Invariant = "stranded_job"    // no job is parked without a reason
	StuckDependent storetype.Invariant = "stuck_dependent" // a blocked job waits for a live or dead job
	EarlyDependent storetype.Invariant = "early_dependent" // a job is blocked while a dependency is live or dead
	DismissedJob   storetype.Invariant = "dismissed_job"   // a dismissed job is neither live nor dead
	UndoneTree     storetype.Invariant = "undone_tree"     // a tree whose work is undone is not live
	SignalStep     storetype.Invariant = "signal_step"     // a step that waits for a signal is open
	StrayEffect    storetype.Invariant = "stray_effect"    // only a running job is in the middle of a step
	TallyCount     storetype.Invariant = "tally_count"     // the tallies count the dead letters of each group
	HistoryDefault storetype.Invariant = "history_default" // the history has a default partition
	HistoryDay     storetype.Invariant = "history_day"     // only a purge drops a day of the history
)

// rule is an invariant and a query that returns its violations as (job, root, detail). The queries run in one
// transaction without row locks. They use sequential scans and hash joins unless their comment names an index.
type rule struct {
	invariant storetype.Invariant
	sentence  string
	sql       string
}

// canFinalize is true for a row of jobs if nothing blocks its finalizer.
const canFinalize = `(pending = 0 AND sealed AND (dead = 0 OR on_dead = 'proceed' OR dead <= tolerate_count
	OR (dead::float8 / greatest(completed + dead + cancelled + removed, 1))::real <= tolerate_ratio))`

// canFinalizeDetail describes the inputs of canFinalize.
const canFinalizeDetail = `format('it is %s in round %s, with pending %s and %s of %s settled children dead; on_dead is %s, %s',
	state, round, pending, dead, completed + dead + cancelled + removed, on_dead,
	CASE WHEN sealed THEN 'sealed' ELSE 'not sealed' END)`

// rules returns all rules. Unless history is set, it omits the one that reads the whole history.
func rules(history bool) []rule {
	all := []rule{
		{PendingCount, "A parent's pending is the number of its live children.", counterRule("pending", "jobs", "live")},
		{DeadCount, "A parent's dead is the number of its children in the dead-letter queue.", counterRule("dead", "dead_jobs", "dead")},
		{
			ClosedGate, "No job is ready, running or scheduled while it must wait for a child or a seal.",
			`SELECT id AS job, root_id AS root, ` + canFinalizeDetail + ` AS detail FROM {s}.jobs
			 WHERE state IN ('ready', 'running', 'scheduled') AND NOT ` + canFinalize,
		},
		{
			StuckFinalizer, "No finalizer with nothing to wait for stays waiting.",
			`SELECT id AS job, root_id AS root, ` + canFinalizeDetail + ` AS detail FROM {s}.jobs
			 WHERE state = 'waiting' AND round > 0 AND closing IS NULL AND ` + canFinalize,
		},
		{
			MissingChild, "A finalizer that has lost a child that it requires is closing.",
			`SELECT * FROM (SELECT id AS job, root_id AS root, ` + jobsql.MissingChild("j") + ` AS detail
			 FROM {s}.jobs j WHERE closing IS NULL) m WHERE detail IS NOT NULL`,
		},
		{MissingParent, "A live child's parent is live, or in the dead-letter queue.", missingParentRule},
		{StrayResult, "A result is kept only while its parent is live or in the dead-letter queue.", strayResultRule},
		{EarlyResult, "A job has a result only once it has completed.", earlyResultRule},
		{TwoPlaces, "A job is in one of jobs, dead_jobs and history.", twoPlacesRule},
		{
			RunningWorker, "Running jobs have a worker, and other live jobs have none.",
			`SELECT id AS job, root_id AS root,
			   format('it is %s and names %s', state, coalesce('worker ' || worker_id, 'no worker')) AS detail
			 FROM {s}.jobs WHERE (state = 'running') <> (worker_id IS NOT NULL)`,
		},
		{
			MissingWorker, "The worker of a running job has a row in workers.",
			`SELECT j.id AS job, j.root_id AS root, format('worker %s has no row', j.worker_id) AS detail
			 FROM {s}.jobs j LEFT JOIN {s}.workers w ON w.id = j.worker_id
			 WHERE j.worker_id IS NOT NULL AND w.id IS NULL`,
		},
		{
			DeadDedupKey, "A dead letter holds no dedup key.",
			`SELECT id AS job, root_id AS root, format('it holds the dedup key %L', dedup_key) AS detail
			 FROM {s}.dead_jobs WHERE dedup_key IS NOT NULL`,
		},
		{Lineage, "A root job is its own root; a child has its parent's root.", lineageRule},
		{NegativeCount, "No counter is negative.", `SELECT ` + negativeColumns + ` FROM {s}.jobs WHERE ` + negative + `
			UNION ALL SELECT ` + negativeColumns + ` FROM {s}.dead_jobs WHERE ` + negative},
		{
			WaitingLeaf, "Only a finalizer waits.",
			`SELECT id AS job, root_id AS root, 'it waits in round 0, from which nothing wakes it' AS detail
			 FROM {s}.jobs WHERE state = 'waiting' AND round <= 0`,
		},
		{
			ClosingState, "Only a waiting or running job can be closing, and only as cancelled or dead.",
			`SELECT id AS job, root_id AS root, format('it is %s and closing as %s', state, closing) AS detail
			 FROM {s}.jobs WHERE closing IS NOT NULL
			   AND (state NOT IN ('waiting', 'running')
			     OR closing NOT IN ('cancelled', 'fail_fast', 'never_sealed', 'by_hand', 'effect_in_flight'))`,
		},
		{
			SignalStep, "A step that waits for a signal is open.",
			`SELECT id AS job, root_id AS root, 'it is sealed, and no worker can run it' AS detail
			 FROM {s}.jobs WHERE kind = '` + tree.SignalKind + `' AND sealed AND state <> 'running'`,
		},
		{
			StrayEffect, "A live job that is in the middle of a once-only effect is running.",
			`SELECT id AS job, root_id AS root, format('it is %s, in the middle of the step %L', state, effect) AS detail
		 FROM {s}.jobs WHERE effect IS NOT NULL AND state <> 'running'`,
		},
		{
			StrandedJob, "A parked job is ready, and either its group, limit or tree is full or an unpark request is pending.",
			`SELECT j.id AS job, j.root_id AS root,
		   format('it is %s and parked, of group %L and limit %L, which have capacity', j.state, j.group_key, j.limit_key) AS detail
		 FROM {s}.jobs j WHERE (j.parked AND j.state <> 'ready') OR ` + claim.StrandedJob,
		},
		{StuckDependent, "A blocked job waits for a live or dead job.", stuckDependentRule + withoutNeeds},
		{EarlyDependent, "A job is blocked while a dependency is live or dead.", earlyDependentRule},
		{
			UndoneTree, "A tree whose work a failure job undoes is not live until it is retried.",
			`SELECT j.id AS job, j.root_id AS root, format('it is live, and job %s undoes its work', f.job_id) AS detail
		 FROM {s}.failures f JOIN {s}.jobs j ON j.id = f.root_id WHERE f.undoes AND NOT f.retried`,
		},
		{DismissedJob, "A dismissed job is neither live nor dead, and only such a job has saved results.", dismissedRule},
		{TallyCount, "The tallies of a group of dead letters add up to their number.", tallyRule},
		{ScheduleRuns, "A schedule handles each tick once, and has at most one queued run.", scheduleRunsRule},
		{PeriodRecord, "The record of a period agrees with its tree.", periodRecordRule},
		{StepNeeds, "A step is blocked until its needs are met, and no longer.", stepNeedsRule},
		{RemoteQueue, "A remote worker runs only jobs of its queues.", remoteQueueRule},
		{
			HistoryDefault, "The history has a default partition for rows that fit no daily partition.",
			`SELECT 0::bigint AS job, 0::bigint AS root, 'jobs cannot end on a day without a partition of its own' AS detail
		 WHERE NOT EXISTS (SELECT FROM pg_partitioned_table p WHERE p.partrelid = {history} AND p.partdefid <> 0)`,
		},
		{
			HistoryDay, "A daily history partition exists until a purge drops it.",
			`SELECT 0::bigint AS job, 0::bigint AS root,
		   format('%s was dropped with its finished jobs; restore it from a backup, or accept the loss with a repair', h.name) AS detail
		 FROM {s}.history_parts h WHERE ` + droppedDay,
		},
	}
	if history {
		all = append(all, rule{HistoryTwice, "A job appears in the history at most once.", historyTwiceRule})
	}
	return all
}

// droppedDay is true if the table for row h of history_parts is gone; a purge removes both in one transaction. It reads
// pg_class by its name index, because to_regclass ignores the check's snapshot.
const droppedDay = `h.name ~ '^history_[0-9]{8}$' AND NOT EXISTS (SELECT FROM pg_class c
	WHERE c.relname = h.name::name AND c.relnamespace = (SELECT relnamespace FROM pg_class WHERE oid = {history}))`

// counterRule compares a parent's counter with the number of its children in a table. It counts children once, by
// hashing, and joins the counts to all possible parents, including those with a nonzero counter but no children.
func counterRule(counter, table, adjective string) string {
	return fmt.Sprintf(`SELECT p.id AS job, p.root_id AS root,
	   format('%[1]s is %%s, %[3]s children are %%s', p.%[1]s, coalesce(c.n, 0)) AS detail
	 FROM (SELECT id, root_id, %[1]s FROM {s}.jobs UNION ALL SELECT id, root_id, %[1]s FROM {s}.dead_jobs) p
	 LEFT JOIN (SELECT parent_id, count(*) AS n FROM {s}.%[2]s WHERE parent_id IS NOT NULL GROUP BY parent_id) c
	   ON c.parent_id = p.id
	 WHERE p.%[1]s <> coalesce(c.n, 0)`, counter, table, adjective)
}

const tallyRule = `SELECT 0::bigint AS job, 0::bigint AS root,
   format('of queue %L, kind %L, reason %s and fingerprint %L there are %s, but the tallies say %s',
	 queue, kind, reason, fingerprint, coalesce(d.n, 0), coalesce(t.n, 0)) AS detail
 FROM (SELECT queue, kind, reason, fingerprint, count(*) AS n FROM {s}.dead_jobs GROUP BY queue, kind, reason, fingerprint) d
 FULL JOIN (SELECT queue, kind, reason, fingerprint, sum(n) AS n FROM ` + deadletter.DeadTallies + ` c
	GROUP BY queue, kind, reason, fingerprint) t USING (queue, kind, reason, fingerprint)
 WHERE coalesce(d.n, 0) <> coalesce(t.n, 0)`

// missingParentRule accepts a dead parent, which may have live children while it is being closed. It ignores dead
// children without a parent: these are orphans, which the dead-letter queue reports.
const missingParentRule = `SELECT c.id AS job, c.root_id AS root,
   format('parent %s is neither live nor dead', c.parent_id) AS detail
 FROM {s}.jobs c
 LEFT JOIN {s}.jobs p ON p.id = c.parent_id
 LEFT JOIN {s}.dead_jobs d ON d.id = c.parent_id
 WHERE c.parent_id IS NOT NULL AND p.id IS NULL AND d.id IS NULL`

const strayResultRule = `SELECT r.parent_id AS job, 0::bigint AS root,
   format('%s results are kept for it, but it is neither live nor dead', r.n) AS detail
 FROM (SELECT parent_id, count(*) AS n FROM {s}.results GROUP BY parent_id) r
 LEFT JOIN {s}.jobs p ON p.id = r.parent_id
 LEFT JOIN {s}.dead_jobs d ON d.id = r.parent_id
 WHERE p.id IS NULL AND d.id IS NULL`

const dismissedRule = `SELECT d.id AS job, d.root_id AS root, format('it is dismissed and %s', j.state) AS detail
 FROM {s}.dismissed_jobs d JOIN (SELECT id, state FROM {s}.jobs UNION ALL SELECT id, state FROM {s}.dead_jobs) j USING (id)
UNION ALL
 SELECT DISTINCT r.parent_id, 0, 'results are saved for it, but it is not dismissed' FROM {s}.dismissed_results r
 WHERE NOT EXISTS (SELECT FROM {s}.dismissed_jobs d WHERE d.id = r.parent_id)`

const earlyResultRule = `SELECT j.id AS job, j.root_id AS root,
   format('parent %s has its result, but it is %s', r.parent_id, j.state) AS detail
 FROM (SELECT id, root_id, state FROM {s}.jobs UNION ALL SELECT id, root_id, state FROM {s}.dead_jobs) j
 JOIN {s}.results r ON r.child_id = j.id`

// twoPlacesRule never scans the history, which may be a hundred times larger than the other tables. The aggregate in
// LATERAL forces a probe of history_id for each live or dead id (LIMIT 1 could lead to a scan), and a probe that finds
// nothing, as expected, does not touch the table. A job finishes after its creation, so earlier partitions are skipped.
const twoPlacesRule = `SELECT j.id AS job, j.root_id AS root, 'it is live and in the dead-letter queue' AS detail
 FROM {s}.jobs j JOIN {s}.dead_jobs d USING (id)
UNION ALL
 SELECT j.id, j.root_id, format('it is %s and, as %s, in the history', j.state, h.state)
 FROM (SELECT id, root_id, state, created_at FROM {s}.jobs
	UNION ALL SELECT id, root_id, state, created_at FROM {s}.dead_jobs) j
 CROSS JOIN LATERAL (SELECT max(h.state) AS state FROM {s}.history h
	WHERE h.id = j.id AND h.finished_at >= j.created_at) h
 WHERE h.state IS NOT NULL`

// historyTwiceRule reads history_id in every partition, with index-only scans where vacuumed.
const historyTwiceRule = `SELECT h.id AS job, 0::bigint AS root, format('it is there %s times', count(*)) AS detail
 FROM {s}.history h GROUP BY h.id HAVING count(*) > 1`

// lineageRule ignores parents in the history, since their rows may be gone and a dead child may be an orphan.
const lineageRule = `SELECT c.id AS job, c.root_id AS root, CASE
   WHEN c.parent_id IS NULL THEN format('it is a root, but names tree %s', c.root_id)
   ELSE format('it is of tree %s, its parent %s of tree %s', c.root_id, p.id, p.root_id) END AS detail
 FROM (SELECT id, root_id, parent_id FROM {s}.jobs UNION ALL SELECT id, root_id, parent_id FROM {s}.dead_jobs) c
 LEFT JOIN (SELECT id, root_id FROM {s}.jobs UNION ALL SELECT id, root_id FROM {s}.dead_jobs) p ON p.id = c.parent_id
 WHERE (c.parent_id IS NULL AND c.root_id <> c.id) OR p.root_id <> c.root_id`

const (
	negative = `least(pending, completed, dead, cancelled, removed, attempt, lost, snoozes, round) < 0 OR claim_seq < 0`

	negativeColumns = `id AS job, root_id AS root, format('pending %s, completed %s, dead %s, cancelled %s, removed %s, ' ||
	'attempt %s, lost %s, snoozes %s, round %s, claim_seq %s', pending, completed, dead, cancelled, removed,
	attempt, lost, snoozes, round, claim_seq) AS detail`
)
