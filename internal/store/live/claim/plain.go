package claim

import (
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// plainSQL picks jobs in jobs_ready order and locks only those it claims. SKIP LOCKED never waits, so lock order does
// not matter. Jobs of kinds that this worker cannot handle are left for other workers.
//
// It updates by ctid. A job modified between the snapshot and the lock has a new ctid and is skipped; any change to a
// ready job wakes its queue. An array of ctids takes one scan, whereas a join would restart the scan for each row.
func plainSQL(ranges int) string {
	return `
WITH picked AS MATERIALIZED (
	` + search{when: mayClaim, limit: `$4::integer`, lock: true, unranked: true}.text(ranges) + `
)
UPDATE {s}.jobs j
SET worker_id = $5::bigint, ` + claimAssignments("$6") + `
WHERE j.ctid = ANY (ARRAY(SELECT place FROM picked))
RETURNING ` + claimedColumns
}

// mayClaim checks, once per statement, that queue $1 is not paused (queues_pkey) and needs no keyed claim, and that
// worker $5 has a valid lease (workers_pkey).
const mayClaim = `NOT EXISTS (SELECT FROM {s}.queues q WHERE q.name = $1::text AND q.paused_at IS NOT NULL)
		AND current_setting('coppice.keyed', true) IS DISTINCT FROM 't'
		AND EXISTS (SELECT FROM {s}.workers w WHERE w.id = $5::bigint AND w.expires_at > now())`

// claimAssignments returns the SET list that claims row j. prefetched is the SQL for whether the job is prefetched.
// started_at is left for [Start] to set if a rescue must know whether the job started: when losing the worker
// would dead-letter the job, or when the job is prefetched and has already lost a worker once at no cost. Start also
// decides whether a suspect may run. Package once records the start of a once-only job.
func claimAssignments(prefetched string) string {
	return `state = 'running', claim_seq = j.claim_seq + 1, attempt = j.attempt + 1, ahead = ` + prefetched + `::boolean,
	started_at = CASE WHEN j.attempt + 1 < j.max_attempts AND j.on_lost <> 'dead_letter' AND j.once_ms IS NULL
		AND (j.lost = 0 OR NOT ` + prefetched + `::boolean AND j.max_suspects IS NULL) THEN now() END`
}

// probeSQL returns whether the queue needs a keyed claim, and stores the result for the rest of the transaction.
func probeSQL(ranges int) string {
	return `SELECT set_config('coppice.keyed', CASE WHEN
		` + needsKeyedClaim(ranges) + `
	THEN 't' ELSE 'f' END, true) = 't'`
}

// needsKeyedClaim returns the condition that the queue is limited (queues_pkey), keyed jobs may be able to start
// (jobs_keyed), capacity was freed (marks_pkey), or a rate token is due (limits_retry).
func needsKeyedClaim(ranges int) string {
	return `EXISTS (SELECT FROM {s}.queues q WHERE q.name = $1::text AND q.max_running IS NOT NULL)
		OR ` + search{keyed: true}.exists(ranges) + `
		OR ` + jobsql.CapacityFreed
}

// plainSteps returns the steps that claim jobs without keys, unless they find that the queue needs a keyed claim.
func (o *operation) plainSteps() []pgdb.Step {
	return []pgdb.Step{
		o.searchStep(probeSearchSQL(), pgdb.ScanValue(&o.progress.Keyed)),
		o.searchStep(plainSearchSQL(), func(rows pgx.Rows) error {
			o.Jobs = o.Jobs[:0]
			return scanClaims(rows, &o.Request, false, &o.Jobs)
		}, int32(o.Limit), int64(o.WorkerID), o.prefetches()),
	}
}

// PlainSteps returns the statements of a plain claim, for a transaction of the caller. They fill in the result's Jobs.
func PlainSteps(db *pgdb.DB, r Request) ([]pgdb.Step, *Result) {
	o := &operation{db: db, Request: r}
	return o.plainSteps(), &o.Result
}
