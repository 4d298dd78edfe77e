package store

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/tree"
)

// SaveProgress records a running job's progress, 0 to 1, and a checkpoint for its next attempt, as JSON; a
// nil checkpoint keeps the previous one. It returns false, and changes nothing, if the worker no longer has
// the claim. Locks: the job's row, by jobs_pkey.
func (s *Store) SaveProgress(ctx context.Context, worker tree.WorkerID, f Fence, fraction float64, checkpoint []byte) (bool, error) {
	held := false
	save := func(checkpoint string) error {
		return s.batch(ctx, txOptions{plan: cachedPlan, retry: retryLockTimeouts}, step{
			sql: s.sql(`
				UPDATE {s}.jobs SET progress = $4::real, checkpoint = coalesce($5::text::json, checkpoint)
				WHERE id = $1::bigint AND claim_seq = $2::bigint AND worker_id = $3::bigint RETURNING true`),
			args: []any{int64(f.ID), f.Seq, int64(worker), fraction, orNull(checkpoint)}, rows: scanFound(&held),
		})
	}
	err := save(string(checkpoint))
	if IsUnencodable(err) {
		err = save(escapeNonASCII(string(checkpoint)))
	}
	if err != nil {
		return false, fmt.Errorf("save the progress of job %d: %w", f.ID, err)
	}
	return held, nil
}
