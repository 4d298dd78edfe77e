package retention

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/queues"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/recovery/rerun"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// localRunChunk is the most runs that one call of [PurgeLocalRuns] abandons.
const localRunChunk = 100

// expiredRunsSQL lists the unfinished trees of "coppice run" that have no process, and in which nothing has happened since the
// cutoff. Dead letters whose queue has a policy of its own are left to that policy, and those that a completed run tolerated stay.
//
// It scans queues and workers. Only if a local run has a queue does it read jobs_roots and dead_jobs_queue, and then the trees
// that began before the cutoff (jobs_tree, dead_jobs_tree, history_id, history_tree). It takes no locks.
const expiredRunsSQL = `WITH unserved AS MATERIALIZED (
		SELECT name, (archive OR dead_retention IS NOT NULL OR dead_floor IS NOT NULL) IS TRUE AS has_policy FROM {s}.queues q
		WHERE starts_with(name, '` + backlog.LocalRunPrefix + `')
			AND NOT EXISTS (SELECT FROM {s}.workers w WHERE q.name = ANY (w.queues) AND w.expires_at > ` + cutoff + `)
	), runs AS (
		SELECT id, queue FROM {s}.jobs WHERE EXISTS (SELECT FROM unserved) AND parent_id IS NULL AND round > 0
			AND queue IN (SELECT name FROM unserved) AND created_at < ` + cutoff + `
		UNION SELECT root_id, queue FROM (
			SELECT DISTINCT d.root_id, d.queue FROM unserved q JOIN {s}.dead_jobs d ON d.queue = q.name
			WHERE NOT q.has_policy AND ` + deadletter.RetainedSince + ` < ` + cutoff + ` OFFSET 0
		) d WHERE (SELECT state = 'completed' FROM {s}.history WHERE id = d.root_id LIMIT 1) IS NOT TRUE
	)
	SELECT r.id, r.queue, t.since, t.held_by FROM runs r CROSS JOIN LATERAL (
		SELECT max(at) AS since, min(held_by) AS held_by FROM (
			SELECT greatest(run_at, started_at) AS at, CASE WHEN held THEN 'on_hold' END AS held_by FROM {s}.jobs
			WHERE id = r.id OR root_id = r.id AND parent_id IS NOT NULL
			UNION ALL SELECT ` + deadletter.RetainedSince + `, CASE WHEN kept THEN 'kept' WHEN ` + deadletter.AwaitsRetry + ` THEN 'retry' END
				FROM {s}.dead_jobs d WHERE root_id = r.id
			UNION ALL SELECT finished_at, NULL FROM {s}.history WHERE root_id = r.id AND parent_id IS NOT NULL AND state = 'completed') j
	) t WHERE t.since < ` + cutoff

type localRun struct {
	Root  tree.ID
	Queue string
}

// purgeableRuns returns the oldest runs of expiredRunsSQL that nothing holds back. only is one tree, or 0 for all.
func purgeableRuns(ctx context.Context, db *pgdb.DB, only tree.ID, keep time.Duration) ([]localRun, error) {
	return pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowToStructByPos[localRun],
		`SELECT id, queue FROM (`+expiredRunsSQL+`) r WHERE held_by IS NULL AND $1::bigint IN (0, id) ORDER BY since LIMIT $3::integer`,
		int64(only), pgdb.MicrosUp(keep), int32(localRunChunk))
}

// RunLock keeps "coppice run" from using a queue until unlock is called. unlock is nil if a process has the run open.
type RunLock func(ctx context.Context, db *pgdb.DB, queue string) (unlock func(), err error)

// PurgeLocalRuns abandons the failed or interrupted runs of "coppice run" that nobody has continued for keep, as --new would: it
// cancels their trees and deletes their dead letters. It then removes their queues, unless those have settings. It reports whether
// another call may find more. Locks: the run, and then as [rerun.Abandon].
func PurgeLocalRuns(ctx context.Context, db *pgdb.DB, keep time.Duration, lock RunLock) (removed int64, more bool, err error) {
	runs, err := purgeableRuns(ctx, db, 0, keep)
	for _, run := range runs {
		gone, failed := run.abandon(ctx, db, keep, lock)
		if gone {
			removed++
		}
		err = errors.Join(err, failed) // one locked tree must not hold up the others
		if ctx.Err() != nil {
			break
		}
	}
	if err != nil {
		return removed, false, fmt.Errorf("purge local runs: %w", err)
	}
	return removed, removed > 0 && len(runs) == localRunChunk, nil
}

// abandon reports whether the run is now without live jobs and dead letters.
func (r localRun) abandon(ctx context.Context, db *pgdb.DB, keep time.Duration, lock RunLock) (bool, error) {
	unlock, err := lock(ctx, db, r.Queue)
	if err != nil || unlock == nil {
		return false, err
	}
	defer unlock()
	still, err := purgeableRuns(ctx, db, r.Root, keep) // it may have been continued while others were abandoned
	if err != nil || len(still) == 0 {
		return false, err
	}
	evidence, err := rerun.Abandon(ctx, db, r.Root, r.Queue, storetype.By{Actor: "coppice", Reason: "the retention of local runs is over"})
	if err != nil || evidence > 0 {
		return false, err
	}
	return true, queues.Remove(ctx, db, r.Queue)
}
