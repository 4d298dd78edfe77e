package once

import (
	"context"
	"fmt"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// deadJobsSQL reads the once-only jobs among the dead letters $1, using dead_jobs_pkey, without locks.
var deadJobsSQL = sync.OnceValue(func() string {
	return `SELECT ` + jobColumns + ` FROM unnest($1::bigint[]) AS b(id)
	CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs WHERE id = b.id AND once_ms IS NOT NULL OFFSET 0) j ` + withAncestors
})

// completeSQL records the jobs of [insertArgs] as the completions of their work, which answers the question about an interrupted job.
// It locks the rows in the order of their keys.
const completeSQL = insertWorkSQL + `done_by, done_in, done_at) SELECT ` + workValues + `, u.id, u.root, clock_timestamp()` + fromWorkSQL + `
	ON CONFLICT ON CONSTRAINT once_work_pkey DO UPDATE SET done_by = excluded.done_by, done_in = excluded.done_in, done_at = excluded.done_at,
		once_ms = excluded.once_ms, due_at = excluded.due_at, interrupted_at = NULL,
		begun_by = CASE WHEN w.interrupted_at IS NULL THEN w.begun_by END, begun_at = CASE WHEN w.interrupted_at IS NULL THEN w.begun_at END`

// CompleteByHand records that an operator has done the work of some locked dead letters, of which any may be once-only. Call it before
// they are moved. Errors: [payload.ErrDecrypt].
func CompleteByHand(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) error {
	jobs, unreadable, err := readDead(ctx, db, tx, ids)
	if err != nil || len(jobs) == 0 {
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

// Completion is the job that has done some work.
type Completion struct{ Job, Tree tree.ID }

// Answered returns those of some undecided dead letters whose work another job has completed meanwhile. They need no decision, since
// their retry would be skipped. It leaves out the jobs whose work is known by args that cannot be decrypted, and takes no locks.
func Answered(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) (map[tree.ID]Completion, error) {
	jobs, unreadable, err := readDead(ctx, db, tx, ids)
	jobs = pgdb.Without(jobs, func(j *job) bool { return unreadable[j] })
	if err != nil || len(jobs) == 0 {
		return nil, err
	}
	for _, read := range []func(context.Context, *pgdb.DB, pgdb.Tx, []*job) error{readRecords, readPastSteps, readRows} {
		if err := read(ctx, db, tx, jobs); err != nil {
			return nil, err
		}
	}
	answered := map[tree.ID]Completion{}
	for _, j := range jobs {
		if a := j.decide(); a.Verdict == Skip {
			answered[j.ID] = Completion{a.cause.job, a.cause.tree}
		}
	}
	return answered, nil
}

// readDead returns the once-only jobs among some dead letters, with their work as from [identify].
func readDead(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, ids []int64) (jobs []*job, unreadable map[*job]bool, err error) {
	if err := pgdb.QueryTx(ctx, tx, db.SQL(deadJobsSQL()), []any{ids}, scanJobs(&jobs)); err != nil || len(jobs) == 0 {
		return nil, nil, err
	}
	unreadable, err = identify(ctx, db, tx, jobs)
	return jobs, unreadable, err
}
