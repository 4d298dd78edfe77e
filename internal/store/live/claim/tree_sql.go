package claim

import "github.com/coppicehq/coppice/internal/store/base/jobsql"

// These subqueries choose among the jobs of limited tree t.root_id (docs/internals/claim.md, Limited trees). They use
// jobs_tree_limit, scan workers, and take no locks.
const (
	// contender is true if job j waits for nothing but its tree, as far as claims know.
	contender = `j.tree_limit IS NOT NULL AND j.state = 'ready' AND NOT j.held AND (NOT j.parked OR j.tree_parked)`
	// treeOrder is the order in which a tree's jobs start.
	treeOrder = ` ORDER BY j.priority, j.tree_level DESC, j.id`
	// maxNextOfTree bounds the jobs that nextOfTree lists.
	maxNextOfTree = `1000`

	// treeQueues lists the queues of the tree's contenders, skipping from queue to queue.
	treeQueues = `WITH RECURSIVE queues AS (
			(SELECT j.queue FROM {s}.jobs j WHERE j.root_id = t.root_id AND ` + contender + ` ORDER BY j.queue LIMIT 1)
			UNION ALL
			SELECT (SELECT j.queue FROM {s}.jobs j WHERE j.root_id = t.root_id AND ` + contender + ` AND j.queue > q.queue
				ORDER BY j.queue LIMIT 1)
			FROM queues q WHERE q.queue IS NOT NULL
		) SELECT queue FROM queues WHERE queue IS NOT NULL`

	workersOfQueue = `SELECT FROM {s}.workers w WHERE w.expires_at > now() AND NOT w.stopping AND q.queue = ANY (w.queues)`
	// served is true if queue q.queue has a worker and is not paused.
	served = `EXISTS (` + workersOfQueue + ` OFFSET 0)
			AND NOT EXISTS (SELECT FROM {s}.queues p WHERE p.name = q.queue AND p.paused_at IS NOT NULL OFFSET 0)`
	// hasHandler is true if a worker of queue q.queue can run job j.
	hasHandler = `EXISTS (` + workersOfQueue + `
				AND (j.kind = ANY (CASE WHEN j.round = 0 THEN w.kinds ELSE w.finalizes END) OR j.` + jobsql.IsGroup + `) OFFSET 0)`

	// nextOfTree lists the jobs that may use the tree's free capacity: its first contenders that a worker could claim.
	nextOfTree = `SELECT j.id, j.parked FROM (
		SELECT greatest(0, least(` + jobsql.TreeLimit + ` - ` + jobsql.RunningInTree + `, ` + maxNextOfTree + `)) AS capacity OFFSET 0) c
	CROSS JOIN LATERAL (
		SELECT j.id, j.parked FROM (SELECT q.queue FROM (` + treeQueues + `) q WHERE ` + served + ` OFFSET 0) q
		CROSS JOIN LATERAL (
			SELECT j.id, j.parked, j.priority, j.tree_level FROM {s}.jobs j
			WHERE j.root_id = t.root_id AND j.queue = q.queue AND ` + contender + ` AND ` + hasHandler + treeOrder + ` LIMIT c.capacity) j
		` + treeOrder + ` LIMIT c.capacity) j`

	// toUnparkOfTree lists the parked jobs of nextOfTree. It adds the first job of each queue if no worker could claim it, so
	// that a claim notices the tree as soon as one can.
	toUnparkOfTree = `SELECT n.id FROM (` + nextOfTree + `) n WHERE n.parked
	UNION ALL
	SELECT j.id FROM (` + treeQueues + `) q CROSS JOIN LATERAL (
		SELECT j.id, j.parked, j.kind, j.round FROM {s}.jobs j
		WHERE j.root_id = t.root_id AND j.queue = q.queue AND ` + contender + treeOrder + ` LIMIT 1) j
	WHERE j.parked AND NOT (` + served + ` AND ` + hasHandler + `)`

	// strandedInTree is true if job j is parked for its tree, which has no unpark request, and no job that will cause one.
	strandedInTree = `j.parked AND j.tree_parked IS TRUE AND NOT j.held
		AND NOT EXISTS (SELECT FROM {s}.marks m WHERE j.root_id = ANY (m.tree_ids))
		AND NOT EXISTS (SELECT FROM {s}.jobs r WHERE r.root_id = j.root_id AND r.tree_limit IS NOT NULL
			AND (r.state = 'running' OR r.state = 'ready' AND NOT r.held AND NOT r.parked))`
)

// unparkTreesSQL unparks the next jobs of the trees $1.
const unparkTreesSQL = `WITH next AS MATERIALIZED (
	SELECT n.id FROM unnest($1::bigint[]) AS t(root_id) CROSS JOIN LATERAL (` + toUnparkOfTree + `) n
), ` + unparkNext

// contendedTreesSQL lists the trees that have contenders, skipping from tree to tree.
const contendedTreesSQL = `WITH RECURSIVE trees AS (
	(SELECT j.root_id FROM {s}.jobs j WHERE ` + contender + ` ORDER BY j.root_id LIMIT 1)
	UNION ALL
	SELECT (SELECT j.root_id FROM {s}.jobs j WHERE ` + contender + ` AND j.root_id > t.root_id ORDER BY j.root_id LIMIT 1)
	FROM trees t WHERE t.root_id IS NOT NULL
) SELECT root_id FROM trees WHERE root_id IS NOT NULL`
