package jobsql

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// errorsSQL scans job_errors_job backward and sorts only rows with equal times. It takes no locks.
var errorsSQL = `SELECT at, ` + pgdb.Nanos("now() - at") + ` AS age, attempt, round, outcome,
	coalesce(worker_id, 0) AS worker_id, coalesce(app_version, '') AS app_version, ` + RedactText("error", queueOfJob) + ` AS error,
	coalesce(` + RedactText("stack", queueOfJob) + `, '') AS stack
FROM {s}.job_errors WHERE job_id = $1 ORDER BY at DESC, round DESC, attempt DESC LIMIT $2`

// errorsStep returns a step that reads a page of a job's errors.
func errorsStep(db *pgdb.DB, id tree.ID, limit int, into *[]storetype.AttemptError) pgdb.Step {
	read := pgdb.ScanRows(into, pgx.RowToStructByName[storetype.AttemptError])
	return pgdb.Step{SQL: db.SQL(errorsSQL), Args: []any{int64(id), PageSize(limit)}, Rows: read}
}

// ReadErrors lists a job's failed attempts, newest first, including those from before a restore. limit is 1 to MaxPage, or
// zero for DefaultPage. The list is empty for an unknown job or one without failures.
func ReadErrors(ctx context.Context, db *pgdb.DB, id tree.ID, limit int) (out []storetype.AttemptError, err error) {
	if err := db.Batch(ctx, pgdb.TxOptions{}, errorsStep(db, id, limit, &out), restoreNumbersStep(db, id, &out)); err != nil {
		return nil, fmt.Errorf("read errors of job %d: %w", id, err)
	}
	return out, nil
}
