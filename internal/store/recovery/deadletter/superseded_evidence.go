package deadletter

import "github.com/coppicehq/coppice/internal/store/base/jobsql"

// A retry that skips superseded dead letters gives up their work for good. This file says which other jobs are evidence enough for
// that, and how old they are. The expressions take no locks.

// undone is true if an undo job has begun to reverse the work of a job that ended at the given time. Reruns that reuse results
// share their work. What has ended since a retry with AllowUndone stands again. It uses the primary keys, reruns_original and
// audit_tree, and looks nothing up while no tree has failed.
func undone(job, endedAt string) string {
	return `CASE WHEN (SELECT true FROM {s}.failures ORDER BY root_id DESC LIMIT 1) THEN EXISTS (
		SELECT FROM (SELECT ` + job + `.root_id UNION ALL SELECT o.root_id FROM {s}.reruns own CROSS JOIN LATERAL (
			SELECT root_id FROM {s}.reruns WHERE original_id = own.original_id AND work_id = own.work_id OFFSET 0) o
			WHERE own.root_id = ` + job + `.root_id) run
		CROSS JOIN LATERAL (SELECT * FROM {s}.failures WHERE root_id = run.root_id OFFSET 0) f
		WHERE f.undoes AND f.job_id IS NOT NULL AND (NOT f.retried OR ` + endedAt + ` < (SELECT max(at) FROM {s}.audit
			WHERE root_id = run.root_id AND CASE WHEN action = 'restore' THEN detail -> 'allow_undone' IS NOT NULL END))) ELSE false END`
}

// stands is true of a completed job in the history unless it was skipped, is a rerun's copy of another, or was undone.
func stands(job string) string {
	return `(` + job + `.skipped IS NOT TRUE AND (SELECT ` + jobsql.ReusedFrom + ` IS NULL FROM (SELECT ` + job + `.meta) j)
		AND NOT ` + undone(job, job+".finished_at") + `)`
}

// originalJoin adds the row original to job r. If its tree is a rerun or has one, that has the id and the time of insertion of the
// first of those trees. Otherwise both are NULL. A detached orphan counts for the tree that it has left.
//
// Reruns that were recorded without the time take it from the original or, once that has expired, from the stored job with the next id.
// It uses the primary keys, history_id and audit_tree, and looks nothing up while there are no reruns.
const originalJoin = `LEFT JOIN LATERAL (
	SELECT l.original_id AS id, coalesce(l.original_at, (SELECT created_at FROM (
		(SELECT id, created_at FROM {s}.jobs WHERE id >= l.original_id ORDER BY id LIMIT 1)
		UNION ALL (SELECT id, created_at FROM {s}.dead_jobs WHERE id >= l.original_id ORDER BY id LIMIT 1)
		UNION ALL (SELECT id, created_at FROM {s}.history WHERE id >= l.original_id ORDER BY id LIMIT 1)) n ORDER BY id LIMIT 1)) AS at
	FROM {s}.reruns l WHERE (SELECT true FROM {s}.reruns ORDER BY root_id DESC LIMIT 1) AND l.root_id = coalesce(
		CASE WHEN r.parent_id IS NULL THEN (SELECT (detail ->> 'from')::bigint FROM {s}.audit
			WHERE root_id = r.id AND CASE WHEN action = 'detach' THEN job_id = r.id END LIMIT 1) END, r.root_id) OFFSET 0) original ON true`

// hasRowNumber is true if the key of job r may be just its position among its siblings, as for the rows of a pipeline or an import.
// A number that exceeds the count of the siblings was chosen by the user. It uses the primary keys and history_id.
const hasRowNumber = `CASE WHEN r.child_key ~ '^(0|[1-9][0-9]{0,8})$' THEN (r.child_key::integer <= coalesce(
	(SELECT ` + jobsql.ChildCount + ` FROM {s}.jobs p WHERE id = r.parent_id),
	(SELECT ` + jobsql.ChildCount + ` FROM {s}.dead_jobs p WHERE id = r.parent_id),
	(SELECT ` + jobsql.ChildCount + ` FROM {s}.history p WHERE id = r.parent_id LIMIT 1))) IS NOT FALSE ELSE false END`
