package retention

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

const (
	// heldRows is the FROM clause of the expired children h, from ctid $1 to $2, that a worker completed. Cancelled jobs and those that an
	// operator completed are left out, because they record decisions, and a reopening would not notice that a cancelled one is missing.
	heldRows = ` FROM {part} h ` + expiryJoin + ` WHERE h.ctid >= $1::text::tid AND h.ctid < $2::text::tid
		AND num_nulls(h.parent_id) = 0 AND h.state = 'completed' AND h.actor IS NULL AND p.expiry < now()`

	// lockCompletedSQL locks the roots of those rows that completed over $3 ago, unless the tree has a live job or a kept dead letter,
	// or awaits a retry.
	// A reopening locks the root too, so it sees either all of a transaction's deletions or none. It uses history_id, jobs_tree and
	// dead_jobs_tree, and SKIP LOCKED.
	lockCompletedSQL = `SELECT r.id FROM (SELECT DISTINCT h.root_id` + heldRows + `) t CROSS JOIN LATERAL (
		SELECT id FROM {s}.history WHERE id = t.root_id AND state = 'completed' AND finished_at + $3::bigint * interval '1 microsecond' < now()
			AND (SELECT true FROM {s}.jobs j WHERE j.root_id = t.root_id AND j.parent_id IS NOT NULL LIMIT 1) IS NULL
			AND (SELECT bool_or(d.kept OR ` + deadletter.AwaitsRetry + `) FROM {s}.dead_jobs d WHERE d.root_id = t.root_id) IS NOT TRUE
		FOR UPDATE SKIP LOCKED) r`

	// purgeHeldSQL deletes those of the rows, in the trees $3, that no dead letter needs. Three kinds of rows stay:
	//
	//   - those below a job that did not complete, which may yet run again as the root of a detached tree;
	//   - those that still have a child, so that the path from each remaining job to the root is whole;
	//   - the children of each ancestor of a dead letter with dependencies, which cannot be detached and so needs a reopening.
	//
	// It uses history_id, history_tree, dead_jobs_pkey and dead_jobs_tree. The roots are already locked.
	purgeHeldSQL = `WITH RECURSIVE expired AS MATERIALIZED (
			SELECT h.ctid AS at, h.id, h.root_id, h.parent_id, h.round` + heldRows + ` AND h.root_id + 0 = ANY ($3::bigint[])
		), completed_path AS (
			SELECT DISTINCT parent_id AS start, parent_id AS next FROM expired
			UNION
			SELECT c.start, a.parent_id FROM completed_path c CROSS JOIN LATERAL (
				SELECT parent_id FROM {s}.history WHERE id = c.next AND state = 'completed' LIMIT 1) a
		), reopenable AS (
			SELECT d.parent_id AS id FROM unnest($3::bigint[]) AS u(root) CROSS JOIN LATERAL (
				SELECT parent_id FROM {s}.dead_jobs WHERE root_id = u.root AND ` + jobsql.HasInputs + ` OFFSET 0) d
			UNION
			SELECT a.parent_id FROM reopenable r CROSS JOIN LATERAL (
				SELECT parent_id FROM {s}.dead_jobs WHERE id = r.id UNION ALL SELECT parent_id FROM {s}.history WHERE id = r.id LIMIT 1) a
		)
		DELETE FROM {part} WHERE ctid = ANY (ARRAY(SELECT e.at FROM expired e
			WHERE (e.parent_id IN (SELECT start FROM completed_path WHERE next IS NULL)) IS TRUE
				AND (e.parent_id IN (SELECT id FROM reopenable)) IS NOT TRUE
				AND (e.round = 0 OR coalesce(
					(SELECT true FROM {s}.dead_jobs c WHERE c.root_id = e.root_id AND c.parent_id = e.id LIMIT 1),
					(SELECT true FROM {s}.history c WHERE c.root_id = e.root_id AND c.parent_id = e.id LIMIT 1)) IS NULL)))`
)

// purgeHeld applies the period of [HeldHistory] to a range of pages, and returns the number of rows that it deleted. Parents keep
// their counts of children, from which a reopening or a rerun learns that results are missing, and refuses.
func purgeHeld(ctx context.Context, db *pgdb.DB, tx pgx.Tx, w *walk, page, end int64) (deleted int64, err error) {
	rows, err := tx.Query(ctx, PartitionSQL(db, lockCompletedSQL, w.name), pageAddress(page), pageAddress(end), pgdb.MicrosUp(w.held))
	if err != nil {
		return 0, err
	}
	roots, err := pgx.CollectRows(rows, pgx.RowTo[int64])
	if err != nil || len(roots) == 0 {
		return 0, err
	}
	for { // once for each level of the trees
		tag, err := tx.Exec(ctx, PartitionSQL(db, purgeHeldSQL, w.name), pageAddress(page), pageAddress(end), roots)
		if err != nil || tag.RowsAffected() == 0 {
			return deleted, err
		}
		deleted += tag.RowsAffected()
	}
}
