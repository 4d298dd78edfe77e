package store

import (
	"context"
	"fmt"
	"strconv"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// ChildRow is one child in a list.
type ChildRow struct {
	Place       jobsql.Place `db:"place"`
	ID          tree.ID      `db:"id"`
	Kind        string       `db:"kind"`
	State       tree.State   `db:"state"`
	Queue       string       `db:"queue"`
	ChildKey    string       `db:"child_key"` // "": none
	Held        bool         `db:"held"`      // on hold; for an ended or dead job, as of its end
	Closing     string       `db:"closing"`   // as in [JobRow]
	Round       int          `db:"round"`     // above zero: it has, or had, children of its own
	Attempt     int          `db:"attempt"`
	MaxAttempts int          `db:"max_attempts"`
	Reason      tree.Reason  `db:"reason"` // of a dead letter
	jobsql.Counters
	// LastError is the first 500 characters of the reason why the job died or was cancelled or, for a live job, of its
	// latest error since it was inserted or restored. It is empty if there is none.
	LastError string `db:"last_error"`
}

// childColumns reads what the three tables have in common.
const childColumns = `id, kind, state, queue, coalesce(child_key, '') AS child_key, held, coalesce(closing, '') AS closing, round, attempt, max_attempts,
	pending, completed, dead, cancelled, removed`

// childRange is the part of an index on (root_id, parent_id, id) that has the children of $2 in tree $1 above $3.
const childRange = `WHERE root_id = $1::bigint AND parent_id IS NOT NULL AND (parent_id, id) > ($2::bigint, $3::bigint) AND parent_id <= $2::bigint
		ORDER BY parent_id, id LIMIT $4`

// childrenInOrder selects all children, in an order that the primary key cannot provide; see childrenSQL.
const childrenInOrder = `WHERE root_id = $1::bigint AND parent_id BETWEEN $2::bigint AND $2::bigint ORDER BY parent_id, id`

// lastErrorSQL selects the last error of child p: the one it ended with, or else the one in e.
var lastErrorSQL = `coalesce(left(` + jobsql.RedactText("coalesce(p.error, e.error)", "p.queue") + `, ` + strconv.Itoa(pgdb.MaxLastErrorLength) + `), '') AS last_error`

// childrenSQL merges three ranges that are already in id order, each limited to the page size: jobs_tree,
// dead_jobs_tree, and each partition's history_tree. They are ordered by parent too, because with root_id = $1 AND
// parent_id = $2 the primary key would also provide the order, and the planner might scan all jobs. The upper bound is
// on the parent alone, because a row comparison ends a scan only by its first column. The last error is looked up only
// for the returned rows (job_errors_job). It takes no locks.
var childrenSQL = `SELECT place, ` + childColumns + `, reason, ` + lastErrorSQL + `
FROM (
	(SELECT 'live' AS place, ` + childColumns + `, '' AS reason, NULL AS error,
		CASE WHEN attempt + lost > 0 THEN coalesce(age_from, created_at) END AS errors_from
	FROM {s}.jobs ` + childRange + `)
	UNION ALL
	(SELECT 'dead', ` + childColumns + `, reason, error, NULL
	FROM {s}.dead_jobs ` + childRange + `)
	UNION ALL
	(SELECT 'history', ` + childColumns + `, '', error, NULL
	FROM {s}.history ` + childRange + `)
	ORDER BY id LIMIT $4
) p
LEFT JOIN LATERAL (
	SELECT error FROM {s}.job_errors WHERE job_id = p.id AND at >= p.errors_from ORDER BY at DESC LIMIT 1
) e ON true
ORDER BY id`

// Children lists the children of one parent in a tree, live, dead and finished, oldest first, from the first
// id above after (zero: from the start). limit is 1 to MaxPage; zero: DefaultPage. It also returns the
// after of the next page; zero when there is none. A parent that does not exist has no children.
func (s *Store) Children(ctx context.Context, root, parent, after tree.ID, limit int) ([]ChildRow, tree.ID, error) {
	limit = jobsql.PageSize(limit)
	out, err := pgdb.QueryStructs[ChildRow](ctx, s.db, childrenSQL, int64(root), int64(parent), int64(after), limit+1)
	if err != nil {
		return nil, 0, fmt.Errorf("read children of job %d: %w", parent, err)
	}
	out, next := jobsql.Page(out, limit, func(c ChildRow) tree.ID { return c.ID })
	return out, next, nil
}
