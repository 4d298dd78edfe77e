package onfailure

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// A new run of a pipeline file repairs a failed one if it has the same params, although no record links the two. Params may be
// encrypted, so these functions only list the runs, and a worker compares them. The lists take no locks.

// Run is the root of a run of a pipeline file.
type Run struct {
	ID        tree.ID
	Args      []byte // as stored
	Meta      []byte // has the run's tick
	CreatedAt time.Time
}

// Unhandled is a failed run whose failure job is live or dead.
type Unhandled struct {
	Run
	Job       tree.ID
	Cancelled bool // the failure is a cancellation
	JobFailed bool // the job has died, or has had a failed attempt
}

// unhandledSQL completes a query of the failures f of the kind $1. A failure job has the tick of its run. It uses the primary keys,
// history_id, dead_jobs_tree and audit_tree.
const unhandledSQL = ` SELECT f.root_id, r.args, j.meta, r.created_at, f.job_id, f.reason = 'cancelled',
		j.attempt > (j.state = 'running')::integer OR coalesce((SELECT true FROM {s}.dead_jobs WHERE root_id = f.job_id LIMIT 1),
			(SELECT true FROM {s}.audit WHERE root_id = f.job_id AND action IN ('restore', 'rerun') LIMIT 1), false)
	FROM f CROSS JOIN LATERAL (SELECT id, meta, attempt, state FROM {s}.jobs WHERE id = f.job_id
		UNION ALL SELECT id, meta, attempt, state FROM {s}.dead_jobs WHERE id = f.job_id LIMIT 1) j
	CROSS JOIN LATERAL (` + failedRootSQL + `) r
	WHERE f.repaired_by IS NULL AND coalesce(f.kind = $1::text, true) AND r.kind = $1::text`

// ListUnhandled returns such runs of one kind. No index has the kind, so it examines only the latest 10,000 failures.
func ListUnhandled(ctx context.Context, db *pgdb.DB, kind string) ([]Unhandled, error) {
	return listUnhandled(ctx, db, `ORDER BY root_id DESC LIMIT 10000`, kind)
}

// FindUnhandled is [ListUnhandled] for one run.
func FindUnhandled(ctx context.Context, db *pgdb.DB, kind string, root tree.ID) ([]Unhandled, error) {
	return listUnhandled(ctx, db, `WHERE root_id = $2::bigint`, kind, int64(root))
}

func listUnhandled(ctx context.Context, db *pgdb.DB, clause string, args ...any) ([]Unhandled, error) {
	text := `WITH f AS (SELECT * FROM {s}.failures ` + clause + `)` + unhandledSQL
	found, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgx.RowToStructByPos[Unhandled], text, args...)
	if err != nil {
		return nil, fmt.Errorf("list failed runs: %w", err)
	}
	return found, nil
}

// laterRunsSQL uses jobs_roots and history_roots.
const laterRunsSQL = `SELECT id, args, meta, created_at, true FROM {s}.history
	WHERE parent_id IS NULL AND round > 0 AND id > $2::bigint AND kind = $1::text AND state = 'completed'
	UNION ALL SELECT id, args, meta, created_at, false FROM {s}.jobs
	WHERE parent_id IS NULL AND round > 0 AND id > $2::bigint AND kind = $1::text AND closing IS NULL`

// EachLaterRun calls each for the live and the completed runs of a kind that were inserted after a root.
func EachLaterRun(ctx context.Context, db *pgdb.DB, kind string, root tree.ID, each func(run Run, completed bool)) error {
	var run Run
	var completed bool
	read := pgdb.ScanEach([]any{&run.ID, &run.Args, &run.Meta, &run.CreatedAt, &completed}, func() { each(run, completed) })
	if err := pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(laterRunsSQL), []any{kind, int64(root)}, read); err != nil {
		return fmt.Errorf("list the runs after %d: %w", root, err)
	}
	return nil
}

// recordRepairSQL locks one row of failures, by the primary key. It leaves a run that has failed again since it was read.
const recordRepairSQL = `UPDATE {s}.failures SET repaired_by = $3::bigint WHERE root_id = $1::bigint AND job_id = $2::bigint AND repaired_by IS NULL`

// RecordRepair records that another run has done the work of a failed one, which supersedes its failure job.
func RecordRepair(ctx context.Context, db *pgdb.DB, failed Unhandled, by tree.ID) error {
	if err := db.ExecTx(ctx, db.Autocommit(), recordRepairSQL, int64(failed.ID), int64(failed.Job), int64(by)); err != nil {
		return fmt.Errorf("record the repair of run %d: %w", failed.ID, err)
	}
	return nil
}
