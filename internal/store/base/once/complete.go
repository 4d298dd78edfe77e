package once

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// deadJobsSQL reads the once-only jobs among the dead letters $1, using dead_jobs_pkey, without locks.
var deadJobsSQL = `SELECT ` + jobColumns + ` FROM unnest($1::bigint[]) AS b(id)
	CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs WHERE id = b.id AND once_ms IS NOT NULL OFFSET 0) j ` + withAncestors

// completeSQL records the jobs of [insertArgs] as the completions of their work, which answers the question about an interrupted job.
// It locks the rows in the order of their keys.
const completeSQL = insertWorkSQL + `done_by, done_in, done_at) SELECT ` + workValues + `, u.id, u.root, clock_timestamp()` + fromWorkSQL + `
	ON CONFLICT ON CONSTRAINT once_work_pkey DO UPDATE SET done_by = excluded.done_by, done_in = excluded.done_in, done_at = excluded.done_at,
		once_ms = excluded.once_ms, due_at = excluded.due_at, interrupted_at = NULL,
		begun_by = CASE WHEN w.interrupted_at IS NULL THEN w.begun_by END, begun_at = CASE WHEN w.interrupted_at IS NULL THEN w.begun_at END`

// CompleteByHand records that an operator has done the work of some locked dead letters, of which any may be once-only. Call it before
// they are moved. Errors: [payload.ErrDecrypt].
func CompleteByHand(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) error {
	var jobs []*job
	if err := pgdb.QueryTx(ctx, tx, db.SQL(deadJobsSQL), []any{ids}, scanJobs(&jobs)); err != nil || len(jobs) == 0 {
		return err
	}
	unreadable, err := identify(ctx, db, tx, jobs)
	if err != nil {
		return err
	}
	seen := map[work]bool{}
	var distinct []*job
	for _, j := range jobs {
		if unreadable[j] {
			return fmt.Errorf("the once-only work of job %d is known by encrypted args: %w", j.ID, payload.ErrDecrypt)
		}
		if !seen[j.work] {
			distinct = append(distinct, j)
		}
		seen[j.work] = true
	}
	return db.ExecTx(ctx, tx, completeSQL, insertArgs(distinct)...)
}
