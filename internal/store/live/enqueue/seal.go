package enqueue

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// sealSQL seals an open job, using jobs_pkey; the condition is written to avoid jobs_unsealed. The job becomes ready if
// it has nothing to wait for, or fails if its share of dead children exceeds its tolerance. If a settle has the row
// locked, the statement waits and uses the updated row.
const sealSQL = `
UPDATE {s}.jobs p SET sealed = true, seal_by = NULL,
	closing = CASE WHEN ` + jobsql.FailsOnSeal + ` THEN 'fail_fast' END,
	closing_why = CASE WHEN ` + jobsql.FailsOnSeal + ` THEN format('%s of %s children of job %s had died when it was sealed',
		p.dead, ` + jobsql.ChildCount + `, p.id) END,
	state = CASE WHEN NOT ` + jobsql.CanFinalizeIfSealed + ` THEN p.state WHEN p.run_at > now() THEN 'scheduled' ELSE 'ready' END
FROM (SELECT 0 AS n, 0 AS dead) m
WHERE p.id = $1::bigint AND p.state = 'waiting' AND p.sealed IS NOT TRUE AND p.closing IS NULL AND p.kind <> '` + tree.SignalKind + `'
		AND NOT ` + jobsql.Blocked + `
RETURNING CASE WHEN p.state = 'waiting' THEN '' ELSE p.queue END, CASE WHEN p.closing IS NOT NULL THEN p.root_id ELSE 0 END`

// SealResult is the result of a seal.
type SealResult struct {
	Changed         bool // it was open
	GivesUp         bool // more of its children had died than it tolerates
	storetype.Swept      // the jobs that ended as a result
}

// Seal declares that an open job gets no more children. It becomes ready once its children have settled; if they
// already have, Woken contains its queue. If more have died than [tree.TolerateRatio] allows and the policy is
// [tree.Fail], the job fails and its descendants are stopped, as by [control.Cascade]. Sealing a sealed or completed job
// does nothing, so the call is safe to repeat. Errors: [*storetype.NotOpenError]. Locks: the job's row, then those of a cascade.
func Seal(ctx context.Context, db *pgdb.DB, parent tree.ID) (out SealResult, err error) {
	var failedTree tree.ID
	err = db.Retry(ctx, pgdb.RetryLockTimeouts, func() (err error) {
		out, failedTree, err = seal(ctx, db, db.Autocommit(), parent)
		return err
	})
	cascadeSealFailure(ctx, db, &out, failedTree)
	return out, err
}

// SealTx is [Seal] in the caller's transaction, which remains usable after a [*storetype.NotOpenError]. The job stays
// locked until the transaction ends, which blocks settles of its children. A job that fails is left to a later cascade,
// such as a reaper's.
func SealTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parent tree.ID) (woken []string, err error) {
	out, _, err := seal(ctx, db, tx, parent)
	return out.Woken, err
}

// SealJob is [Seal] for an operator, for jobs whose producer is gone. It writes to the audit log if the job was open.
// Locks and errors: as Seal.
func SealJob(ctx context.Context, db *pgdb.DB, id tree.ID, by storetype.By) (SealResult, error) {
	var out SealResult
	if err := by.Check(); err != nil {
		return out, err
	}
	var failedTree tree.ID
	err := db.Transact(ctx, pgdb.TxOptions{Retry: pgdb.RetryLockTimeouts}, func(tx pgx.Tx) error {
		var root int64
		var queue string
		// Uses jobs_pkey and takes the same lock as the seal, so a job found open is sealed by this transaction.
		const lock = `SELECT root_id, queue FROM {s}.jobs WHERE id = $1::bigint AND sealed IS NOT TRUE FOR NO KEY UPDATE`
		err := tx.QueryRow(ctx, db.SQL(lock), int64(id)).Scan(&root, &queue)
		open := !errors.Is(err, pgx.ErrNoRows)
		if err != nil && open {
			return fmt.Errorf("seal job %d: %w", id, err)
		}
		if out, failedTree, err = seal(ctx, db, pgdb.PgxTx(tx), id); err != nil || !open {
			return err
		}
		_, err = tx.Exec(ctx, db.SQL(`INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason)
			VALUES ($1::bigint, $2::bigint, 'seal', $3::text, $4::text, $5::text)`),
			root, int64(id), queue, by.Actor, pgdb.OrNull(by.Reason))
		return err
	})
	if err != nil {
		return SealResult{}, err
	}
	cascadeSealFailure(ctx, db, &out, failedTree)
	return out, nil
}

// cascadeSealFailure stops the descendants of a job that failed when it was sealed. failedTree is its root, or 0 for none.
func cascadeSealFailure(ctx context.Context, db *pgdb.DB, out *SealResult, failedTree tree.ID) {
	if failedTree != 0 {
		out.Swept, _ = control.Cascade(ctx, db, failedTree) // a reaper finishes whatever is left
	}
}

// seal seals a job. If that makes the job fail, it also returns the root of its tree.
func seal(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, parent tree.ID) (out SealResult, failedTree tree.ID, err error) {
	var queue string
	err = pgdb.QueryTx(ctx, tx, db.SQL(sealSQL), []any{int64(parent)}, pgdb.ScanEach([]any{&queue, (*int64)(&failedTree)}, func() {
		out.Changed, out.GivesUp, out.Woken = true, failedTree != 0, pgdb.SliceOf(queue)
	}))
	if err == nil && !out.Changed {
		err = explainNotOpen(ctx, db, tx, parent)
		var notOpenErr *storetype.NotOpenError
		if errors.As(err, &notOpenErr) && (notOpenErr.Sealed || notOpenErr.State == tree.Completed) {
			err = nil // it was sealed before
		}
	}
	if err != nil {
		return SealResult{}, 0, fmt.Errorf("seal job %d: %w", parent, db.ExplainMissing(err))
	}
	return out, failedTree, nil
}

// KeepOpen extends an open job's seal deadline to at least d from now. d must be positive and at most
// [tree.MaxDuration]. Errors: [*storetype.NotOpenError]. Locks: the job's row, using jobs_pkey.
func KeepOpen(ctx context.Context, db *pgdb.DB, parent tree.ID, d time.Duration) error {
	if d <= 0 || d > tree.MaxDuration {
		return fmt.Errorf("coppice: the seal timeout %v must be more than 0 and at most %v", d, tree.MaxDuration)
	}
	err := db.Retry(ctx, pgdb.RetryLockTimeouts, func() error {
		var id int64
		err := pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(`
			UPDATE {s}.jobs SET seal_by = CASE WHEN seal_by IS NOT NULL THEN greatest(seal_by, now() + $2::bigint * interval '1 millisecond') END
			WHERE id = $1::bigint AND state = 'waiting' AND sealed IS NOT TRUE AND closing IS NULL RETURNING id`),
			[]any{int64(parent), pgdb.MillisUp(d)}, pgdb.ScanTxRow(&id))
		if err != nil || id != 0 {
			return err
		}
		return explainNotOpen(ctx, db, db.Autocommit(), parent)
	})
	if err != nil {
		return fmt.Errorf("keep job %d open: %w", parent, db.ExplainMissing(err))
	}
	return nil
}
