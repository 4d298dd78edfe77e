package browse

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Orphans counts the dead children of a job that is no longer in any table, because it was deleted or purged from the
// history.
type Orphans struct {
	ParentID tree.ID `db:"parent_id" json:"parent"`
	Dead     int64   `db:"dead"      json:"dead"`
}

// liveStatesSQL counts the live children of one parent (jobs_tree). It takes no locks.
const liveStatesSQL = `SELECT state, count(*) AS jobs FROM (
	SELECT state FROM {s}.jobs WHERE root_id = $1 AND parent_id = $2 LIMIT $3
) AS counted GROUP BY state`

// LiveStates counts live children of one parent by state. It counts up to limit of them; the parent's [storetype.Counters] have
// the totals.
func LiveStates(ctx context.Context, db *pgdb.DB, root, parent tree.ID, limit int) (map[tree.State]int64, error) {
	type stateCount struct {
		State tree.State `db:"state"`
		Jobs  int64      `db:"jobs"`
	}
	found, err := pgdb.QueryStructs[stateCount](ctx, db, liveStatesSQL, int64(root), int64(parent), limit)
	if err != nil {
		return nil, fmt.Errorf("count live children of job %d: %w", parent, err)
	}
	states := make(map[tree.State]int64, len(found))
	for _, count := range found {
		states[count.State] = count.Jobs
	}
	return states, nil
}

// orphansSQL reads at most $2 dead letters (dead_jobs_tree), and looks up their parents (jobs_pkey, dead_jobs_pkey,
// history_id). It takes no locks.
const orphansSQL = `SELECT parent_id, dead FROM (
	SELECT parent_id, count(*) AS dead FROM (
		SELECT parent_id FROM {s}.dead_jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL ORDER BY parent_id, id LIMIT $2::integer
	) d GROUP BY parent_id
) g
WHERE NOT EXISTS (SELECT FROM {s}.jobs WHERE id = g.parent_id) AND NOT EXISTS (SELECT FROM {s}.dead_jobs WHERE id = g.parent_id)
	AND NOT EXISTS (SELECT FROM {s}.history WHERE id = g.parent_id)
ORDER BY parent_id LIMIT $3::integer`

// CountOrphans counts a tree's dead letters whose parent no longer exists, for up to limit parents. It examines only the
// tree's first 10,000 dead letters.
func CountOrphans(ctx context.Context, db *pgdb.DB, root tree.ID, limit int) ([]Orphans, error) {
	out, err := pgdb.QueryStructs[Orphans](ctx, db, orphansSQL, int64(root), int32(10_000), int32(jobsql.PageSize(limit)))
	if err != nil {
		return nil, fmt.Errorf("list orphans of tree %d: %w", root, err)
	}
	return out, nil
}
