package schedule

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/control"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// endsIfSuperseded returns the condition that the root r is cancelled once a later tree replaces it. A cancellation must not start an
// undo job.
func endsIfSuperseded() string {
	return control.RootContinuesOnFailure() + ` AND NOT ` + jobsql.HasUndoJob + ` AND ` + control.HasStopped("r.id")
}

// stalledJobsSQL counts the live jobs of such roots among $1. It uses jobs_pkey, jobs_stalled and jobs_tree, without locks.
var stalledJobsSQL = sync.OnceValue(func() string {
	return `SELECT coalesce(sum(1 + (SELECT count(*) FROM {s}.jobs WHERE root_id = r.id AND parent_id IS NOT NULL)), 0)::bigint
	FROM unnest($1::bigint[]) AS u(root)
	CROSS JOIN LATERAL (SELECT * FROM {s}.jobs WHERE id = u.root OFFSET 0) r
	WHERE ` + endsIfSuperseded()
})

// countStalledJobs returns how many jobs [CancelSupersededRuns] would cancel if the trees were replaced now.
func countStalledJobs(ctx context.Context, db *pgdb.DB, roots []tree.ID) (jobs int64, err error) {
	err = pgdb.QueryTx(ctx, db.Autocommit(), db.SQL(stalledJobsSQL()), []any{pgdb.Bigints(roots)}, pgdb.ScanTxRow(&jobs))
	return jobs, err
}

// supersededRunsSQL reads jobs_stalled, and uses the primary keys, reruns_original and audit_tree, without locks. It leaves out a run
// that an operator has retried although it was superseded.
var supersededRunsSQL = sync.OnceValue(func() string {
	return `SELECT r.id FROM (SELECT DISTINCT root_id FROM {s}.jobs WHERE ` + jobsql.Stalled + `) t
	CROSS JOIN LATERAL (SELECT original_id FROM {s}.reruns WHERE root_id = t.root_id OFFSET 0) own
	CROSS JOIN LATERAL (SELECT * FROM {s}.jobs WHERE id = t.root_id OFFSET 0) r
	WHERE EXISTS (SELECT FROM {s}.schedules WHERE name > '' AND continue_on_failure)
		AND CASE WHEN (SELECT max(root_id) FROM {s}.reruns WHERE original_id = own.original_id) > r.id
			THEN ` + endsIfSuperseded() + `
				AND (SELECT (array_agg(action ORDER BY id DESC))[1] FROM {s}.audit
					WHERE root_id = r.id AND action IN ('rerun', 'restore')) = 'rerun' END
	LIMIT 100`
})

// CancelSupersededRuns cancels a batch of the stalled runs that their schedules have continued past, and that a later tree has
// replaced. No retry by filter would ever finish such a run, and removing its dead letters could resume it after its replacement.
// The dead letters stay. Locks: as [control.Cancel].
func CancelSupersededRuns(ctx context.Context, db *pgdb.DB) error {
	roots, err := db.QueryIDs(ctx, supersededRunsSQL())
	if err != nil {
		return fmt.Errorf("list superseded runs: %w", err)
	}
	by := storetype.By{Actor: systemActor, Reason: "a later run of its tick has superseded it"}
	for _, root := range roots {
		_, cancelErr := control.Cancel(ctx, db, tree.ID(root), storetype.ScopeTree, by, nil)
		if _, ended := errors.AsType[*storetype.NotLiveError](cancelErr); !ended {
			err = errors.Join(err, cancelErr)
		}
	}
	return err
}
