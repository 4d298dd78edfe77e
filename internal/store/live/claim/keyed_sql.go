package claim

import "github.com/coppicehq/coppice/internal/store/base/jobsql"

// Both forms of keyed claim have a CTE, examined, that pairs each job j with the first job in its group.
const (
	joinFirst = `LEFT JOIN LATERAL (SELECT f.id, f.state = 'running' AS running, f.followed,
		f.parked AND f.tree_parked IS NULL AND (f.limit_key IS NULL OR f.followed) AS parked_for_group ` + jobsql.FromGroupHead + `) f ON true`
	// flagWaiters sets followed ("has waiters") on the running jobs that block an examined job, skipping locked rows.
	flagWaiters = `flagged AS (
	UPDATE {s}.jobs j SET followed = true
	FROM (SELECT DISTINCT first FROM examined WHERE running AND NOT followed) r
	CROSS JOIN LATERAL (SELECT l.id FROM {s}.jobs l WHERE l.id = r.first FOR UPDATE SKIP LOCKED) l
	WHERE j.id = ANY (ARRAY[l.id])
	RETURNING j.id
)`
	// requestParkedHeads writes an unpark request for the groups whose first job is parked. Beside a step that waits for its
	// dependencies, a job can become first although no other has left.
	requestParkedHeads = `parked_heads AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys)
	SELECT $1::text, array_agg(DISTINCT j.group_key), '{}' FROM examined j
	WHERE CASE WHEN j.parked_for_group THEN (SELECT true ` + jobsql.FromBlockedInGroup + ` LIMIT 1) END HAVING count(*) > 0
)`
)

const (
	// mayClaimUnlimited is true if worker $4 has a lease, and queue $1 is neither paused nor limited.
	mayClaimUnlimited = `EXISTS (SELECT FROM {s}.workers w WHERE w.id = $4::bigint AND w.expires_at > now())
		AND NOT EXISTS (SELECT FROM {s}.queues q WHERE q.name = $1::text AND (q.paused_at IS NOT NULL OR q.max_running IS NOT NULL))`
	// queueWorkers counts the live workers of queue $1, and is at least 1.
	queueWorkers = `(SELECT greatest(count(*), 1) FROM {s}.workers w WHERE w.expires_at > now() AND NOT w.stopping AND $1::text = ANY (w.queues))`
	// runningInQueue counts the running jobs of queue $1, per worker (jobs_running).
	runningInQueue = `(
		SELECT coalesce(sum((SELECT count(*) FROM {s}.jobs r WHERE r.state = 'running' AND r.worker_id = w.id AND r.queue = $1::text)), 0)
		FROM {s}.workers w)::bigint`
	// limitedPrefetch is the last position in a claim that a job with a limit may have. Such a job holds capacity while it waits
	// for a slot, so the claim takes only one worker's part of the jobs beyond its free slots.
	limitedPrefetch = `SELECT $7::bigint + (count(*) + (SELECT count(*) FROM plain) - $7::bigint)
		/ ` + queueWorkers + ` FROM admitted WHERE admit`
	// needsSlot is true if no job of limit l may be prefetched or handed over in queue $1: a rate limits when jobs start, and
	// the capacity may be due to the jobs that are parked in another queue (jobs_limit_parked), or that this claim has unparked there.
	needsSlot = `(l.rate IS NOT NULL
		OR l.key IN (SELECT unnest(nullif(current_setting('coppice.offered', true), '')::text[]))
		OR EXISTS (SELECT FROM {s}.jobs j WHERE j.limit_key = l.key AND j.queue < $1::text AND ` + jobsql.ParkedForLimit + ` OFFSET 0)
		OR EXISTS (SELECT FROM {s}.jobs j WHERE j.limit_key = l.key AND j.queue > $1::text AND ` + jobsql.ParkedForLimit + ` OFFSET 0))`
)

