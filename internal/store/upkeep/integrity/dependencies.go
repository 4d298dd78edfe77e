package integrity

import "github.com/coppicehq/coppice/internal/store/base/jobsql"

const (
	// liveBlocked lists the blocked jobs whose parent is not terminating, and whether that is blocked too.
	liveBlocked = `(SELECT c.*, p.blocked AS parent_blocked FROM (
			SELECT id, root_id, parent_id, ` + jobsql.After + ` AS keys, ` + jobsql.Watched + ` AS watched, ` + jobsql.AwaitsDecryption + ` AS encrypted
			FROM {s}.jobs WHERE ` + jobsql.AllBlocked + ` OFFSET 0) c
		CROSS JOIN LATERAL (SELECT ` + jobsql.Blocked + ` AS blocked FROM {s}.jobs WHERE id = c.parent_id AND closing IS NULL OFFSET 0) p)`

	// unfinishedSibling is true if the sibling of c with the key k.key is live or dead. It is a single EXISTS so that it can become
	// a hash join: with stale statistics, a lookup for each job may read all its siblings.
	unfinishedSibling = `EXISTS (` + selectUnfinished + `)`
	selectUnfinished  = `SELECT FROM (SELECT parent_id, child_key, meta FROM {s}.jobs UNION ALL SELECT parent_id, child_key, meta FROM {s}.dead_jobs) s
		WHERE s.child_key IS NOT NULL AND s.parent_id = c.parent_id AND s.child_key = k.key`

	// stuckDependentRule finds the blocked jobs that no trigger will look at again.
	stuckDependentRule = `SELECT id AS job, root_id AS root, 'it is blocked, and waits for no live or dead job' AS detail
		FROM ` + liveBlocked + ` c, LATERAL (SELECT watched AS key) k WHERE NOT parent_blocked AND NOT encrypted AND NOT ` + unfinishedSibling

	// earlyDependentRule finds the jobs that are unblocked although a dependency that is not optional is live or dead.
	earlyDependentRule = `SELECT id AS job, root_id AS root, format('it is not blocked, and its dependency %L has not ended', k.key) AS detail
		FROM (SELECT id, root_id, parent_id, ` + jobsql.After + ` AS keys FROM {s}.jobs
			WHERE ` + jobsql.HasInputs + ` AND NOT ` + jobsql.Blocked + ` OFFSET 0) c, unnest(c.keys) AS k(key)
		WHERE EXISTS (` + selectUnfinished + ` AND NOT ` + jobsql.IsOptional + `)`

	// cancelStuckSQL cancels the blocked jobs with a dependency that has left no trace, and unblockStuckSQL handles the others.
	cancelStuckSQL = `UPDATE {s}.jobs SET closing = 'cancelled', closing_why = 'one of its dependencies is gone' WHERE id IN (
		SELECT id FROM ` + liveBlocked + ` c, unnest(c.keys) AS k(key)
		WHERE NOT ` + unfinishedSibling + ` AND NOT EXISTS (` + jobsql.ResultByKey + `))`
	unblockStuckSQL = `SELECT {s}.unblock({name}, ARRAY[id], ARRAY[parent_id]) FROM {s}.jobs
		WHERE id = ANY (ARRAY(SELECT job FROM (` + stuckDependentRule + `) stuck))`
)
