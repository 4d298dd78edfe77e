package control

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

func checkScope(s storetype.Scope) error {
	switch s {
	case storetype.ScopeJob, storetype.ScopeBranch, storetype.ScopeTree:
		return nil
	}
	return fmt.Errorf("coppice: invalid scope %q: expected %q, %q or %q", clip.String(string(s), 40), storetype.ScopeJob, storetype.ScopeBranch, storetype.ScopeTree)
}

// ScopeCounts counts the live jobs that an operation would affect.
type ScopeCounts struct {
	RootID    tree.ID `json:"root_id"`
	Jobs      int     `json:"jobs"` // the total of the next four
	Ready     int     `json:"ready"`
	Scheduled int     `json:"scheduled"`
	Running   int     `json:"running"`
	Waiting   int     `json:"waiting"`
	Held      int     `json:"held"` // jobs on hold, in any state
}

// CountScope counts the jobs that an operation with this scope would affect now. It reads each of them, using jobs_tree and
// jobs_pkey, and takes no locks. Errors: [*storetype.NotLiveError].
func CountScope(ctx context.Context, db *pgdb.DB, id tree.ID, scope storetype.Scope) (ScopeCounts, error) {
	root, err := scopeRoot(ctx, db, id, scope)
	out := ScopeCounts{RootID: root}
	if err != nil {
		return out, err
	}
	err = db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{
		SQL:  db.SQL(`SELECT state, held, count(*) FROM (` + scopeSQL[scope] + `) AS in_scope GROUP BY state, held`),
		Args: []any{int64(id), int64(root)},
		Rows: func(rows pgx.Rows) error {
			out = ScopeCounts{RootID: root}
			var state tree.State
			var held bool
			var n int
			return pgdb.ScanEach([]any{&state, &held, &n}, func() {
				out.Jobs += n
				if held {
					out.Held += n
				}
				switch state {
				case tree.Ready:
					out.Ready += n
				case tree.Scheduled:
					out.Scheduled += n
				case tree.Running:
					out.Running += n
				default:
					out.Waiting += n
				}
			})(rows)
		},
	})
	if err != nil {
		return out, fmt.Errorf("count jobs: %w", err)
	}
	if out.Jobs == 0 {
		return out, &storetype.NotLiveError{ID: root, Tree: true}
	}
	return out, nil
}

// scopeRoot checks the scope and finds the job's tree. Errors: *NotLiveError.
func scopeRoot(ctx context.Context, db *pgdb.DB, id tree.ID, scope storetype.Scope) (tree.ID, error) {
	if err := checkScope(scope); err != nil {
		return 0, err
	}
	if scope == storetype.ScopeTree {
		return rootOf(ctx, db, id)
	}
	job, err := readLiveJob(ctx, db, id)
	return job.root, err
}

// rootOf finds the tree of a job in any state.
func rootOf(ctx context.Context, db *pgdb.DB, id tree.ID) (tree.ID, error) {
	job, err := jobsql.ReadJob(ctx, db, id)
	switch {
	case errors.Is(err, jobsql.ErrNotFound):
		return id, &storetype.NotLiveError{ID: id}
	case err != nil:
		return 0, err
	}
	return job.RootID, nil
}

// liveJob holds what an operation on a job needs to know first.
type liveJob struct {
	root        tree.ID
	pending     int
	terminating bool
}

// readLiveJob uses jobs_pkey and takes no lock. Errors: *NotLiveError.
func readLiveJob(ctx context.Context, db *pgdb.DB, id tree.ID) (job liveJob, err error) {
	err = db.Batch(ctx, pgdb.TxOptions{Reset: func() { job = liveJob{} }}, pgdb.Step{
		SQL:  db.SQL(`SELECT root_id, pending, closing IS NOT NULL FROM {s}.jobs WHERE id = $1::bigint`),
		Args: []any{int64(id)}, Rows: pgdb.ScanRow(&job.root, &job.pending, &job.terminating),
	})
	if err != nil {
		return liveJob{}, fmt.Errorf("read job %d: %w", id, err)
	}
	if job.root != 0 {
		return job, nil
	}
	ended, err := jobsql.ReadJob(ctx, db, id)
	switch {
	case errors.Is(err, jobsql.ErrNotFound):
		return job, &storetype.NotLiveError{ID: id}
	case err != nil:
		return job, err
	}
	return job, &storetype.NotLiveError{ID: id, State: ended.State}
}

// scopeSQL lists the live jobs of a scope: $1 is the job, $2 its tree. It uses jobs_pkey and jobs_tree.
var scopeSQL = map[storetype.Scope]string{
	storetype.ScopeJob: `SELECT id, root_id, state, held, hold_below, priority, run_at FROM {s}.jobs WHERE id = $1::bigint AND $2::bigint IS NOT NULL`,
	storetype.ScopeBranch: `WITH RECURSIVE branch AS (
		SELECT id, root_id, state, held, hold_below, priority, run_at, pending FROM {s}.jobs WHERE id = $1::bigint
		UNION ALL
		SELECT c.* FROM branch b CROSS JOIN LATERAL (
			SELECT id, root_id, state, held, hold_below, priority, run_at, pending FROM {s}.jobs c
			WHERE c.root_id = $2::bigint AND c.parent_id = b.id OFFSET 0) c
		WHERE b.pending > 0
	) SELECT id, root_id, state, held, hold_below, priority, run_at FROM branch`,
	storetype.ScopeTree: `SELECT id, root_id, state, held, hold_below, priority, run_at FROM {s}.jobs WHERE id = $2::bigint AND $1::bigint IS NOT NULL
		UNION ALL
		SELECT id, root_id, state, held, hold_below, priority, run_at FROM {s}.jobs WHERE root_id = $2::bigint AND parent_id IS NOT NULL`,
}
