package claim

import (
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Handover asks a settle to claim the next jobs of the groups whose jobs it ends (docs/internals/claim.md, Handovers).
type Handover struct {
	Queue         string   // of the ended jobs; only jobs of this queue are claimed
	WorkKinds     []string // as in [Request]
	FinalizeKinds []string
	Groups        []string // the worker has a free slot for each

	Jobs []Claim // the result: at most one job of each group
}

// handOverSQL claims the first job (jobs_group) of each of the groups $5 that this transaction has vacated. It writes an
// unpark request for the groups whose first job is missing, locked, limited or not for this worker to start.
//
// It needs no claim lock: until the commit, other claims see the ended job running, and admit none of its group. They may
// still be parking jobs behind that one, so the new job inherits its flag followed.
var handOverSQL = `WITH vacated AS MATERIALIZED (
	SELECT group_key FROM unnest(` + jobsql.VacatedGroups + `) AS group_key WHERE group_key = ANY ($5::text[])
), next AS MATERIALIZED (
	SELECT j.id, j.group_key
	FROM (SELECT f.id, j.group_key FROM vacated j CROSS JOIN LATERAL (SELECT f.id ` + jobsql.FromGroupHead + `) f) head
	CROSS JOIN LATERAL (
		SELECT j.id, j.group_key FROM {s}.jobs j
		WHERE j.id = ANY (ARRAY[head.id]) AND (j.state = 'ready' AND j.limit_key IS NULL AND ` + jobsql.Handled + `
			AND j.group_key = head.group_key) IS TRUE
		FOR UPDATE SKIP LOCKED) j
	WHERE EXISTS (SELECT FROM {s}.workers w WHERE w.id = $4::bigint AND w.expires_at > now())
		AND NOT EXISTS (SELECT FROM {s}.queues q WHERE q.name = $1::text AND (q.paused_at IS NOT NULL OR q.max_running IS NOT NULL))
), unpark_requests AS (
	INSERT INTO {s}.marks (queue, group_keys, limit_keys)
	SELECT $1::text, array_agg(group_key), '{}' FROM vacated WHERE group_key NOT IN (SELECT group_key FROM next) HAVING count(*) > 0
)
UPDATE {s}.jobs j
SET worker_id = $4::bigint, parked = false, followed = true, ` + claimAssignments("false") + `
FROM next
WHERE j.id = ANY (ARRAY[next.id])
RETURNING ` + claimedColumns + `, j.group_key, ''`

// HandOverStep returns the statement that fills in h.Jobs. It must follow all other writes of the settle, which may change
// the first job of a group. Locks: the jobs, SKIP LOCKED.
func HandOverStep(db *pgdb.DB, worker tree.WorkerID, h *Handover) pgdb.Step {
	return pgdb.Step{
		SQL: db.SQL(handOverSQL), Args: []any{h.Queue, h.WorkKinds, h.FinalizeKinds, int64(worker), h.Groups},
		Rows: func(rows pgx.Rows) error {
			h.Jobs = h.Jobs[:0]
			return scanClaims(rows, &Request{Queue: h.Queue}, true, &h.Jobs)
		},
	}
}
