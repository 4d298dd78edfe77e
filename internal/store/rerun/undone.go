package rerun

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// undoneSQL lists the undo jobs of tree $1 and of the trees that share results with it through reruns, and whether each has yet to
// end. It uses audit_tree and the primary keys, without locks.
const undoneSQL = `WITH RECURSIVE related AS (
		SELECT $1::bigint AS root
		UNION SELECT a.other FROM related r CROSS JOIN LATERAL (
			SELECT coalesce(detail ->> 'from', detail ->> 'to')::bigint AS other FROM {s}.audit
			WHERE root_id = r.root AND CASE WHEN action = 'rerun' THEN detail ->> 'reused' <> '0' END OFFSET 0) a
	)
	SELECT r.root, f.job_id, coalesce((SELECT true FROM {s}.jobs WHERE id = f.job_id), (SELECT true FROM {s}.dead_jobs WHERE id = f.job_id), false)
	FROM related r CROSS JOIN LATERAL (SELECT job_id FROM {s}.failures WHERE root_id = r.root AND undoes AND NOT retried OFFSET 0) f`

// checkNotUndone refuses to build on work that a failure job has undone, or to repeat it while that job may still undo it.
func checkNotUndone(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root *job) error {
	return pgdb.QueryTx(ctx, tx, db.SQL(undoneSQL), []any{int64(root.ID)}, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var failed, undo tree.ID
		var unfinished bool
		switch err := row.Scan(&failed, &undo, &unfinished); {
		case err != nil:
			return err
		case unfinished:
			return refuse("failure job %d has not finished undoing the work of tree %d; wait for it, or retry it if it is dead", undo, failed)
		case root.next.action != repeat:
			return refuse("failure job %d has undone the work of tree %d, so no result can be reused; rerun the whole tree", undo, failed)
		}
		return nil
	}))
}
