package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// NotableChild is a child as [Store.NotableChildren] lists it.
type NotableChild struct {
	ChildRow
	Stalled bool `db:"stalled"` // blocked by a dead child of its own
}

const (
	notableLive    = 2_000  // live children examined, oldest first
	notableRunning = 10_000 // running jobs, from all trees, searched for children
)

// notableSQL ranks the children of one parent. No index has this order, so it sorts a subset of the live children: the
// oldest (jobs_tree), the stalled (jobs_stalled) and the running (jobs_running). It reads one page of results from
// dead_jobs_tree and from each partition's history_tree. The last error is looked up only for the returned rows. It
// takes no locks.
var notableSQL = `WITH live AS MATERIALIZED (
	(SELECT id FROM {s}.jobs ` + childrenInOrder + ` LIMIT $4)
	UNION
	(SELECT id FROM {s}.jobs WHERE root_id = $1 AND parent_id = $2 AND state = 'waiting' AND stalled_at IS NOT NULL ORDER BY stalled_at LIMIT $3)
	UNION
	(SELECT id FROM (
		SELECT id, root_id, parent_id FROM {s}.jobs WHERE state = 'running' ORDER BY worker_id, id LIMIT $5
	) r WHERE root_id = $1 AND parent_id = $2 ORDER BY id LIMIT $3)
)
SELECT place, ` + childColumns + `, reason, stalled,
	` + lastErrorSQL + `
FROM (
	(SELECT 'dead' AS place, ` + childColumns + `, reason, false AS stalled, error,
		NULL::timestamptz AS errors_from, 0 AS rank
	FROM {s}.dead_jobs ` + childrenInOrder + ` LIMIT $3)
	UNION ALL
	(SELECT 'live', ` + childColumns + `, '', ` + jobsql.Stalled + `, NULL,
		CASE WHEN attempt + lost > 0 THEN coalesce(age_from, created_at) END,
		CASE WHEN ` + jobsql.Stalled + ` THEN 1 WHEN state = 'running' THEN 2 WHEN state = 'waiting' THEN 3
			WHEN attempt + lost > 0 THEN 4 WHEN state = 'ready' THEN 5 ELSE 6 END AS rank
	FROM live l(child) CROSS JOIN LATERAL (SELECT * FROM {s}.jobs WHERE id = l.child OFFSET 0) j ORDER BY rank, id LIMIT $3)
	UNION ALL
	(SELECT 'history', ` + childColumns + `, '', false, error, NULL, 7
	FROM {s}.history ` + childrenInOrder + ` LIMIT $3)
	ORDER BY rank, id LIMIT $3
) p
LEFT JOIN LATERAL (
	SELECT error FROM {s}.job_errors WHERE job_id = p.id AND at >= p.errors_from ORDER BY at DESC LIMIT 1
) e ON true
ORDER BY rank, id`

// NotableChildren lists the children of one parent in order of interest: dead, stalled, running, other waiting
// finalizers, retrying after a failure, ready, scheduled and ended, each oldest first. limit is 1 to MaxPage, or zero
// for DefaultPage. A result shorter than limit is complete. Of the live children, it considers only the oldest 2,000
// and those that are stalled or running.
func (s *Store) NotableChildren(ctx context.Context, root, parent tree.ID, limit int) ([]NotableChild, error) {
	out, err := pgdb.QueryStructs[NotableChild](ctx, s.db, notableSQL, int64(root), int64(parent), jobsql.PageSize(limit), notableLive, notableRunning)
	if err != nil {
		return nil, fmt.Errorf("read notable children of job %d: %w", parent, err)
	}
	return out, nil
}

// stateCount is a row of liveStatesSQL.
type stateCount struct {
	State tree.State
	Jobs  int64
}

// liveStatesSQL reads the live children of one parent, by jobs_tree. No locks.
const liveStatesSQL = `SELECT state, count(*) FROM (
	SELECT state FROM {s}.jobs WHERE root_id = $1 AND parent_id = $2 LIMIT $3
) AS counted GROUP BY state`

// LiveStates counts live children of one parent by state. It counts at most most of them; the parent's
// [Counters] have the totals.
func (s *Store) LiveStates(ctx context.Context, root, parent tree.ID, most int) (map[tree.State]int64, error) {
	found, err := pgdb.QueryAll(ctx, s.db, pgdb.TxOptions{}, pgx.RowToStructByPos[stateCount], liveStatesSQL, int64(root), int64(parent), most)
	if err != nil {
		return nil, fmt.Errorf("count live children of job %d: %w", parent, err)
	}
	states := make(map[tree.State]int64, len(found))
	for _, one := range found {
		states[one.State] = one.Jobs
	}
	return states, nil
}
