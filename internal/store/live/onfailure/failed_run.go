package onfailure

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// FailedRun is the root of the tree whose failure has inserted a failure job.
type FailedRun struct {
	ID        tree.ID
	Kind      string // "": nothing but the id is left
	Args      []byte // as stored
	CreatedAt time.Time
}

// failedRootSQL reads the root of the failure f itself only if f has no copy, because it is older than those columns.
const failedRootSQL = `SELECT f.kind, f.args, f.created_at WHERE f.kind IS NOT NULL
	UNION ALL SELECT kind, args, created_at FROM {s}.jobs WHERE id = f.root_id
	UNION ALL SELECT kind, args, created_at FROM {s}.dead_jobs WHERE id = f.root_id
	UNION ALL SELECT kind, args, created_at FROM {s}.history WHERE id = f.root_id LIMIT 1`

// failedRunSQL uses the primary keys and history_id, without locks.
const failedRunSQL = `SELECT j.root_id, coalesce(r.kind, ''), r.args, coalesce(r.created_at, now())
	FROM {s}.failure_jobs j LEFT JOIN {s}.failures f USING (root_id) LEFT JOIN LATERAL (` + failedRootSQL + `) r ON true
	WHERE j.job_id = $1::bigint`

// FailedRunOf returns the zero value if a root is not a failure job. Unlike the job's metadata, this record cannot be written by an insert.
func FailedRunOf(ctx context.Context, db *pgdb.DB, root tree.ID) (FailedRun, error) {
	run, err := pgdb.QueryOne(ctx, db, pgdb.TxOptions{}, pgx.RowToStructByPos[FailedRun], failedRunSQL, int64(root))
	if err != nil && !errors.Is(err, pgx.ErrNoRows) {
		return run, fmt.Errorf("find the failed tree of job %d: %w", root, err)
	}
	return run, nil
}

// amongSQL uses failure_jobs_pkey, without locks.
const amongSQL = `SELECT root FROM unnest($1::bigint[]) AS u(root) WHERE (SELECT true FROM {s}.failure_jobs WHERE job_id = u.root)`

// Among returns those of the trees that are failure jobs, or reruns or detached parts of one.
func Among(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) ([]int64, error) {
	return db.QueryIDsTx(ctx, tx, amongSQL, roots)
}