// admitSQL claims plain jobs (jobs_ready) and keyed jobs (jobs_keyed) in queue order, skipping locked rows. A job with
// a group is admitted if it is first in the group (jobs_group), and a job with a limit if its key has capacity. Other
// keyed jobs are parked, unless they are blocked by a running job that could not be flagged as having waiters, since
// its settle may be in progress. For the queue's max_running, running jobs are counted per worker (jobs_running).
//
// Each started job consumes a rate token. If a job is parked for lack of one, the limit's row records when the next is
// due. If a group keeps a job from using its limit's capacity, an unpark request offers it to the limit's other jobs.
//
// A job of a limited tree must also be among the next of its tree (nextOfTree). If it is not, it is parked for its tree, or
// for its own limit if this claim uses that up. A request for the tree is written if one of its next jobs is left parked, or
// if it may have capacity for more than were listed. If the worker has just begun to stop or has dropped a kind, a tree may have
// neither next jobs nor running ones. Its jobs are then not parked, because nothing would request to unpark them.
//
// $5 is the number of jobs wanted and $7 the number of free slots. Jobs that need a slot, and all jobs in a limited queue,
// must be among the first $7.
//
// CTEs are matched by hashed IN or through a jsonb object, because a join would be a nested loop.
func admitSQL(ranges int) string {
	plain := search{limit: `coalesce((SELECT greatest(capacity, 0) FROM capacity), 0)`, lock: true}
	keyed := search{
		keyed: true, columns: `, j.group_key, j.limit_key, j.root_id, j.tree_limit`,
		limit: `coalesce((SELECT CASE WHEN capacity > 0 THEN $6::integer END FROM capacity), 0)`, lock: true,
	}
	return `WITH capacity AS MATERIALIZED (
	SELECT CASE WHEN q.max_running IS NULL THEN $5::bigint ELSE least($5::bigint, $7::bigint, q.max_running - ` + runningInQueue + `) END AS capacity
	FROM (SELECT 1) one LEFT JOIN {s}.queues q ON q.name = $1::text
	WHERE q.paused_at IS NULL AND EXISTS (SELECT FROM {s}.workers w WHERE w.id = $4::bigint AND w.expires_at > now())
), plain AS MATERIALIZED (
	` + plain.text(ranges) + `
), keyed AS MATERIALIZED (
	` + keyed.text(ranges) + `
), tree_next AS MATERIALIZED (
	SELECT t.root_id, n.id, n.parked
	FROM (SELECT DISTINCT root_id FROM keyed WHERE tree_limit IS NOT NULL) t CROSS JOIN LATERAL (` + nextOfTree + `) n
), examined AS MATERIALIZED (
	SELECT j.*, f.id AS first, f.running, f.followed, f.parked_for_group, f.id IS NULL OR f.id = j.id AS is_head,
		(f.id IS NULL OR f.id = j.id) AND (j.tree_limit IS NULL OR j.id IN (SELECT id FROM tree_next)) AS is_first
	FROM keyed j
	` + joinFirst + `
), ` + flagWaiters + `, ` + requestParkedHeads + `, limited AS MATERIALIZED (
	SELECT l.key, l.rate, $8::boolean AND ` + needsSlot + ` AS needs_slot, ` + jobsql.LimitCapacity + ` AS capacity
	FROM (SELECT DISTINCT limit_key FROM keyed WHERE limit_key IS NOT NULL) k
	CROSS JOIN LATERAL (SELECT * FROM {s}.limits l WHERE l.key = k.limit_key OFFSET 0) l
), ranked AS (
	SELECT t.*, count(*) FILTER (WHERE t.is_first)
			OVER (PARTITION BY t.limit_key ORDER BY t.priority, t.run_at, t.id ROWS UNBOUNDED PRECEDING) AS n,
		count(*) FILTER (WHERE t.is_first) OVER (PARTITION BY t.limit_key) AS asking,
		((SELECT jsonb_object_agg(key, capacity) FROM limited) -> t.limit_key)::bigint AS capacity,
		(t.limit_key IN (SELECT key FROM limited WHERE needs_slot)) IS TRUE AS needs_slot,
		(t.group_key IN (SELECT group_key FROM examined WHERE NOT is_head)) IS TRUE AS has_waiters
	FROM examined t
), admitted AS MATERIALIZED (
	SELECT r.*, r.is_first AND coalesce(r.n <= r.capacity, true) AS admit,
		r.is_first OR r.is_head AND coalesce(r.capacity <= r.asking, false) AS for_limit
	FROM ranked r
), picked AS MATERIALIZED (
	SELECT place, id, group_key, has_waiters FROM (
		SELECT place, id, group_key, limit_key, needs_slot, has_waiters, row_number() OVER (ORDER BY priority, run_at, id) AS n FROM (
			SELECT place, id, priority, run_at, NULL AS group_key, NULL AS limit_key, false AS needs_slot, false AS has_waiters FROM plain
			UNION ALL SELECT place, id, priority, run_at, group_key, limit_key, needs_slot, has_waiters FROM admitted WHERE admit) AS both_kinds
	) AS merged WHERE limit_key IS NULL OR n <= $7::bigint OR NOT needs_slot AND n <= (` + limitedPrefetch + `)
	ORDER BY n LIMIT coalesce((SELECT greatest(capacity, 0) FROM capacity), 0)
), unserved_trees AS (
	SELECT root_id FROM (SELECT root_id FROM keyed WHERE tree_limit IS NOT NULL EXCEPT SELECT root_id FROM tree_next) t
	WHERE ` + jobsql.RunningInTree + ` = 0
), parked AS (
	UPDATE {s}.jobs j SET parked = true, followed = NOT a.for_limit, tree_parked = nullif(a.is_head AND NOT a.for_limit, false)
	FROM admitted a
	WHERE j.ctid = a.place AND NOT a.admit AND (a.tree_limit IS NULL OR a.root_id NOT IN (TABLE unserved_trees))
		AND (a.is_head OR NOT a.running OR a.followed OR a.first IN (SELECT id FROM flagged))
	RETURNING a.id, a.for_limit, a.limit_key
), spent AS (
	UPDATE {s}.limits l SET tokens = ` + jobsql.BucketTokens + ` - k.started, refilled_at = clock_timestamp(),
		retry_at = CASE WHEN ` + needsNoToken + ` THEN l.retry_at
			ELSE clock_timestamp() + greatest(0, 1 - (` + jobsql.BucketTokens + ` - k.started)) / l.rate * interval '1 second' END,
		retry_queue = CASE WHEN ` + needsNoToken + ` THEN l.retry_queue ELSE $1::text END
	FROM (
		SELECT a.limit_key, count(*) FILTER (WHERE a.id IN (SELECT id FROM picked)) AS started,
			count(*) FILTER (WHERE a.for_limit AND NOT a.admit)
			+ (SELECT count(*) FROM (SELECT FROM {s}.jobs j WHERE j.limit_key = a.limit_key
				AND ` + jobsql.ParkedForLimit + ` LIMIT 1) one) AS waiting
		FROM admitted a WHERE (a.limit_key IN (SELECT key FROM limited WHERE rate IS NOT NULL)) IS TRUE GROUP BY a.limit_key
	) k
	WHERE l.key = ANY (ARRAY[k.limit_key]) AND l.rate IS NOT NULL
), offered AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys)
	SELECT $1::text, '{}', array_agg(DISTINCT p.limit_key) FROM parked p
	WHERE p.limit_key <> '` + jobsql.TreeOnlyKey + `' AND NOT p.for_limit HAVING count(*) > 0
), offered_in_trees AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys, tree_ids)
	SELECT $1::text, '{}', '{}', array_agg(root_id) FROM (
		SELECT root_id FROM tree_next GROUP BY root_id
		HAVING bool_or(parked OR id IN (SELECT id FROM parked)) OR count(*) = ` + maxNextOfTree + ` AND bool_or(id IN (SELECT id FROM picked))
	) t HAVING count(*) > 0
)
UPDATE {s}.jobs j
SET worker_id = $4::bigint,
	followed = picked.has_waiters OR EXISTS (SELECT FROM {s}.jobs b WHERE b.group_key = picked.group_key AND b.parked),
	` + claimAssignments("$8") + `
FROM picked
WHERE j.ctid = picked.place
RETURNING ` + claimedColumns + `, coalesce(j.group_key, ''), coalesce(j.limit_key, '')`
}

