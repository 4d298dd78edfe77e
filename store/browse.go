package store

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/tree"
)

// JobSummary is a live, dead or finished job in a list.
type JobSummary struct {
	ChildRow
	RootID    tree.ID    `db:"root_id"`
	ParentID  tree.ID    `db:"parent_id"` // zero: a root
	CreatedAt time.Time  `db:"created_at"`
	StartedAt *time.Time `db:"started_at"` // of the latest attempt; nil: none is recorded
	EndedAt   *time.Time `db:"ended_at"`   // nil: it is live
	Progress  *float32   `db:"progress"`   // 0 to 1; nil: none was reported
}

const summaryColumns = `root_id, coalesce(parent_id, 0) AS parent_id, created_at, started_at, progress, `

// summariesSQL looks up the jobs $1 (jobs_pkey, dead_jobs_pkey, history_id). It takes no locks.
var summariesSQL = sync.OnceValue(func() string {
	return `SELECT place, ` + summaryColumns + childColumns + `, reason, ended_at, skipped, ` + lastErrorSQL + `
FROM unnest($1::bigint[]) WITH ORDINALITY w (job, n) CROSS JOIN LATERAL (
	SELECT 'live' AS place, ` + summaryColumns + storedChildColumns + `, '' AS reason, NULL::timestamptz AS ended_at, NULL AS error,
		` + errorsFrom + ` AS errors_from, false AS skipped FROM {s}.jobs WHERE id = w.job
	UNION ALL SELECT 'dead', ` + summaryColumns + storedChildColumns + `, reason, failed_at, error, NULL, false
		FROM {s}.dead_jobs WHERE id = w.job
	UNION ALL SELECT 'history', ` + summaryColumns + storedChildColumns + `, '', finished_at, error, NULL, skipped
		FROM {s}.history WHERE id = w.job
	LIMIT 1
) p ` + lastErrorJoin + ` ORDER BY n`
})

// Summaries reads the given jobs, in that order, and omits those that do not exist.
func (s *Store) Summaries(ctx context.Context, ids []tree.ID) ([]JobSummary, error) {
	out, err := pgdb.QueryStructs[JobSummary](ctx, s.db, summariesSQL(), pgdb.Bigints(ids))
	if err != nil {
		return nil, fmt.Errorf("read %d jobs: %w", len(ids), err)
	}
	return out, nil
}

// Path returns a job's ancestors, topmost first, followed by the job. It starts below the root if an ancestor no longer
// exists, or to return no more than [MaxPage] jobs. Errors: [ErrNotFound].
func (s *Store) Path(ctx context.Context, id tree.ID) ([]JobSummary, error) {
	ids, err := browse.Path(ctx, s.db, id)
	if err != nil {
		return nil, fmt.Errorf("read ancestors of job %d: %w", id, err)
	}
	path, err := s.Summaries(ctx, ids)
	if err == nil && (len(path) == 0 || path[len(path)-1].ID != id) {
		return nil, fmt.Errorf("job %d: %w", id, ErrNotFound)
	}
	return path, err
}
