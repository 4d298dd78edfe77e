package control

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
)

// A repair replaces a live run only when none of its jobs is running or held. Suppose that an operator holds the step transfer, starts a
// repair that skips it, and lifts the hold. A worker would claim the transfer before the repair had looked again.
//
// So a hold that is lifted passes to the repair, and the repair itself holds the steps that it skips. Its holds end with the old tree, or
// when it gives the run up. As in a run that waits for its turn, only an operator's hold has hold_below.

// AwaitsRepair is true for the jobs of a run in which a repair has taken holds. It reads rerun_bulks_pkey, and the entries of the
// unfinished repairs by job_bulk_entries_pkey.
const AwaitsRepair = `(root_id IN (SELECT e.ids[1] FROM {s}.rerun_bulks b
	CROSS JOIN LATERAL (SELECT * FROM {s}.job_bulk_entries WHERE bulk_id = b.id OFFSET 0) e
	WHERE b.id > 0 AND b.finished_at IS NULL AND b.filter ->> 'downstream' = 'true' AND e.progress ->> 'holds' = 'true'))`

// jobsOfRunsSQL lists the live jobs of the trees $1 that meet the condition which follows. It uses jobs_pkey and jobs_tree, without locks.
const jobsOfRunsSQL = `SELECT id FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (SELECT * FROM {s}.jobs WHERE id = u.root
	UNION ALL SELECT * FROM {s}.jobs WHERE root_id = u.root AND parent_id IS NOT NULL OFFSET 0) j WHERE `

// HoldForRepair holds the steps to skip and their rows, and marks the holds of operators in the trees. It returns the trees that now
// have held jobs, which the caller must list for [AwaitsRepair] in the same transaction. Locks: those jobs, by ascending id.
func HoldForRepair(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots, skipped []int64) ([]int64, error) {
	const text = `SELECT ARRAY(` + jobsOfRunsSQL + `held OR ARRAY[id, parent_id] && $2::bigint[])`
	var ids []int64
	if err := pgdb.QueryTx(ctx, tx, db.SQL(text), []any{roots, skipped}, pgdb.ScanTxRow(&ids)); err != nil {
		return nil, err
	}
	return update{where: `true`, set: `held = true, hold_below = hold_below OR (held AND NOT ` + hasOtherHolder + `)`}.applyTx(ctx, db, tx, ids)
}

// ReleaseFromRepair lifts the holds of a repair in the trees that it no longer lists, and has not replaced. Workers find the jobs at their
// next poll. Locks: those jobs, by ascending id.
func ReleaseFromRepair(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) error {
	release := releaseUnclaimed()
	ids, err := db.QueryIDsTx(ctx, tx, jobsOfRunsSQL+release.where, roots)
	if err == nil {
		_, err = release.applyTx(ctx, db, tx, ids)
	}
	return err
}

// releaseUnclaimed lifts a hold that is neither an operator's nor still wanted by another holder.
func releaseUnclaimed() update {
	return update{where: `held AND NOT hold_below AND NOT ` + hasOtherHolder, set: jobsql.Released}
}

// applyTx changes some jobs in the caller's transaction, and returns their trees.
func (u update) applyTx(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) ([]int64, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	slices.Sort(ids)
	if err := pgdb.ExecSteps(ctx, tx, settle.LockSteps(db, ids, nil)); err != nil {
		return nil, err
	}
	return db.QueryIDsTx(ctx, tx, `WITH `+u.changeSQL()+` SELECT DISTINCT root_id FROM changed`, ids)
}
