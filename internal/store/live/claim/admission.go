package claim

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// AdmissionTime is how long a prefetched job may start under the limit that its claim saw: twice the work that a worker
// prefetches. Unlike a notification, it also holds for workers that only poll.
const AdmissionTime = 100 * time.Millisecond

// MarkWaiting records that the jobs may have to wait for a slot.
func MarkWaiting(jobs []*Claim) {
	for _, c := range jobs {
		c.waits = true
	}
}

// AdmissionExpired reports whether the job must be released instead of started, because its limit may have been lowered while it
// waited for a slot. The limit may be that of its key, its tree or its queue.
func AdmissionExpired(c *Claim, queueLimited bool, now time.Time) bool {
	return c.waits && (queueLimited || c.Keys.Limit != "") && now.Sub(c.TakenAt) > AdmissionTime
}

// These report whether key, tree or queue $1 has more than $2 running jobs, by its index of those and without locks. Any of them
// may be waiting: column ahead misses those of a batch, a handover and a claim that shared slots. $3 says that the key has a rate.
const (
	keyExceededSQL = `SELECT (count(*) > nullif($2::integer, 0) OR $3::boolean AND count(*) > 0) IS TRUE FROM (
		SELECT FROM {s}.jobs WHERE limit_key BETWEEN $1::text AND $1::text AND state = 'running' ORDER BY limit_key) r`
	treeExceededSQL  = `SELECT ` + jobsql.RunningInTree + ` > $2::integer FROM (SELECT $1::bigint AS root_id) t`
	queueExceededSQL = `SELECT ` + runningInQueue + ` > $2::integer`
)

// outwaitAdmissions returns when no prefetched job can start in excess of a new limit.
func outwaitAdmissions(ctx context.Context, db *pgdb.DB, exceededSQL string, args ...any) {
	var exceeded bool
	err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{SQL: db.SQL(exceededSQL), Args: args, Rows: pgdb.ScanRow(&exceeded)})
	if err != nil || exceeded {
		_ = backoff.Sleep(ctx, AdmissionTime) // the limit is set even if ctx ends
	}
}

// overLimitSQL selects the last of the claims $1 and $2, as many as their key, tree or queue has running jobs in excess of its
// limit. It also selects those that took their token before their key's rate was lowered; they were claimed at least $3 milliseconds
// ago. It uses the primary keys and the indexes of running jobs, and takes no locks.
const overLimitSQL = `WITH waiting AS MATERIALIZED (
	SELECT j.* FROM unnest($1::bigint[], $2::bigint[]) AS u(id, seq) CROSS JOIN LATERAL (
		SELECT id, claim_seq, queue, limit_key, root_id, tree_limit, started_at FROM {s}.jobs WHERE id = u.id OFFSET 0) j
	WHERE j.claim_seq = u.seq
), excess (ids, jobs) AS (
	SELECT array_agg(id ORDER BY id DESC), (SELECT (SELECT count(*) FROM (
			SELECT FROM {s}.jobs r WHERE r.limit_key BETWEEN l.key AND l.key AND r.state = 'running' ORDER BY r.limit_key) r) - l.max_running
		FROM {s}.limits l WHERE l.key = k.limit_key)
	FROM waiting k WHERE limit_key IS NOT NULL GROUP BY limit_key
	UNION ALL
	SELECT array_agg(id ORDER BY id DESC), ` + jobsql.RunningInTree + ` - ` + jobsql.TreeLimit + `
	FROM waiting t WHERE tree_limit IS NOT NULL GROUP BY root_id
	UNION ALL
	SELECT array_agg(id ORDER BY id DESC), (SELECT (
			SELECT sum((SELECT count(*) FROM {s}.jobs r WHERE r.state = 'running' AND r.worker_id = w.id AND r.queue = q.name))
			FROM {s}.workers w) - q.max_running
		FROM {s}.queues q WHERE q.name = k.queue AND q.max_running IS NOT NULL)
	FROM waiting k GROUP BY queue
)
SELECT id, claim_seq FROM waiting j WHERE id IN (SELECT unnest(ids[:jobs::integer]) FROM excess)
	OR least(started_at, now() - $3::bigint * interval '1 millisecond') < (
		SELECT rate_lowered_at FROM {s}.limits WHERE key = j.limit_key AND rate IS NOT NULL)`

// OverLimit returns the claims that must be released instead of started, because a limit was lowered while they waited for a batch
// call. All other claimed jobs count as started, so concurrent calls never use the same capacity. waited is a lower bound of the
// time since the claims, which the row of a job with MustBegin does not record.
func OverLimit(ctx context.Context, db *pgdb.DB, claims []jobsql.Fence, waited time.Duration) (map[jobsql.Fence]bool, error) {
	ids, seqs := jobsql.FenceArrays(claims)
	over, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{Plan: pgdb.CachedPlan, PoolWait: pgdb.ShortPoolWait}, pgx.RowToStructByPos[jobsql.Fence],
		overLimitSQL, ids, seqs, waited.Milliseconds())
	if err != nil {
		return nil, fmt.Errorf("check the limits of %d jobs: %w", len(claims), err)
	}
	return pgdb.SetOf(over), nil
}
