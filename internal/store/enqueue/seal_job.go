package enqueue

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// SealJob is [Seal] for an operator, for jobs whose producer is gone. It writes to the audit if the job was open.
// Locks and errors: as Seal.
func SealJob(ctx context.Context, db *pgdb.DB, id tree.ID, by jobsql.By) (SealResult, error) {
	var out SealResult
	if err := by.Check(); err != nil {
		return out, err
	}
	var closing tree.ID
	err := db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) error {
		var root int64
		var queue string
		// Uses jobs_pkey and takes the same lock as the seal, so a job found open is sealed by this transaction.
		err := tx.QueryRow(ctx, db.SQL(`SELECT root_id, queue FROM {s}.jobs WHERE id = $1::bigint AND sealed IS NOT TRUE FOR NO KEY UPDATE`),
			int64(id)).Scan(&root, &queue)
		open := !errors.Is(err, pgx.ErrNoRows)
		if err != nil && open {
			return fmt.Errorf("seal job %d: %w", id, err)
		}
		if out, closing, err = seal(ctx, db, pgdb.PgxTx(tx), id); err != nil || !open {
			return err
		}
		_, err = tx.Exec(ctx, db.SQL(`INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason)
			VALUES ($1::bigint, $2::bigint, 'seal', $3::text, $4::text, $5::text)`), root, int64(id), queue, by.Actor, pgdb.OrNull(by.Reason))
		return err
	})
	if err != nil {
		return SealResult{}, err
	}
	sweepSealed(ctx, db, &out, closing)
	return out, nil
}
