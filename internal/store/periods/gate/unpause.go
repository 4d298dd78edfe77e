package gate

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/tree"
)

// Amounts look wrong, so an operator pauses the queue of payments, and loads the orders again. The sum that a waiting payment follows is
// then outdated, and resuming the queue would pay it. So the end of a pause or a hold passes the gate too. Its jobs were assessed when they
// were asked for, and only their inputs are in question. A queue can hold millions, so the search starts from the outdated steps.

// nearOutdatedSQL lists the first jobs that have yet to start in the runs $1, and in the runs with a live step that needs their periods.
// It uses the primary keys, need_edges_upstream and jobs_tree, without locks.
const nearOutdatedSQL = `SELECT j.id, j.parent_id, j.root_id, j.queue FROM (
	SELECT unnest($1::bigint[]) UNION SELECT (SELECT root_id FROM {s}.jobs WHERE id = e.job_id) FROM unnest($1::bigint[]) AS u(root)
	CROSS JOIN LATERAL (SELECT * FROM {s}.period_runs WHERE root_id = u.root OFFSET 0) r
	CROSS JOIN LATERAL (SELECT job_id FROM {s}.need_edges WHERE upstream = r.schedule AND starts_at = r.starts_at OFFSET 0) e) u(root)
CROSS JOIN LATERAL (SELECT * FROM {s}.jobs WHERE root_id = u.root AND parent_id IS NOT NULL ORDER BY parent_id, id LIMIT 5000) j
WHERE j.state <> 'running' AND (SELECT true FROM {s}.jobs WHERE id = u.root)`

// Unpause returns the findings about outdated inputs of the jobs that an operator lets go on, which are those that isReleased selects.
// It costs one statement if no step is outdated.
func Unpause(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, isReleased func(job tree.ID, queue string) bool) ([]tree.Finding, error) {
	jobs, err := releasedNearOutdated(ctx, &reader{db: db, tx: tx}, isReleased)
	if err != nil {
		return nil, fmt.Errorf("read the earlier runs: %w", db.ExplainMissing(err))
	}
	outlook, err := Resume(ctx, db, tx, unpause, jobs...)
	return Merge(pgdb.Without(outlook.Findings, func(f tree.Finding) bool { return f.Code != tree.FindingOutdatedInput })), err
}

func releasedNearOutdated(ctx context.Context, r *reader, isReleased func(tree.ID, string) bool) (jobs []Job, err error) {
	var anyOutdated bool
	if err := r.query(ctx, `SELECT `+standing.AnyOutdatedSQL, nil, []any{&anyOutdated}, func() {}); err != nil || !anyOutdated {
		return nil, err
	}
	outdated, err := standing.ReadOutdated(ctx, r.db, r.tx)
	if err != nil {
		return nil, err
	}
	roots := pgdb.SortedUnique(pgdb.Column(outdated.Steps, func(s *standing.OutdatedStep) int64 { return int64(s.Tree) }))
	var j Job
	var queue string
	err = r.query(ctx, nearOutdatedSQL, []any{roots}, []any{&j.ID, &j.Parent, &j.Tree, &queue}, func() {
		if isReleased(j.ID, queue) {
			jobs = append(jobs, j)
		}
	})
	return jobs, err
}
