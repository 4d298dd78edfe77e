package deadletter

import "github.com/coppicehq/coppice/internal/store/base/jobsql"

// This file has the SQL that stores dead letters as dismissed. Package decision does that on an operator's word, and a retry does it
// for the superseded dead letters that their queues protect.

// The columns of a dead letter besides jobsql.JobColumns, and those of a result.
const (
	DeadColumns   = `worker_id, app_version, state, failed_at, kept, reason, fingerprint, dropped_key, dedup_ms, error, imported_at`
	ResultColumns = `parent_id, child_id, round, kind, child_key, value, outcome, used`
)

// isProtected is true if the queue of dead letter d requires an archive, or has a floor that d has not passed. The history obeys
// neither, but the purge of dismissed jobs obeys both. It uses queues_pkey.
const isProtected = `(SELECT q.archive OR ` + RetainedSince + ` >= now() - q.dead_floor FROM {s}.queues q WHERE q.name = d.queue) IS TRUE`

// DependentsSQL defines dependents, which counts the blocked children of the parents of the rows in entries, by the keys that they
// depend on. It is one JSON object, because a join could become quadratic. It uses jobs_blocked, dead_jobs_tree and dismissed_jobs_tree.
const DependentsSQL = `dependents AS MATERIALIZED (SELECT jsonb_object_agg(key, n) AS counts FROM (
	SELECT p.parent || ' ' || k.key AS key, count(*) AS n
	FROM (SELECT DISTINCT root_id, parent_id FROM entries WHERE child_key IS NOT NULL) p(root, parent) CROSS JOIN LATERAL (
		SELECT meta FROM {s}.jobs WHERE ` + jobsql.BlockedBelow + `p.parent
		UNION ALL SELECT meta FROM {s}.dead_jobs WHERE root_id = p.root AND parent_id = p.parent AND ` + jobsql.Blocked + `
		UNION ALL SELECT meta FROM {s}.dismissed_jobs WHERE root_id = p.root AND parent_id = p.parent AND ` + jobsql.Blocked + ` OFFSET 0
	) c, unnest(` + jobsql.After + `) AS k(key) GROUP BY 1) g)`

// DependentsOfD looks up job d in dependents.
const DependentsOfD = `coalesce(((SELECT counts FROM dependents) ->> (d.parent_id || ' ' || d.child_key))::integer, 0)`

// NoteDismissalsSQL notes, for the records of periods, that the rows of entries enter or leave dismissed_jobs. A job that is no step
// stands for its whole run. It uses the primary keys, and locks only new rows.
const NoteDismissalsSQL = `noted AS (
		INSERT INTO {s}.period_changes (root_id, job_id, event)
		SELECT e.root_id, coalesce((SELECT job_id FROM {s}.period_steps WHERE root_id = e.root_id AND job_id = e.id), e.root_id), 'decided'
		FROM entries e WHERE ` + jobsql.MayHaveSchedule + ` AND (SELECT true FROM {s}.period_runs WHERE root_id = e.root_id) ON CONFLICT DO NOTHING
	)`

// StoreDismissedSQL copies the rows d of entries to dismissed_jobs, and saves the results of their children. entries has the columns of
// dead_jobs, and counted, which is true if the job's parent remains. A tolerated row is not counted as cancelled, so it cannot return
// while its step is live. It uses the primary keys; all jobs are locked.
func StoreDismissedSQL(actor, reason string) string {
	counting := func(table string) string {
		return `SELECT round, started_at FROM {s}.` + table + ` p WHERE id = d.parent_id AND NOT ` + jobsql.ToleratesDeadRows()
	}
	return DependentsSQL + `, ` + NoteDismissalsSQL + `, dismissed AS (
		INSERT INTO {s}.dismissed_jobs (` + jobsql.JobColumns + `, ` + DeadColumns + `,
			dismissed_by, dismissed_why, counted_in_round, parent_started_at, dependents)
		SELECT ` + jobsql.JobColumns + `, ` + DeadColumns + `, ` + actor + `, ` + reason + `, p.in_round, p.started, ` + DependentsOfD + `
		FROM entries d LEFT JOIN LATERAL (` + counting(liveTable) + `
			UNION ALL ` + counting(deadTable) + ` LIMIT 1) p(in_round, started) ON d.counted
	), saved_results AS (
		INSERT INTO {s}.dismissed_results (` + ResultColumns + `) SELECT r.* FROM entries g
		CROSS JOIN LATERAL (SELECT ` + ResultColumns + ` FROM {s}.results WHERE parent_id = g.id OFFSET 0) r WHERE g.round > 0
	)`
}
