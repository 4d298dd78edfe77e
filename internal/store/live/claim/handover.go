package claim

import (
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Handover asks a settle to pass the capacity of the jobs that it ends to the next jobs of their groups, limits, trees or queue
// (docs/internals/claim.md, Handovers).
type Handover struct {
	Queue         string   // of the ended jobs; only jobs of this queue are claimed
	WorkKinds     []string // as in [Request]
	FinalizeKinds []string
	KindsOf       tree.WorkerID
	Ended         []Ended // the worker has a slot for the successor of each

	Jobs []Claim // the result: at most one job for each that ended
}

// Ended is a job whose capacity is to be handed over.
type Ended struct {
	jobsql.Fence
	Keys jobsql.Keys
}

// VacatedSQL is a CTE for the statement that deletes jobs in a CTE named removed. It selects those with the ids $8 and the
// claim numbers $9 that held at most one kind of capacity, and records it for [HandOverSteps], which thus act only on jobs
// that ended under a valid fence. The statement must write no unpark requests for vacated.ids.
const VacatedSQL = `vacated AS MATERIALIZED (
	SELECT array_agg(id) AS ids, set_config('coppice.vacated', array_agg(quote_literal(queue) || CASE
		WHEN group_key IS NOT NULL THEN 'group ' || group_key WHEN limit_key IS NULL THEN 'queue '
		WHEN tree_limit IS NULL THEN 'limit ' || limit_key ELSE 'tree ' || root_id END)::text, true)
	FROM removed WHERE ((id, claim_seq) IN (SELECT unnest($8::bigint[]), unnest($9::bigint[]))) IS TRUE
		AND CASE WHEN group_key IS NOT NULL THEN followed AND limit_key IS NULL AND tree_limit IS NULL
			WHEN limit_key IS NULL THEN tree_limit IS NULL
			ELSE (limit_key = '` + jobsql.TreeOnlyKey + `') = (tree_limit IS NOT NULL) END
)`

// succession describes how one kind of capacity is handed over. In its SQL, v.key names the group, limit or tree.
type succession struct {
	kind    string // as VacatedSQL records it
	next    string // lists the ids of the jobs that may start, in order
	accept  string // is true if job j needs no other capacity
	request string // aggregates v into group_keys, limit_keys and tree_ids
}

// handOverGroupsSQL takes the first job of a group (jobs_group).
var handOverGroupsSQL = succession{
	kind:    "group",
	next:    `SELECT f.id FROM (SELECT v.key AS group_key) j CROSS JOIN LATERAL (SELECT f.id ` + jobsql.FromGroupHead + `) f`,
	accept:  `j.group_key = v.key AND j.limit_key IS NULL`,
	request: `array_agg(v.key), '{}', NULL`,
}.text()

// handOverLimitsSQL takes the first parked jobs of a limit (jobs_limit_parked). It leaves to claims a limit with a rate,
// one that another queue waits for, and one that several shares of a fair queue wait for. A job of a better priority that no claim has
// examined yet (jobs_keyed) may have the same limit, so none is overtaken.
var handOverLimitsSQL = succession{
	kind: "limit",
	next: `SELECT p.id FROM (
			SELECT ` + jobsql.LimitCapacity + ` AS capacity FROM {s}.limits l WHERE l.key = v.key AND NOT ` + needsSlot + ` OFFSET 0) l
		CROSS JOIN LATERAL (
			SELECT j.id, j.priority FROM {s}.jobs j WHERE j.limit_key = v.key AND j.queue = $1::text AND ` + jobsql.ParkedForLimit + `
			` + queueOrder + ` LIMIT least(l.capacity, 1000)) p
		WHERE NOT EXISTS (SELECT FROM {s}.jobs j WHERE ` + jobsql.EligibleKeyed + ` AND j.state = 'ready' AND j.priority < p.priority
			` + queueOrder + ` OFFSET 0)
			AND NOT EXISTS (
				SELECT FROM (SELECT v.key AS limit_key, q.name AS queue, p.priority FROM {s}.queues q WHERE q.name = $1::text AND q.fair OFFSET 0) w
				WHERE ` + severalSharesWait + `)`,
	accept:  `j.parked AND j.limit_key = v.key AND j.group_key IS NULL AND j.tree_limit IS NULL`,
	request: `'{}', array_agg(v.key), NULL`,
}.text()

// handOverTreesSQL takes those of a tree's next jobs that are parked.
var handOverTreesSQL = succession{
	kind:    "tree",
	next:    `SELECT n.id FROM (SELECT v.key::bigint AS root_id OFFSET 0) t CROSS JOIN LATERAL (` + nextOfTree + `) n`,
	accept:  `j.parked AND j.limit_key = '` + jobsql.TreeOnlyKey + `' AND j.group_key IS NULL`,
	request: `'{}', '{}', array_agg(v.key::bigint)`,
}.text()

// handOverQueueSQL takes the first jobs of a queue with max_running (jobs_ready), at most one for each job without keys that
// this transaction has ended. It overtakes none: it leaves the turn of a kind that the worker lacks to claims, and the whole
// queue if it is fair or a keyed job might start (jobs_keyed, marks_pkey, limits_retry).
var handOverQueueSQL = `WITH next AS MATERIALIZED (
	SELECT j.ctid AS place, ` + jobsql.Handled + ` AS handled FROM {s}.jobs j
	WHERE ` + readyInQueue + ` AND j.group_key IS NULL AND j.limit_key IS NULL` + queueOrder + `
	LIMIT greatest(0, (
		SELECT least(q.max_running - ` + runningInQueue + `,
			(SELECT count(*) FROM ` + vacatedEntries + ` WHERE entry = quote_literal($1::text) || 'queue '))
		FROM {s}.queues q WHERE q.name = $1::text AND q.max_running IS NOT NULL AND q.paused_at IS NULL AND NOT q.fair
			AND EXISTS (SELECT FROM {s}.workers w WHERE w.id = $4::bigint AND w.expires_at > now())
			AND NOT ` + jobsql.CapacityFreed + `
			AND NOT EXISTS (SELECT FROM {s}.jobs j WHERE ` + readyInQueue + ` AND NOT j.parked
				AND (j.group_key IS NOT NULL OR j.limit_key IS NOT NULL)` + queueOrder + ` OFFSET 0)))
	FOR UPDATE OF j SKIP LOCKED
)
UPDATE {s}.jobs j SET worker_id = $4::bigint, ` + claimAssignments("false") + `
WHERE j.ctid = ANY (ARRAY(SELECT place FROM next WHERE handled))
RETURNING ` + claimedColumns + `, '', ''`

const (
	readyInQueue = `j.queue = $1::text AND j.state = 'ready' AND NOT j.held`
	// vacatedEntries lists what VacatedSQL has recorded.
	vacatedEntries = `unnest(nullif(current_setting('coppice.vacated', true), '')::text[]) AS entry`
)

// text returns the statement that claims at most one job (jobs_pkey) for each that this transaction has ended, and writes an
// unpark request for the capacity that is left.
//
// It needs no claim lock: until the commit, claims see the ended jobs running, so none can use their capacity. They may
// still be parking jobs behind a group's ended job, so the new one inherits its flag followed. A limited job that is not
// parked is left alone, because a claim may have set other capacity aside for it, which no job would then use.
func (s succession) text() string {
	prefix := `quote_literal($1::text) || '` + s.kind + ` '`
	return `WITH vacated AS MATERIALIZED (
	SELECT substr(entry, length(` + prefix + `) + 1) AS key, count(*) AS ended
	FROM ` + vacatedEntries + `
	WHERE starts_with(entry, ` + prefix + `) GROUP BY entry
), next AS MATERIALIZED (
	SELECT v.*, ARRAY(
		SELECT j.id FROM (` + s.next + ` OFFSET 0) n
		CROSS JOIN LATERAL (
			SELECT j.id FROM {s}.jobs j WHERE j.id = ANY (ARRAY[n.id]) AND (j.state = 'ready' AND ` + jobsql.Handled + `
				AND ` + s.accept + `) IS TRUE
			FOR UPDATE SKIP LOCKED) j
		WHERE EXISTS (SELECT FROM {s}.workers w WHERE w.id = $4::bigint AND w.expires_at > now())
			AND NOT EXISTS (SELECT FROM {s}.queues q WHERE q.name = $1::text AND (q.paused_at IS NOT NULL OR q.max_running IS NOT NULL))
		LIMIT v.ended) AS ids
	FROM vacated v
), unpark_requests AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys, tree_ids)
	SELECT $1::text, ` + s.request + ` FROM next v WHERE cardinality(v.ids) < v.ended HAVING count(*) > 0
)
UPDATE {s}.jobs j
SET worker_id = $4::bigint, parked = false, followed = j.group_key IS NOT NULL, ` + claimAssignments("false") + `
WHERE j.id = ANY (ARRAY(SELECT unnest(ids) FROM next))
RETURNING ` + claimedColumns + `, coalesce(j.group_key, ''), coalesce(j.limit_key, '')`
}

// handOverSQL returns the statement for the capacity of a job with these keys.
func handOverSQL(keys jobsql.Keys) string {
	switch {
	case keys.Group != "":
		return handOverGroupsSQL
	case keys.Limit == "":
		return handOverQueueSQL
	case keys.Limit == jobsql.TreeOnlyKey:
		return handOverTreesSQL
	}
	return handOverLimitsSQL
}

// HandOverSteps returns the statements that fill in h.Jobs. They must follow all other writes of the settle, which may change
// which jobs are next. Locks: the jobs, SKIP LOCKED.
func HandOverSteps(db *pgdb.DB, worker tree.WorkerID, h *Handover) (steps []pgdb.Step) {
	var statements []string
	for _, job := range h.Ended {
		if text := handOverSQL(job.Keys); !slices.Contains(statements, text) {
			statements = append(statements, text)
		}
	}
	for i, statement := range statements {
		text, args := jobsql.BindHandled(statement, h.Queue, h.WorkKinds, h.FinalizeKinds, h.KindsOf)
		steps = append(steps, pgdb.Step{
			SQL:  db.SQL(text),
			Args: append(args, int64(worker)),
			Rows: func(rows pgx.Rows) error {
				if i == 0 {
					h.Jobs = h.Jobs[:0]
				}
				return scanClaims(rows, &Request{Queue: h.Queue}, true, &h.Jobs)
			},
		})
	}
	return steps
}
