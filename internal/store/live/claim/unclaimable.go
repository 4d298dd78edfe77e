package claim

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

const (
	// maxTrialJobs is how many plain, keyed and due jobs are tried, each: as many as a claim may reach.
	maxTrialJobs = 2_000
	// maxUnclaimable bounds the jobs reported. With more, the problem is not specific to individual jobs.
	maxUnclaimable = 100
)

// candidatesSQL lists the jobs that a claim may touch, using the same indexes: ready plain jobs, keyed jobs and due
// scheduled jobs. It takes no locks.
var candidatesSQL = sync.OnceValue(func() searchSQL {
	return newSearchSQL(func(ranges int) string {
		return `SELECT id FROM (` + search{limit: `$4::integer`}.text(ranges) + `) plain
UNION ALL SELECT id FROM (` + search{keyed: true, limit: `$4::integer`}.text(ranges) + `) keyed
UNION ALL (SELECT d.id FROM {s}.jobs d WHERE d.queue = $1::text AND d.state = 'scheduled' AND NOT d.held AND d.run_at <= now()
	ORDER BY d.run_at, d.id LIMIT $4::integer)`
	})
})

// listCandidates runs candidatesSQL for the first n jobs of each kind, or for the request's quotas. It omits excluded jobs.
func listCandidates(ctx context.Context, db *pgdb.DB, r Request, n int) (ids []tree.ID, err error) {
	r.Ranges = nil
	o := operation{db: db, Request: r}
	step := o.searchStep(candidatesSQL(), pgdb.ScanRows(&ids, pgx.RowTo[tree.ID]), int32(max(n, r.offered())))
	err = db.Batch(ctx, claimOptions(r.Exclude), step)
	return ids, err
}

// tryClaimSQL simulates a claim, to be rolled back: it claims the given jobs, or parks those blocked by their group. It
// uses jobs_pkey and jobs_group, and skips locked rows.
var tryClaimSQL = `WITH candidates AS MATERIALIZED (
	SELECT j.id, ` + jobsql.IsGroupHead + ` AS is_first FROM {s}.jobs j
	WHERE j.id = ANY ($1::bigint[]) AND j.state IN ('ready', 'scheduled') FOR UPDATE OF j SKIP LOCKED
), parked AS (
	UPDATE {s}.jobs j SET parked = j.state = 'ready' FROM candidates l WHERE j.id = ANY (ARRAY[l.id]) AND NOT l.is_first
)
UPDATE {s}.jobs j SET worker_id = $2::bigint, ` + claimAssignments("false") + `
FROM candidates l
WHERE j.id = ANY (ARRAY[l.id]) AND l.is_first
RETURNING ` + claimedColumns

// Unclaimable finds jobs whose claim times out or is rejected ([pgdb.IsRejected]), for example by a trigger or because the
// row is damaged. One such job blocks its whole queue until it is listed in [Request.Exclude]. Unclaimable bisects
// with trial claims and rolls them all back.
func Unclaimable(ctx context.Context, db *pgdb.DB, r Request) ([]tree.ID, error) {
	candidates, err := listCandidates(ctx, db, r, maxTrialJobs)
	if err != nil {
		return nil, fmt.Errorf("look for jobs that cannot be claimed: %w", err)
	}
	var found []tree.ID
	err = pgdb.InBatches(&pgdb.StateOf[claimSizes](db).trial, candidates, func(ids []tree.ID) error {
		err := db.Transact(ctx, pgdb.TxOptions{}, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, db.SQL(tryClaimSQL), pgdb.Bigints(ids), int64(r.WorkerID)); err != nil {
				return err
			}
			return pgdb.ErrRollback
		})
		if errors.Is(err, pgdb.ErrRollback) {
			return nil
		}
		return err
	}, func(id tree.ID, _ error) error {
		if found = append(found, id); len(found) == maxUnclaimable {
			return errTooMany
		}
		return nil
	})
	if err != nil && !errors.Is(err, errTooMany) {
		return nil, fmt.Errorf("look for jobs that cannot be claimed: %w", err)
	}
	return found, nil
}

var errTooMany = errors.New("too many unclaimable jobs")

// claimSizes holds the batch sizes of the claim protocol.
type claimSizes struct {
	trial  pgdb.BatchSize // jobs in a trial claim
	unpark pgdb.BatchSize // jobs unparked
}
