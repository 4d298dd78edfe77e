package claim

import "github.com/coppicehq/coppice/internal/store/base/jobsql"

// fromParkedShares selects the jobs j of a row w: those of its queue and priority that wait for its limit. The last condition is that of
// jobs_limit_shares. It is always true, and keeps other statements from using that index.
const fromParkedShares = `FROM {s}.jobs j WHERE j.limit_key = w.limit_key AND j.queue = w.queue AND j.priority = w.priority
			AND ` + jobsql.ParkedForLimit + ` AND ` + jobsql.Share + ` IS NOT NULL`

const firstParkedShare = `(SELECT ` + jobsql.Share + ` ` + fromParkedShares + ` ORDER BY 1 LIMIT 1)`

// severalSharesWait is true if the jobs of a row w belong to more than one share.
const severalSharesWait = `(` + firstParkedShare + ` <> (SELECT ` + jobsql.Share + ` ` + fromParkedShares + ` ORDER BY 1 DESC LIMIT 1))`

// turnsOfShares is a CTE that deals out w.jobs turns among the waiting shares of each fair queue in the CTE waiting. It goes round in the
// order of their numbers, beginning after the share that had the last turn (docs/internals/fair.md, Under a limit).
const turnsOfShares = `turns AS MATERIALIZED (
	SELECT w.limit_key, w.queue, w.priority, w.has_capacity, t.share, t.jobs, t.last = w.jobs AS is_last
	FROM (SELECT w.*, (SELECT j.priority FROM {s}.jobs j WHERE j.limit_key = w.limit_key AND j.queue = w.queue AND ` + jobsql.ParkedForLimit + `
			ORDER BY j.priority LIMIT 1) AS priority
		FROM waiting w WHERE (SELECT q.fair FROM {s}.queues q WHERE q.name = w.queue) OFFSET 0) w
	CROSS JOIN LATERAL (
		WITH RECURSIVE dealt AS (
			SELECT 0 AS turn, w.last_share AS share
			UNION ALL
			SELECT d.turn + 1, coalesce(
				(SELECT ` + jobsql.Share + ` ` + fromParkedShares + ` AND ` + jobsql.Share + ` > d.share ORDER BY 1 LIMIT 1), ` + firstParkedShare + `)
			FROM dealt d WHERE d.turn < w.jobs
		) SELECT share, count(*) AS jobs, max(turn) AS last FROM dealt WHERE turn > 0 GROUP BY share) t
)`

// jobsInTurn selects the first jobs of the shares that have a turn for the limit and the queue of a row l. The ordered range rules out
// jobs_limit_parked, in which it would pass the jobs of other shares.
const jobsInTurn = `SELECT j.* FROM turns w CROSS JOIN LATERAL (
			SELECT j.id, j.priority, j.run_at ` + fromParkedShares + ` AND ` + jobsql.Share + ` BETWEEN w.share AND w.share
				AND ` + jobsql.IsGroupHead + `
			ORDER BY ` + jobsql.Share + `, j.run_at, j.id LIMIT w.jobs) j
		WHERE w.limit_key = l.limit_key AND w.queue = l.queue`
