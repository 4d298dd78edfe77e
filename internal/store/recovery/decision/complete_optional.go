package decision

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// No parent reads the result of an optional step whose run has completed. Completing the step still clears the run's mark, and meets
// the needs of other pipelines. Nor does any parent read that of an undecided job, if it has tolerated the job or was cancelled.
// Completing the job still records that its work has happened.

const (
	// outlivingSQL uses dead_jobs_pkey and history_id, without locks.
	outlivingSQL = `SELECT u.id FROM unnest($1::bigint[]) AS u(id) WHERE (SELECT ` + jobsql.OutlivesRun + ` FROM {s}.dead_jobs WHERE id = u.id)`

	// dropResultsSQL drops the results that were stored for the ended parents $1. It uses results_pkey.
	dropResultsSQL = `DELETE FROM {s}.results WHERE parent_id = ANY ($1::bigint[])`

	// countInEndedRunSQL counts a step as completed in the history of its root $1, and drops the result that was stored for that root.
	// It uses history_id and results_pkey. A retry locks the root before the step, so this must not wait for the root.
	countInEndedRunSQL = `WITH dropped AS (` + dropResultsSQL + `)
		UPDATE {s}.history SET dead = dead - 1, tolerate_count = greatest(tolerate_count - 1, 0), completed = completed + 1
		WHERE id = (SELECT id FROM {s}.history WHERE id = ANY ($1::bigint[]) LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id`
)

func (e entry) hasEndedParent() bool { return e.parent != 0 && e.parentState == "" }

// findOutliving returns the entries that are optional steps of completed runs.
func findOutliving(ctx context.Context, b *batch) (map[int64]bool, error) {
	var ids []int64
	for _, e := range b.entries {
		if e.hasEndedParent() {
			ids = append(ids, e.id)
		}
	}
	if ids == nil {
		return nil, nil
	}
	ids, err := b.db.QueryIDsTx(ctx, b.tx, outlivingSQL, ids)
	return pgdb.SetOf(ids), err
}

// countInEndedRuns follows the completion of such entries.
func countInEndedRuns(ctx context.Context, b *batch, outliving map[int64]bool) error {
	for _, e := range b.entries {
		if !e.hasEndedParent() {
			continue
		}
		if !outliving[e.id] { // its parent stays as it has ended
			if err := b.db.ExecTx(ctx, b.tx, dropResultsSQL, []int64{e.parent}); err != nil {
				return err
			}
			continue
		}
		switch counted, err := b.db.QueryIDsTx(ctx, b.tx, countInEndedRunSQL, []int64{e.parent}); {
		case err != nil:
			return err
		case len(counted) == 0:
			return pgdb.ErrTreeChanged
		}
	}
	return nil
}
