package browse

import (
	"context"
	"math"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// pathSQL follows at most $2 links from job $1 upward, by id.
var pathSQL = `WITH RECURSIVE path (id, n) AS (
	SELECT $1::bigint, 1
	UNION ALL
	SELECT j.parent_id, n + 1 FROM path p CROSS JOIN LATERAL ` + rowOf("parent_id", "p.id") + ` j
	WHERE j.parent_id IS NOT NULL AND n < $2::integer
)
SELECT id FROM path ORDER BY id`

// Path returns a job and its nearest ancestors, at most a page, topmost first. The first may no longer exist.
func Path(ctx context.Context, db *pgdb.DB, id tree.ID) ([]tree.ID, error) {
	ids, err := db.QueryIDs(ctx, pathSQL, int64(id), int32(jobsql.MaxPage))
	return toIDs(ids), err
}

// These statements read one entry of dead_jobs_tree.
const (
	deadBelowRoot   = `SELECT id FROM {s}.dead_jobs WHERE root_id = $1::bigint AND parent_id IS NOT NULL AND (parent_id, id) `
	nextDeadSQL     = deadBelowRoot + `> ($2::bigint, $3::bigint) ORDER BY parent_id, id LIMIT 1`
	previousDeadSQL = deadBelowRoot + `< ($2::bigint, $3::bigint) ORDER BY parent_id DESC, id DESC LIMIT 1`
)

// NextDead returns the dead letter below the root of a job's tree that follows or precedes the job, ordered by parent
// and id. The root is both before the first and after the last. It returns zero if there is none.
func NextDead(ctx context.Context, db *pgdb.DB, id tree.ID, backward bool) (tree.ID, error) {
	from, err := jobsql.ReadJob(ctx, db, id)
	if err != nil {
		return 0, err
	}
	query, parent := nextDeadSQL, int64(from.ParentID)
	if backward {
		if query = previousDeadSQL; parent == 0 {
			parent = math.MaxInt64
		}
	}
	ids, err := db.QueryIDs(ctx, query, int64(from.RootID), parent, int64(from.ID))
	if len(ids) == 0 {
		return 0, err
	}
	return tree.ID(ids[0]), err
}
