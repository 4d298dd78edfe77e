package attempt

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// KeepProgress is the fraction that leaves a job's progress as it is.
const KeepProgress = -1.0

// SaveProgress records a running job's progress, 0 to 1, and a checkpoint for its next attempt, as JSON; a
// nil checkpoint keeps the previous one. It returns false, and changes nothing, if the worker no longer has
// the claim. Locks: the job's row, by jobs_pkey.
func SaveProgress(
	ctx context.Context, db *pgdb.DB, worker tree.WorkerID, f jobsql.Fence, fraction float64, checkpoint []byte,
) (bool, error) {
	valid := false
	save := func(checkpoint string) error {
		return db.Batch(ctx, pgdb.TxOptions{Plan: pgdb.CachedPlan, Retry: pgdb.RetryLockTimeouts}, pgdb.Step{
			SQL: db.SQL(`
				UPDATE {s}.jobs SET progress = coalesce(nullif($4::real, -1), progress), checkpoint = coalesce($5::text::json, checkpoint)
				WHERE id = $1::bigint AND claim_seq = $2::bigint AND worker_id = $3::bigint RETURNING true`),
			Args: []any{int64(f.ID), f.Seq, int64(worker), fraction, pgdb.OrNull(checkpoint)}, Rows: pgdb.ScanFound(&valid),
		})
	}
	err := save(string(checkpoint))
	if pgdb.IsUnencodable(err) {
		err = save(pgdb.EscapeNonASCII(string(checkpoint)))
	}
	if err != nil {
		return false, fmt.Errorf("save the progress of job %d: %w", f.ID, err)
	}
	return valid, nil
}
