package store

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// TreeTotals holds the number of a tree's jobs at every depth, including its root. In a tree of several levels, ended
// jobs whose history is not kept are missing.
type TreeTotals struct {
	Live      int64 // in any live state
	Completed int64
	Cancelled int64
	Dead      int64 // in the dead-letter queue
	More      bool  // the tree is too large to count in full, so these are lower bounds
}

// pageCountCap is how many rows of each table one page of trees counts, in equal shares.
const pageCountCap = 1_000_000

// totalsSQL counts the jobs of the trees $1, in that order, as treeCountsSQL does for one, with at most $2 members from
// each table. It needs no live job's state, so a one-level tree is counted from its root's counters alone. It takes no
// locks.
var totalsSQL = `SELECT t.* FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
	WITH ` + treeRootSQL("u.root") + `, counted AS (
		SELECT state, 1::bigint AS n, '' AS place FROM root
		UNION ALL SELECT c.*, '' FROM flat,
			LATERAL (VALUES ('live', pending), ('completed', completed), ('dead', dead), ('cancelled', cancelled)) c
		UNION ALL SELECT 'live', count(*), 'live' FROM ` + countedMembers("jobs") + `
		UNION ALL SELECT 'dead', count(*), 'dead' FROM ` + countedMembers("dead_jobs") + `
		UNION ALL SELECT c.*, 'history' FROM (
			SELECT count(*) AS ended, count(*) FILTER (WHERE state = 'completed') AS completed FROM ` + countedMembers("history") + `) h,
			LATERAL (VALUES ('completed', completed), ('cancelled', ended - completed)) c
	)
	SELECT coalesce(sum(n) FILTER (WHERE state NOT IN ('completed', 'cancelled', 'dead')), 0)::bigint,
		sum(n) FILTER (WHERE state = 'completed')::bigint, sum(n) FILTER (WHERE state = 'cancelled')::bigint,
		sum(n) FILTER (WHERE state = 'dead')::bigint,
		greatest(max(n) FILTER (WHERE place <> ''), sum(n) FILTER (WHERE place = 'history')) >= $2::bigint
	FROM counted
) t`

// countedMembers selects the members that totalsSQL counts in one table.
func countedMembers(table string) string {
	return `(SELECT state FROM {s}.` + table + ` WHERE root_id = u.root AND parent_id IS NOT NULL AND NOT EXISTS (SELECT FROM flat)
		ORDER BY parent_id, id LIMIT $2::bigint) m`
}

// countTotals sets the Totals of a page of trees.
func (s *Store) countTotals(ctx context.Context, trees []TreeRow) error {
	if len(trees) == 0 {
		return nil
	}
	roots := make([]int64, len(trees))
	for i := range trees {
		roots[i] = int64(trees[i].RootID)
	}
	totals, err := pgdb.QueryAll(ctx, s.db, pgdb.TxOptions{}, pgx.RowToStructByPos[TreeTotals],
		totalsSQL, roots, int64(min(TreeCountCap, pageCountCap/len(trees))+1))
	for i := range totals {
		trees[i].Totals = totals[i]
	}
	return err
}