// saturatedSQL is a simpler admitSQL for a saturated queue, which recently had only jobs with groups, and more of them than
// were requested: there are no limits to rank and no plain jobs to merge. If it sees any other job it claims
// nothing, to preserve the queue's order, and admitSQL runs next. $5 is the number of jobs wanted.
func saturatedSQL(ranges int) string {
	keyed := search{
		keyed: true, columns: `, j.group_key, j.limit_key`, limit: `$5::bigint`, lock: true,
		when: mayClaimUnlimited + `
		AND NOT ` + search{}.exists(ranges),
	}
	return `WITH examined AS MATERIALIZED (
	SELECT j.*, f.id AS first, f.running, f.followed, f.parked_for_group
	FROM (` + keyed.text(ranges) + `) j ` + joinFirst + `
), ` + flagWaiters + `, ` + requestParkedHeads + `, parked AS (
	UPDATE {s}.jobs j SET parked = true
	FROM examined
	WHERE j.ctid = examined.place AND examined.limit_key IS NULL AND examined.first <> examined.id
		AND (NOT examined.running OR examined.followed OR examined.first IN (SELECT id FROM flagged))
)
UPDATE {s}.jobs j
SET worker_id = $4::bigint,
	followed = j.id IN (SELECT first FROM examined WHERE first <> id)
		OR EXISTS (SELECT FROM {s}.jobs b WHERE b.group_key = j.group_key AND b.parked),
	` + claimAssignments("$6") + `
WHERE j.ctid = ANY (ARRAY(SELECT place FROM examined WHERE first = id))
	AND NOT EXISTS (SELECT FROM examined WHERE limit_key IS NOT NULL)
RETURNING ` + claimedColumns + `, j.group_key, ''`
}

