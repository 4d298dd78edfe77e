package endstate

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// These expressions give the [State] of a row.
const (
	// OfDeadRow is for an unqualified row of dead_jobs.
	OfDeadRow = `CASE WHEN kept THEN 'kept' ELSE 'dead' END`
	// OfHistoryRow is for the row j of history. A rerun's copy of a dismissed job is dismissed too, even once that job is
	// deleted. Only jobs that an operator completed, and signal steps, complete with an actor. It uses the primary keys and history_id.
	OfHistoryRow = `CASE WHEN j.state = 'cancelled' THEN coalesce((SELECT 'dismissed' FROM {s}.dismissed_jobs d
			WHERE d.id = ANY (ARRAY[j.id, ` + jobsql.ReusedFrom + `]) LIMIT 1),
			(SELECT 'dismissed' FROM (SELECT ` + jobsql.ReusedFrom + ` AS id) o WHERE j.dismissed AND o.id IS NOT NULL
				AND coalesce((SELECT true FROM {s}.jobs WHERE id = o.id), (SELECT true FROM {s}.dead_jobs WHERE id = o.id),
					(SELECT true FROM {s}.history WHERE id = o.id LIMIT 1)) IS NULL), 'cancelled')
		WHEN j.skipped THEN 'skipped'
		WHEN j.actor IS NOT NULL AND j.kind <> '` + tree.SignalKind + `' THEN 'completed_by_operator' ELSE 'completed' END`
)

// jobSQL uses the primary keys and history_id, without locks.
const jobSQL = `SELECT coalesce((SELECT 'live' FROM {s}.jobs WHERE id = $1::bigint),
	(SELECT ` + OfDeadRow + ` FROM {s}.dead_jobs WHERE id = $1::bigint),
	(SELECT ` + OfHistoryRow + ` FROM {s}.history j WHERE id = $1::bigint LIMIT 1), 'purged')`

// OfJob returns the state of a job.
func OfJob(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, id tree.ID) (state State, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(jobSQL), []any{int64(id)}, pgdb.ScanTxRow(&state))
	return state, err
}

// endedJobs is the FROM item of the ended jobs of tree $1. It uses dead_jobs_tree, history_id and history_tree, without locks.
const endedJobs = `(SELECT id, meta, ` + OfDeadRow + ` AS state FROM {s}.dead_jobs WHERE root_id = $1::bigint
	UNION ALL SELECT id, meta, ` + OfHistoryRow + ` FROM {s}.history j WHERE id = $1::bigint
	UNION ALL SELECT id, meta, ` + OfHistoryRow + ` FROM {s}.history j WHERE root_id = $1::bigint AND parent_id IS NOT NULL) j`

// JobsIn returns the jobs of a tree that have ended in one of the states, by ascending id.
func JobsIn(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, root tree.ID, states ...State) (ids []tree.ID, err error) {
	var id tree.ID
	err = pgdb.QueryTx(ctx, tx, db.SQL(`SELECT id FROM `+endedJobs+` WHERE state = ANY ($2::text[]) ORDER BY id`),
		[]any{int64(root), pgdb.Column(states, func(s State) string { return string(s) })},
		pgdb.ScanEach([]any{&id}, func() { ids = append(ids, id) }))
	return ids, err
}
