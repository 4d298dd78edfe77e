package store

import (
	"context"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// TreeCountCap is how many members of a tree [Store.TreeCounts] counts in each table before it gives up.
const TreeCountCap = 100_000

// TreeCounts holds the number of a tree's jobs, including its root, in each state.
type TreeCounts struct {
	States map[tree.State]int64 // states without jobs are omitted
	// More is set if a table has more than TreeCountCap of the tree's jobs, so the counts are lower bounds.
	More bool
}

// treeCount is one row of treeCountsSQL.
type treeCount struct {
	Place jobsql.Place `db:"place"` // the table whose members were counted; "": the root or its counters
	State tree.State   `db:"state"`
	Jobs  int64        `db:"jobs"`
}

// treeRootSQL returns two CTEs for the tree with the given id: root, read by primary key, and flat, which has the root's
// counters if they cover the whole tree. Any parent other than the root has a higher id, so one probe each of jobs_tree,
// dead_jobs_tree and history_tree detects a second level.
func treeRootSQL(id string) string {
	return strings.ReplaceAll(`root AS (
	SELECT state, pending, completed, dead, cancelled, true AS counts FROM {s}.jobs WHERE id = $1
	UNION ALL SELECT state, pending, completed, dead, cancelled, true FROM {s}.dead_jobs WHERE id = $1
	UNION ALL SELECT state, pending, completed, dead, cancelled, false FROM {s}.history WHERE id = $1
), flat AS MATERIALIZED (
	SELECT pending, completed, dead, cancelled FROM root
	WHERE counts
	AND NOT EXISTS (SELECT FROM {s}.jobs WHERE root_id = $1 AND parent_id > $1)
	AND NOT EXISTS (SELECT FROM {s}.dead_jobs WHERE root_id = $1 AND parent_id > $1)
	AND NOT EXISTS (SELECT FROM {s}.history WHERE root_id = $1 AND parent_id > $1)
)`, "$1", id)
}

// treeCountsSQL reads the root, and at most $2 members each from jobs_tree, dead_jobs_tree and history_tree, in index
// order so that no other plan is cheaper. In a one-level tree, ended children are counted from the root's counters. It
// takes no locks.
var treeCountsSQL = `WITH ` + treeRootSQL("$1") + `
SELECT '' AS place, state, 1::bigint AS jobs FROM root
UNION ALL
SELECT '', c.state, c.n FROM flat,
	LATERAL (VALUES ('completed', completed::bigint), ('dead', dead), ('cancelled', cancelled)) c (state, n)
WHERE c.n > 0
UNION ALL
SELECT 'live', state, count(*) FROM (
	SELECT state FROM {s}.jobs WHERE root_id = $1 AND parent_id IS NOT NULL ORDER BY parent_id, id LIMIT $2
) m GROUP BY state
UNION ALL
SELECT 'dead', state, count(*) FROM (
	SELECT state FROM {s}.dead_jobs WHERE root_id = $1 AND parent_id IS NOT NULL AND NOT EXISTS (SELECT FROM flat)
	ORDER BY parent_id, id LIMIT $2
) m GROUP BY state
UNION ALL
SELECT 'history', state, count(*) FROM (
	SELECT state FROM {s}.history WHERE root_id = $1 AND parent_id IS NOT NULL AND NOT EXISTS (SELECT FROM flat)
	ORDER BY parent_id, id LIMIT $2
) m GROUP BY state`

// TreeCounts counts a tree's jobs by state. In a one-level tree with a live or dead root, ended children are counted
// from the root's counters, which are exact, cost nothing, and include children whose history is gone. Otherwise it
// counts rows, at most TreeCountCap per table, which bounds the cost for any tree. The error wraps [ErrNotFound] if
// nothing is left of the tree.
func (s *Store) TreeCounts(ctx context.Context, root tree.ID) (TreeCounts, error) {
	rows, err := pgdb.QueryStructs[treeCount](ctx, s.db, treeCountsSQL, int64(root), TreeCountCap+1)
	if err == nil && len(rows) == 0 {
		err = jobsql.ErrNotFound
	}
	if err != nil {
		return TreeCounts{}, fmt.Errorf("count tree %d: %w", root, err)
	}
	counts := TreeCounts{States: map[tree.State]int64{}}
	read := map[jobsql.Place]int64{}
	for _, r := range rows {
		counts.States[r.State] += r.Jobs
		if read[r.Place] += r.Jobs; r.Place != "" && read[r.Place] > TreeCountCap {
			counts.More = true
		}
	}
	return counts, nil
}