// leftSQL returns the time until the next rate token for a parked job of the queue (limits_retry), the first keyed job
// left to examine (jobs_keyed) and whether it has a limit, whether there are unpark requests (marks_pkey), whether
// the queue is limited (queues_pkey), whether that job needs a free slot (limits_pkey), whether the queue has no other worker,
// whether it may have any job left (jobs_ready), and whether the first keyed job has no group and no limited tree.
func leftSQL(ranges int) string {
	first := search{keyed: true, columns: limitColumns, limit: `1`}
	hasPlain := `true`
	if ranges == 0 {
		hasPlain = search{}.exists(0)
	}
	return `
SELECT coalesce((SELECT ceil(extract(epoch FROM l.retry_at - clock_timestamp()) * 1000)::bigint
	FROM {s}.limits l WHERE l.retry_queue = $1::text AND l.retry_at IS NOT NULL ORDER BY l.retry_at LIMIT 1), -1),
	coalesce(f.priority, 0::smallint), coalesce(f.run_at, now()), coalesce(f.id, 0), f.limit_key IS NOT NULL,
	EXISTS (SELECT FROM {s}.marks m WHERE m.queue = $1::text),
	q.limited, EXISTS (SELECT FROM {s}.limits l WHERE l.key = f.limit_key AND ` + needsSlot + ` OFFSET 0),
	` + queueWorkers + ` = 1,
	q.limited OR f.id IS NOT NULL OR ` + hasPlain + `, f.only_limit IS TRUE
FROM (SELECT EXISTS (SELECT FROM {s}.queues q WHERE q.name = $1::text AND q.max_running IS NOT NULL) AS limited OFFSET 0) q
LEFT JOIN LATERAL (` + first.text(ranges) + `) f ON true`
}

// unblockedSQL returns the first keyed job left to examine that no other transaction blocks, and whether it has a limit.
// A job is blocked if it is locked, or if its group's running job is locked and not flagged as having waiters. It tries
// at most $4 jobs. The search itself takes no locks, since with ranges it would take them on all of these.
func unblockedSQL(ranges int) string {
	keyed := search{keyed: true, columns: `, j.group_key, j.limit_key`, limit: `$4::integer`}
	unlocked := func(id string) string {
		return `EXISTS (SELECT FROM {s}.jobs l WHERE l.id = ANY (ARRAY[` + id + `]) FOR UPDATE SKIP LOCKED)`
	}
	return `SELECT j.priority, j.run_at, j.id, j.limit_key IS NOT NULL FROM (` + keyed.text(ranges) + `) j
` + joinFirst + `
WHERE CASE WHEN f.running IS NOT TRUE OR f.followed OR ` + unlocked("f.id") + ` THEN ` + unlocked("j.id") + ` END
LIMIT 1`
}

// needsNoToken is true if no job of limit l waits for a token after admission k. It counts the tokens at the statement's start, since
// one that has arrived since then may have been too late for a job that is now parked.
const needsNoToken = `k.waiting = 0
			OR least(l.burst, l.tokens + l.rate * greatest(0, extract(epoch FROM statement_timestamp() - l.refilled_at))) - k.started >= 1`
