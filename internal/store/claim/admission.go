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
// waited for a slot. A tree's limit never changes.
func AdmissionExpired(c *Claim, now time.Time) bool {
	return c.waits && c.Keys.Limit != "" && c.Keys.Limit != jobsql.TreeOnlyKey && now.Sub(c.TakenAt) > admissionTime
}

// outwaitAdmissions returns when no prefetched job can start in excess of a key's new limit. It reads the index of the key's
// running jobs, and takes no locks.
func outwaitAdmissions(ctx context.Context, db *pgdb.DB, key string, limit Limit) {
	var running, ahead int
	err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
		SQL: db.SQL(`SELECT count(*), count(*) FILTER (WHERE ahead) FROM (
			SELECT ahead FROM {s}.jobs WHERE limit_key BETWEEN $1::text AND $1::text AND state = 'running' ORDER BY limit_key) r`),
		Args: []any{key}, Rows: pgdb.ScanRow(&running, &ahead),
	})
	if err != nil || ahead > 0 && (limit.Rate > 0 || limit.MaxRunning > 0 && running > limit.MaxRunning) {
		_ = backoff.Sleep(ctx, admissionTime) // the limit is set even if ctx ends
	}
}
