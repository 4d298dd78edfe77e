package control

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A bulk retry restores a large tree in parts. Most finalizers wait for the later parts by themselves, because they have dead children.
// But one that tolerates those would run after the first part, and orphan the rest. So the retry holds it until the last part, or until
// it stops. As with a repair, only an operator's hold has hold_below.

// awaitsParts is true for the finalizers that a bulk retry holds. It reads bulk_holds_pkey.
const awaitsParts = `(id IN (SELECT job_id FROM {s}.bulk_holds WHERE job_id > 0))`

// isReturning is true for a tree of which a bulk retry has restored some parts, and has more to come. It uses bulk_trees_pkey.
func isReturning(root string) string {
	return `((SELECT true FROM {s}.bulk_trees WHERE root_id = ` + root + ` LIMIT 1) IS TRUE)`
}

// MarkReturning records that a bulk retry has restored a part of a tree, until [ReleaseFromParts].
func MarkReturning(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, bulk, root int64) error {
	return db.ExecTx(ctx, tx, `INSERT INTO {s}.bulk_trees (root_id, bulk_id) VALUES ($1::bigint, $2::bigint) ON CONFLICT DO NOTHING`, root, bulk)
}

// IsReturning reports whether a bulk retry is between two parts of a tree, whose dead letters thus need no operator.
func IsReturning(ctx context.Context, db *pgdb.DB, root tree.ID) (returning bool, err error) {
	err = pgdb.Poll(ctx, db, pgdb.TxOptions{}, pgdb.Step{
		SQL: db.SQL(`SELECT ` + isReturning("$1::bigint")), Args: []any{int64(root)}, Rows: pgdb.ScanRow(&returning),
	})
	return returning, err
}

// listTolerantSQL lists for the operation $1 those of the jobs $2 and their ancestors that could run without their dead children. It
// lists a held one too, because the other holder may let go first, as when an operator starts a slower retry and then cancels this one.
// It leaves alone those that are running, or whose hold could not be told from its own. It uses jobs_pkey, and locks no job.
const listTolerantSQL = `WITH RECURSIVE path AS (
		SELECT unnest($2::bigint[]) AS id
		UNION
		SELECT (SELECT parent_id FROM {s}.jobs WHERE id = path.id) FROM path
	), tolerant AS (
		SELECT p.id FROM path u CROSS JOIN LATERAL (
			SELECT * FROM {s}.jobs WHERE id = u.id AND (NOT held OR hold_below OR ` + hasOtherHolder + `) OFFSET 0) p, (SELECT 0 AS dead) m
		WHERE p.dead > 0 AND p.state <> 'running' AND p.closing IS NULL AND ` + jobsql.Tolerated + `
	), listed AS (
		INSERT INTO {s}.bulk_holds (job_id, bulk_id) SELECT id, $1::bigint FROM tolerant ON CONFLICT DO NOTHING
	)
	SELECT array_agg(id) FROM tolerant`

// HoldForParts holds such finalizers at and above some jobs. Locks: those finalizers, by ascending id.
func HoldForParts(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, bulk int64, jobs []int64) error {
	var ids []int64
	err := pgdb.QueryTx(ctx, tx, db.SQL(listTolerantSQL), []any{bulk, jobs}, pgdb.ScanTxRow(&ids))
	if err == nil {
		_, err = update{where: `NOT held AND state <> 'running'`, set: `held = true`}.applyTx(ctx, db, tx, ids)
	}
	return err
}

// ReleaseFromParts lifts the holds and the mark of a bulk retry, and returns the queues to wake. It reads bulk_holds_pkey and bulk_trees_pkey.
// Locks: those finalizers, by ascending id.
func ReleaseFromParts(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, bulk int64) (woken []string, err error) {
	const unlistSQL = `WITH deleted AS (DELETE FROM {s}.bulk_holds WHERE job_id > 0 AND bulk_id = $1::bigint RETURNING job_id),
		unmarked AS (DELETE FROM {s}.bulk_trees WHERE root_id > 0 AND bulk_id = $1::bigint)
		SELECT array_agg(job_id) FROM deleted`
	var ids []int64
	if err := pgdb.QueryTx(ctx, tx, db.SQL(unlistSQL), []any{bulk}, pgdb.ScanTxRow(&ids)); err != nil || len(ids) == 0 {
		return nil, err
	}
	if _, err := releaseUnclaimed().applyTx(ctx, db, tx, ids); err != nil {
		return nil, err
	}
	const queuesSQL = `SELECT array_agg(DISTINCT queue) FROM {s}.jobs WHERE id = ANY ($1::bigint[]) AND (state = 'ready' AND NOT held) IS TRUE`
	err = pgdb.QueryTx(ctx, tx, db.SQL(queuesSQL), []any{ids}, pgdb.ScanTxRow(&woken))
	return woken, err
}
