package store

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// Orphans counts the dead children of a job that is no longer in any table, because it was deleted or purged from the
// history.
type Orphans struct {
	ParentID tree.ID `db:"parent_id" json:"parent"`
	Dead     int64   `db:"dead"      json:"dead"`
}

// orphansSQL reads at most $2 dead letters by dead_jobs_tree, and looks for each of their parents by
// jobs_pkey, dead_jobs_pkey and history_id. No locks.
const orphansSQL = `SELECT parent_id, dead FROM (
	SELECT parent_id, count(*) AS dead FROM (
		SELECT parent_id FROM {s}.dead_jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL ORDER BY parent_id, id LIMIT $2::integer
	) d GROUP BY parent_id
) g
WHERE NOT EXISTS (SELECT FROM {s}.jobs WHERE id = g.parent_id) AND NOT EXISTS (SELECT FROM {s}.dead_jobs WHERE id = g.parent_id)
	AND NOT EXISTS (SELECT FROM {s}.history WHERE id = g.parent_id)
ORDER BY parent_id LIMIT $3::integer`

// Orphans counts a tree's dead letters whose parent no longer exists, for up to limit parents. It examines only the
// tree's first 10,000 dead letters.
func (s *Store) Orphans(ctx context.Context, root tree.ID, limit int) ([]Orphans, error) {
	out, err := pgdb.QueryStructs[Orphans](ctx, s.db, orphansSQL, int64(root), int32(10_000), int32(jobsql.PageSize(limit)))
	if err != nil {
		return nil, fmt.Errorf("list orphans of tree %d: %w", root, err)
	}
	return out, nil
}
