package claim

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// admissionTime is how long a prefetched job may start under the limit that its claim saw: twice the work that a worker
// prefetches. Unlike a notification, it also holds for workers that only poll, and for limits that an older release sets.
const admissionTime = 100 * time.Millisecond

// MarkWaiting records that the jobs may have to wait for a slot.
func MarkWaiting(jobs []*Claim) {
	for _, c := range jobs {
		c.waits = true
	}
}

// AdmissionExpired reports whether the job must be released instead of started, because its limit may have been lowered while it
// waited for a slot. The limit may be that of its key, its tree or its queue.
func AdmissionExpired(c *Claim, queueLimited bool, now time.Time) bool {
	return c.waits && (queueLimited || c.Keys.Limit != "") && now.Sub(c.TakenAt) > admissionTime
}

// These report whether key, tree or queue $1 has more than $2 running jobs, by its index of those and without locks. Any of them
// may be waiting: column ahead misses the jobs of a handover and a claim that shared slots. $3 says that the key has a rate.
const (
	keyExceededSQL = `SELECT (count(*) > nullif($2::integer, 0) OR $3::boolean AND bool_or(ahead)) IS TRUE FROM (
		SELECT ahead FROM {s}.jobs WHERE limit_key BETWEEN $1::text AND $1::text AND state = 'running' ORDER BY limit_key) r`
	treeExceededSQL  = `SELECT ` + jobsql.RunningInTree + ` > $2::integer FROM (SELECT $1::bigint AS root_id) t`
	queueExceededSQL = `SELECT ` + runningInQueue + ` > $2::integer`
)

// outwaitAdmissions returns when no prefetched job can start in excess of a new limit.
func outwaitAdmissions(ctx context.Context, db *pgdb.DB, exceededSQL string, args ...any) {
	var exceeded bool
	err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{SQL: db.SQL(exceededSQL), Args: args, Rows: pgdb.ScanRow(&exceeded)})
	if err != nil || exceeded {
		_ = backoff.Sleep(ctx, admissionTime) // the limit is set even if ctx ends
	}
}
