package endstate

import (
	"context"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// With one attempt, a pipeline file says that a step is not safe to repeat. If such a step was stopped while its program ran, it may
// run again, but a plan must say so.

// DiedInterrupted returns the condition that the dead letter with this alias is such a job.
func DiedInterrupted(job string) string {
	return interrupted(job, job+`.reason = 'lost' OR (`+job+`.reason IN ('fail_fast', 'by_hand') AND `+hasStarted(job)+`)`)
}

func hasStarted(job string) string {
	return job + `.attempt > 0 AND ` + job + `.started_at IS NOT NULL`
}

func interrupted(job, stopped string) string {
	return `CASE WHEN ` + job + `.max_attempts = 1 AND (` + stopped + `) THEN ` + jobsql.InPipelineFile(job) + ` ELSE false END`
}

// InterruptedJobs returns a query for those jobs in the trees $1. It uses history_tree and dead_jobs_tree, without locks.
func InterruptedJobs() string {
	return `SELECT j.*, u.root FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
		SELECT id, kind, started_at FROM {s}.history h WHERE root_id = u.root AND parent_id IS NOT NULL
			AND ` + interrupted("h", `h.state = 'cancelled' AND h.closing IS NOT NULL AND `+hasStarted("h")) + `
		UNION ALL SELECT id, kind, started_at FROM {s}.dead_jobs d WHERE root_id = u.root AND ` + DiedInterrupted("d") + ` OFFSET 0) j
	ORDER BY 1`
}

// WarnOfInterrupted returns one warning that names the interrupted jobs of some trees, or none if no such job runs again.
func WarnOfInterrupted(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []tree.ID, runs func(id tree.ID, kind string) bool) ([]string, error) {
	const maxNamed = 10
	var id tree.ID
	var kind string
	var names []string
	err := pgdb.QueryTx(ctx, tx, db.SQL(`SELECT id, kind FROM (`+InterruptedJobs()+`) i`), []any{pgdb.Bigints(roots)}, pgdb.ScanEach([]any{&id, &kind}, func() {
		if runs(id, kind) {
			names = append(names, fmt.Sprintf("job %d (%s)", id, kind))
		}
	}))
	if err != nil || len(names) == 0 {
		return nil, err
	}
	if more := len(names) - maxNamed; more > 0 {
		names = append(names[:maxNamed], fmt.Sprintf("and %d more", more))
	}
	return []string{"work with one attempt runs again, although it was interrupted and may be partly done: " + strings.Join(names, ", ")}, nil
}
