package store

import (
	"context"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// LiveFilter selects the live jobs to list. The zero value selects all.
type LiveFilter struct {
	Queue string     // "": any
	Kind  string     // "": any
	State tree.State // "": any
	Tags  []string   // all must be present; empty: any
	Held  bool       // only jobs on hold
	After tree.ID    // the id returned with the previous page; zero: from the oldest
	Limit int        // 1 to MaxPage; zero: DefaultPage

	// A job must have one of the values in each of these lists. Nil matches any, and an empty non-nil list matches none.
	Queues []string
	Kinds  []string
	States []tree.State
}

// LiveRow is one live job in a list.
type LiveRow struct {
	ChildRow
	RootID    tree.ID       `db:"root_id"`
	WorkerID  tree.WorkerID `db:"worker_id"` // zero: not running
	CreatedAt time.Time     `db:"created_at"`
	Age       time.Duration `db:"age"`  // since CreatedAt
	Runs      time.Duration `db:"runs"` // time since the attempt started; zero: not running
}

// liveSQL scans jobs_pkey until the page is full, which reads all of it if few jobs match. The last error is looked up
// only for the returned rows (job_errors_job). It takes no locks.
var liveSQL = `SELECT 'live' AS place, ` + childColumns + `, '' AS reason, root_id, coalesce(worker_id, 0) AS worker_id, created_at, ` + pgdb.Nanos("now() - created_at") + ` AS age,
	CASE WHEN state = 'running' THEN coalesce(` + pgdb.Nanos("now() - started_at") + `, 0) ELSE 0 END AS runs, ` + lastErrorSQL + `
FROM (
	SELECT *, NULL AS error, CASE WHEN attempt + lost > 0 THEN coalesce(age_from, created_at) END AS errors_from FROM {s}.jobs
	WHERE id > $1::bigint AND ($2::text = '' OR queue = $2::text) AND ($3::text = '' OR kind = $3::text) AND ($4::text = '' OR state = $4::text)
		AND ($6::text[] IS NULL OR tags @> $6::text[]) AND (NOT $7::boolean OR held)
		AND ($8::text[] IS NULL OR queue = ANY ($8::text[])) AND ($9::text[] IS NULL OR kind = ANY ($9::text[]))
		AND ($10::text[] IS NULL OR state = ANY ($10::text[]))
	ORDER BY id LIMIT $5::integer
) p
LEFT JOIN LATERAL (
	SELECT error FROM {s}.job_errors WHERE job_id = p.id AND at >= p.errors_from ORDER BY at DESC LIMIT 1
) e ON true
ORDER BY id`

// LiveJobs lists live jobs, whatever tree they are in, the oldest first, and returns the After of the next
// page; zero when there is none.
func (s *Store) LiveJobs(ctx context.Context, f LiveFilter) ([]LiveRow, tree.ID, error) {
	for what, words := range map[string][]string{
		"queue": append([]string{f.Queue}, f.Queues...), "kind": append([]string{f.Kind}, f.Kinds...),
		"state": append(pgdb.Strings(f.States), string(f.State)), "tag": f.Tags,
	} {
		for _, word := range words {
			if err := jobsql.CheckSearchTerm(what, word); err != nil {
				return nil, 0, fmt.Errorf("list jobs: %w", err)
			}
		}
	}
	if len(f.Tags) == 0 {
		f.Tags = nil
	}
	limit := jobsql.PageSize(f.Limit)
	out, err := pgdb.QueryStructs[LiveRow](ctx, s.db, liveSQL, int64(f.After), f.Queue, f.Kind, string(f.State), int32(limit+1), f.Tags, f.Held,
		f.Queues, f.Kinds, pgdb.Strings(f.States))
	if err != nil {
		return nil, 0, fmt.Errorf("list jobs: %w", err)
	}
	out, next := jobsql.Page(out, limit, func(r LiveRow) tree.ID { return r.ID })
	return out, next, nil
}
