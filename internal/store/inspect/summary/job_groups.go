package summary

import (
	"strings"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// The causes of a backlog.
const (
	causeLimit      = "limit"
	causeQueueLimit = "queue_limit"
	causeTreeLimit  = "tree_limit"
	causeGroup      = "group"
	causeCircuit    = "circuit"
	causeWorkers    = "workers"
)

// jobGroup is a row of jobGroupsSQL: jobs that wait alike.
type jobGroup struct {
	Queue, Kind, Limit string
	Obstacle           string // the type or cause that their rows show; "": they can be claimed
	Count
	Job, Tree tree.ID
	Wait      time.Duration // the longest
	Finalizes bool          // then Wait includes the wait for children

	Paused, Served, Handled bool
	QueueLimit              int
	LimitFull               bool
	Rate, Throughput        float64 // per second: the limit's, and the jobs that recently left the queue
}

const waitColumns = `id, root_id, queue, kind, coalesce(limit_key, '') AS key, round > 0 AS finalizes,
	CASE WHEN run_at > now() THEN greatest(created_at, age_from) ELSE greatest(run_at, created_at) END AS since,
	CASE WHEN held THEN '` + HeldJobs + `' WHEN ` + jobsql.AwaitsDecryption + ` THEN '` + EncryptedCondition + `'
		WHEN NOT sealed THEN '` + OpenJobs + `'
		WHEN state = 'scheduled' AND run_at > now() THEN '` + causeCircuit + `' WHEN NOT parked THEN ''
		WHEN tree_parked THEN '` + causeTreeLimit + `' WHEN followed OR limit_key IS NULL THEN '` + causeGroup + `'
		ELSE '` + causeLimit + `' END AS obstacle`

// firstSQL reads the first n entries of an index of jobs, and returns those that are wanted.
func firstSQL(index, wanted, n string) string {
	return `(SELECT *, false AS probed FROM (SELECT *, count(*) OVER () = ` + n + ` AS capped FROM (
		SELECT ` + waitColumns + `, ` + wanted + ` AS wanted FROM {s}.jobs WHERE ` + index + ` LIMIT ` + n + `) f) f WHERE wanted)`
}

// headsSQL is firstSQL for each of the first thousand values of an index's leading column, so that a long queue hides no
// other. They share twice the limit.
func headsSQL(column, where, order, wanted string) string {
	return `(WITH RECURSIVE found (value, n) AS (
		SELECT ''::text COLLATE "C", 0
		UNION ALL
		SELECT (SELECT ` + column + ` FROM {s}.jobs WHERE ` + where + ` AND ` + column + ` > f.value ORDER BY 1 LIMIT 1), n + 1
		FROM found f WHERE f.value IS NOT NULL AND n < 1000
	) SELECT j.* FROM (SELECT value, least($2::integer, 2 * $2::integer / count(*) OVER () + 1) AS cap FROM found WHERE value > '') v
	CROSS JOIN LATERAL ` + firstSQL(where+` AND `+column+` = v.value ORDER BY `+order, wanted, "v.cap") + ` j)`
}

const (
	claimOrder = `priority, run_at, id`
	// unindexed is true of the jobs that no index lists. They are looked for among the oldest and the newest.
	unindexed = `closing IS NULL AND CASE WHEN held THEN NOT ` + awaitsTurn + ` ELSE parked AND followed AND group_key IS NULL END`
	// awaitsTurn is true of a held job whose run has needs, and is held only until another run of its schedule ends, and of a finalizer that
	// is held until the last part of a retry. Those holds end without any operator, so they are no problem. It uses the primary keys.
	awaitsTurn = `(NOT hold_below AND ((SELECT (SELECT true FROM {s}.schedule_waits w WHERE w.schedule = r.schedule AND w.root_id = r.root_id)
		FROM {s}.period_runs r WHERE r.root_id = jobs.root_id AND r.has_needs) IS TRUE
		OR (SELECT true FROM {s}.bulk_holds h WHERE h.job_id = jobs.id LIMIT 1) IS TRUE))`
	// moreJobsSQL reports whether jobs_pkey has more than $1 entries.
	moreJobsSQL = `SELECT (SELECT id FROM {s}.jobs ORDER BY id OFFSET $1::integer LIMIT 1) IS NOT NULL`
)

// probesSQL looks beyond the fronts of the queues, if there are more jobs than the limit: at evenly spaced ids, at the newest jobs,
// and at those that the newest audit rows put on hold. It may repeat jobs, so it counts only for groups that nothing else found.
const probesSQL = `(SELECT j.*, true, true, true FROM (
		SELECT low + (high - low) * n / greatest($2::integer / 10, 1) FROM generate_series(1, $2::integer / 10) n, (
			SELECT (SELECT id FROM {s}.jobs ORDER BY id LIMIT 1) AS low, (SELECT id FROM {s}.jobs ORDER BY id DESC LIMIT 1) AS high) r
		UNION (SELECT id FROM {s}.jobs ORDER BY id DESC LIMIT $2::integer / 10)
		UNION SELECT coalesce(job_id, root_id) FROM (SELECT * FROM {s}.audit ORDER BY id DESC LIMIT $2::integer) a WHERE action = 'hold'
	) p (id) CROSS JOIN LATERAL (
		SELECT ` + waitColumns + ` FROM {s}.jobs WHERE id = p.id AND closing IS NULL
			AND CASE WHEN held THEN NOT ` + awaitsTurn + ` ELSE state = 'ready' AND NOT parked END OFFSET 0) j
	WHERE (SELECT id FROM {s}.jobs ORDER BY id OFFSET $2::integer LIMIT 1) IS NOT NULL)`

// jobGroupsSQL reads the first entries of jobs_ready, jobs_keyed, jobs_scheduled, jobs_limit_parked, jobs_group_parked and
// jobs_unsealed, and both ends of jobs_pkey. Each group probes queues_pkey, limits_pkey, jobs_limit_running and jobs_pkey. It
// scans workers, and the last minutes of queue_stats_pkey.
var jobGroupsSQL = sync.OnceValue(func() string {
	return `WITH waiting AS MATERIALIZED (
	SELECT queue, kind, key, obstacle, finalizes, coalesce(nullif(count(*) FILTER (WHERE NOT probed), 0), count(*)) AS n,
		coalesce(bool_or(capped) FILTER (WHERE NOT probed), true) AS capped, min(id) AS job, min(since) AS since
	FROM (` + strings.Join([]string{
		headsSQL("queue", `state = 'ready' AND NOT held AND group_key IS NULL AND limit_key IS NULL`, claimOrder, "true"),
		headsSQL("queue", `state = 'ready' AND NOT held AND NOT parked AND (group_key IS NOT NULL OR limit_key IS NOT NULL)`, claimOrder, "true"),
		headsSQL("queue", `state = 'scheduled' AND NOT held`, "run_at, id", "run_at <= now() OR circuit IS NOT NULL"),
		headsSQL("limit_key", `limit_key IS NOT NULL AND parked AND NOT held AND NOT followed`, "queue, "+claimOrder, "group_key IS NULL"),
		firstSQL(`group_key IS NOT NULL AND parked ORDER BY group_key, id DESC`, "NOT held", "$2::integer"),
		firstSQL(jobsql.Open+` `+jobsql.BySealDeadline, `NOT held AND kind <> '`+tree.SignalKind+`'`, "$2::integer"),
		firstSQL(jobsql.AwaitsDecryption+` AND NOT `+jobsql.EvaluatedSoon+` ORDER BY seal_by`, "NOT held", "$2::integer"),
		firstSQL(`true ORDER BY id`, unindexed, "$2::integer"),
		firstSQL(`id >= (SELECT id FROM {s}.jobs ORDER BY id OFFSET $2::integer LIMIT 1) ORDER BY id DESC`, unindexed, "$2::integer"),
		probesSQL,
	}, "\n\tUNION ALL ") + `) j WHERE ` + inQueues + ` GROUP BY queue, kind, key, obstacle, finalizes
), live AS MATERIALIZED (
	SELECT min(id) AS id, queues, kinds, finalizes FROM {s}.workers WHERE expires_at > now() AND NOT stopping GROUP BY 2, 3, 4
), throughput AS MATERIALIZED (
	SELECT jsonb_object_agg(queue, rate) AS rates FROM (
		SELECT queue, sum(completed + dead) / greatest(extract(epoch FROM now() - min(starts_at)), 60) AS rate FROM {s}.queue_stats
		WHERE minutes = 1 AND starts_at > now() - interval '15 minutes' AND completed + dead + ready > 0 GROUP BY queue) r
)
SELECT g.queue, g.kind, g.key, g.obstacle, g.n, g.capped, g.job, (SELECT root_id FROM {s}.jobs WHERE id = g.job),
	` + pgdb.NanosBetween("g.since", "now()") + `, g.finalizes,
	q.paused_at IS NOT NULL, EXISTS (SELECT FROM live w WHERE g.queue = ANY (w.queues)),
	EXISTS (SELECT FROM live w, (SELECT g.kind, g.finalizes) d WHERE g.queue = ANY (w.queues) AND ` + jobsql.HasHandler + `),
	coalesce(q.max_running, 0), coalesce(l.is_full, false), coalesce(l.rate, 0),
	coalesce((SELECT (rates ->> g.queue)::float8 FROM throughput), 0)
FROM waiting g
LEFT JOIN LATERAL (SELECT * FROM {s}.queues WHERE name = g.queue OFFSET 0) q ON true
LEFT JOIN LATERAL (
	SELECT l.rate, l.rate > 0 AND ` + jobsql.BucketTokens + ` < 1
		OR l.max_running <= (SELECT count(*) FROM {s}.jobs r WHERE r.limit_key = l.key AND r.state = 'running') AS is_full
	FROM {s}.limits l WHERE l.key = g.key OFFSET 0) l ON true`
})
