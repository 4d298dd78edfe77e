package jobsql

import "github.com/coppicehq/coppice/internal/reserved"

// Triggers cancel a finalizer when a child that it requires is missing (docs/internals/settle.md, Missing children). The
// expressions here predict and check what they do.

// MissingChild returns why the job with this alias must not run, or NULL if it has all children that it requires.
func MissingChild(row string) string {
	return `CASE WHEN ` + row + `.cancelled + ` + row + `.removed > 0 THEN coalesce(nullif(` + metaValue(row+".meta", reserved.Missing) + `, ''),
		CASE WHEN ` + row + `.cancelled > 0 AND ` + RequiresChildren(row+".meta") + ` THEN 'a child that it requires was cancelled' END) END`
}

// LosesOrReturns is true of an audit row a that takes dead letters from a tree, or gives some back. The others are aggregates of such rows.
const (
	LosesOrReturns = `a.action IN ('delete', 'purge', 'import')`
	// LostJobs is true if no import has put some of them back in their places.
	LostJobs = `sum(CASE WHEN a.action = 'import' THEN -coalesce((a.detail ->> 'rejoined')::integer, 0) - coalesce((a.detail ->> 'orphans')::integer, 0)
		ELSE coalesce(json_array_length(a.detail -> 'jobs'), 1) END) > 0`
	// LacksJobs is also true if one is back as an orphan, and a parent below the root has not been reopened for it. It uses history_tree.
	LacksJobs = `(` + LostJobs + ` OR CASE WHEN bool_or(a.action = 'import' AND a.detail ->> 'orphans' IS NOT NULL) THEN (
		SELECT true FROM {s}.history h WHERE h.root_id = min(a.root_id) AND h.parent_id IS NOT NULL AND h.removed > 0 LIMIT 1) END)`
)

// LeavingColumns are what [FinalizersAbove] needs to know of a live or dead job that leaves its tree.
const LeavingColumns = `parent_id, kind, child_key, state, ` + IsProducer + ` AS producer, ` + IsOptional + ` AS optional`

// AffectedWithout is [FinalizersAbove] with the live descendants of the jobs that are cancelled, which are cancelled too. These may
// include the jobs that leave. It also uses jobs_tree.
func AffectedWithout(leaving string) string {
	return `WITH RECURSIVE losing AS MATERIALIZED (` + FinalizersAbove(leaving) + `), ` + EndingWith(`SELECT id FROM losing WHERE cancelled`) + `
	SELECT id, kind, bool_or(cancelled) AS cancelled, bool_or(blocked) AS blocked
	FROM (SELECT * FROM losing UNION ALL SELECT id, kind, true, true FROM ending) e GROUP BY id, kind`
}

// EndingWith defines the recursive query ending, with the columns id and kind: the jobs that a query lists and their descendants, as
// far as they are live and not yet terminating. It uses jobs_pkey and jobs_tree, and takes no locks.
func EndingWith(ids string) string {
	return `ending AS (
		SELECT j.* FROM (` + ids + `) AS u(id) CROSS JOIN LATERAL (
			SELECT id, root_id, kind, pending FROM {s}.jobs j WHERE j.id = u.id AND j.closing IS NULL OFFSET 0) j
		UNION
		SELECT c.* FROM ending e CROSS JOIN LATERAL (
			SELECT id, root_id, kind, pending FROM {s}.jobs c WHERE c.root_id = e.root_id AND c.parent_id = e.id AND c.closing IS NULL OFFSET 0) c
		WHERE e.pending > 0
	)`
}

// FinalizersAbove returns a query for the live finalizers that lose a child if some jobs leave: their parents and, where these are
// cancelled, the next ancestors. It also has the dependents that would be cancelled.
// leaving is a query with the [LeavingColumns]. The result has id, kind,
// cancelled, and blocked, which is false if the finalizer does not wait for these jobs. It uses jobs_pkey and takes no locks.
func FinalizersAbove(leaving string) string {
	columns := `p.id, p.parent_id, p.kind, p.child_key, m.step, (` + RequiresChildren("p.meta") + ` AND (m.live OR NOT ` + ToleratesDeadRows() + `))
		OR m.producer OR (m.step AND NOT ` + Tolerated + `) AS cancelled`
	return `WITH RECURSIVE above AS (
		SELECT f.* FROM (
			SELECT parent_id, bool_or(` + isSignalStep + `) AS step, bool_or(state <> 'dead') AS live, bool_or(producer) AS producer,
				count(*) FILTER (WHERE state <> 'dead' AND ` + isSignalStep + `) AS dead,
				array_agg(child_key) FILTER (WHERE child_key IS NOT NULL) AS keys, array_agg(kind) FILTER (WHERE child_key IS NOT NULL) AS kinds
			FROM (` + leaving + `) l WHERE NOT (optional AND state = 'dead') GROUP BY parent_id) m CROSS JOIN LATERAL (
			SELECT ` + columns + `, m.live OR p.state = 'waiting' AND p.stalled_at IS NOT NULL AS blocked
			FROM (SELECT * FROM {s}.jobs p WHERE p.id = m.parent_id OFFSET 0) p WHERE p.closing IS NULL
			UNION ALL ` + dependentsOf("m.parent_id", "m.keys", "m.kinds") + `) f
		UNION
		SELECT f.* FROM (SELECT * FROM above WHERE cancelled) a CROSS JOIN LATERAL (
			SELECT ` + columns + `, true FROM (SELECT * FROM {s}.jobs p WHERE p.id = a.parent_id OFFSET 0) p
			CROSS JOIN LATERAL (SELECT a.` + isSignalStep + ` OR a.step AND p.sealed AND ` + ChildCount + ` = 1 AS step, 1 AS dead,
				false AS producer, true AS live) m
			WHERE p.closing IS NULL
			UNION ALL ` + dependentsOf("a.parent_id", "ARRAY[a.child_key]", "ARRAY[a.kind]") + `) f
	) SELECT id, kind, bool_or(cancelled) AS cancelled, bool_or(blocked) AS blocked FROM above GROUP BY id, kind`
}

// dependentsOf returns the rows of [FinalizersAbove] for the blocked children of a parent that need the given siblings.
func dependentsOf(parent, keys, kinds string) string {
	return `SELECT job, ` + parent + `, job_kind, NULL, false, true, true
				FROM {s}.unmet_dependents({name}, ` + parent + `, ` + keys + `, ` + kinds + `, NULL)
				WHERE (` + keys + `)[1] IS NOT NULL
					AND (SELECT true FROM {s}.jobs WHERE ` + BlockedBelow + parent + ` LIMIT 1)`
}
