package bulk

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// stopCheckInterval is how often a bulk operation counts the restored jobs that died again.
const stopCheckInterval = time.Second

// countDeathsSQL counts the restored jobs that died again (bulks_pkey, dead_jobs_bulk) and up to 100,000 that are live
// (jobs_bulk). Deaths older than a minute are added to died_before once. Newer ones are recounted each time, because a
// transaction that began in the last minute may not have committed yet. It consumes the counts of new children
// (bulk_children_pkey) in the same snapshot. The operation's row is already locked. With a stop condition ($2), the deaths include
// those of the finalizers that it follows (dead_jobs_failed).
const countDeathsSQL = `WITH deaths AS (
		SELECT b.id, c.cutoff,
			(SELECT count(*) FROM {s}.dead_jobs d WHERE d.bulk_id = b.id AND d.failed_at >= b.died_from AND d.failed_at < c.cutoff) + f.old AS old,
			(SELECT count(*) FROM {s}.dead_jobs d WHERE d.bulk_id = b.id AND d.failed_at >= c.cutoff) + f.recent AS recent
		FROM {s}.bulks b CROSS JOIN LATERAL (SELECT greatest(b.died_from, now() - interval '1 minute') AS cutoff) c
		CROSS JOIN LATERAL (SELECT count(*) FILTER (WHERE d.failed_at < c.cutoff) AS old, count(*) FILTER (WHERE d.failed_at >= c.cutoff) AS recent
			FROM {s}.dead_jobs d WHERE $2::boolean AND ` + followsFinalizers + ` AND d.failed_at >= greatest(b.died_from, b.started_at)
				AND ` + isDeadFinalizer + `) f
		WHERE b.id = $1::bigint
	), counted AS (
		UPDATE {s}.bulks b SET died_before = b.died_before + s.old, died_from = s.cutoff,
			died = greatest(b.died, b.died_before + s.old + s.recent),
			checked_at = clock_timestamp()
		FROM deaths s WHERE b.id = s.id RETURNING b.died
	), children AS (
		DELETE FROM {s}.bulk_children WHERE bulk_id = $1::bigint RETURNING jobs
	)
	SELECT died, (SELECT coalesce(sum(jobs), 0)::bigint FROM children),
		(SELECT count(*) FROM (SELECT FROM {s}.jobs j WHERE $2::boolean AND j.judged AND j.bulk_id = $1::bigint LIMIT 100000) j) FROM counted`

// checkStopCondition counts the jobs that died again, every stopCheckInterval, and stops the operation if their share
// is too high. It reports whether the row changed. The share is relative to ended jobs: restored jobs plus their new
// children, minus live ones. At most 100,000 live jobs are subtracted, so the share is never overestimated.
//
// The steps and finalizers that waited for restored jobs count only if they die. Otherwise a chain of ten whose last step always dies
// would stay below any limit over 10%.
func checkStopCondition(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow) (bool, error) {
	if b.Kind != KindRetry || b.Jobs == 0 || b.checkedAt != nil && b.now.Sub(*b.checkedAt) < stopCheckInterval {
		return false, nil
	}
	var children, live int64
	if err := tx.QueryRow(ctx, db.SQL(countDeathsSQL), int64(b.ID), b.Stop != nil).Scan(&b.Died, &children, &live); err != nil {
		return false, err
	}
	b.carried.Children += children
	if b.Stop == nil {
		return children > 0, nil
	}
	died, ended := b.Died+b.others.died, max(b.Died, b.Jobs+b.Sums.Reopened+b.carried.Children-live)+b.others.ended
	why := b.Stop.exceededBy(died, ended)
	if why == "" {
		return children > 0, nil
	}
	b.State = StateStopped
	b.Why = why
	if b.carried.Children > 0 {
		b.Why += "; new children of restored jobs are counted too, as are later rounds"
	}
	return true, nil
}

// exceededBy says how the deaths exceed the limit, or returns "" if they do not.
func (s *Stop) exceededBy(died, ended int64) string {
	if ended < int64(s.After) || float64(died) <= s.Share*float64(ended) {
		return ""
	}
	return fmt.Sprintf("%d of %d finished jobs died again after the retry; the limit is %.6g%%", died, ended, s.Share*100)
}
