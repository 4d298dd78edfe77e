package control

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// HasWork is true for a live job unless it waits for other jobs, or for needs.
const HasWork = `(state <> 'waiting' OR closing IS NOT NULL OR (stalled_at IS NULL AND ` + jobsql.Open + `) OR ` + jobsql.AwaitsDecryption + `)`

// WorkColumns are the columns that [HasWork] reads. A subquery with all columns of jobs takes much longer to plan.
const WorkColumns = `state, closing, stalled_at, sealed, blocked_on`

// lacksWork is true if no live job of a tree has work. It uses jobs_pkey and jobs_tree.
func lacksWork(root string) string {
	return `(SELECT true FROM (SELECT ` + WorkColumns + ` FROM {s}.jobs WHERE id = ` + root + `
			UNION ALL SELECT ` + WorkColumns + ` FROM {s}.jobs WHERE root_id = ` + root + ` AND parent_id IS NOT NULL OFFSET 0) j
		WHERE ` + HasWork + ` LIMIT 1) IS NULL`
}

// OnlyAwaitsNeeds returns an expression that is true for a run that has not failed, and can do nothing until a scheduler releases one of
// its steps. It uses the primary keys and jobs_tree.
func OnlyAwaitsNeeds(root string) string {
	return `CASE WHEN (SELECT has_needs AND state = 'running' FROM {s}.period_runs WHERE root_id = ` + root + `)
		THEN ` + lacksWork(root) + ` ELSE false END`
}

// HasStopped returns an expression that is true for a tree that has stalled and has nothing left to do: all of its live jobs wait for
// other jobs, and no bulk retry has parts of it left. It uses jobs_stalled, jobs_tree and the primary keys.
func HasStopped(root string) string {
	return `CASE WHEN (SELECT true FROM {s}.jobs WHERE root_id = ` + root + ` AND ` + jobsql.Stalled + ` LIMIT 1)
		THEN NOT ` + isReturning(root) + ` AND ` + lacksWork(root) + ` ELSE false END`
}

// WasResumed returns an expression that is true for a tree in which a dead letter has been retried or otherwise resolved. It uses
// audit_tree.
func WasResumed(root string) string {
	return hasAction(root, `'restore', 'complete', 'dismiss', 'delete'`)
}

func hasAction(root, actions string) string {
	return `((SELECT true FROM {s}.audit WHERE root_id = ` + root + `
		AND action IN (` + actions + `) LIMIT 1) IS TRUE)`
}

// RootContinuesOnFailure is true if the root r is a run of a schedule that continues on failure. It uses the primary keys.
func RootContinuesOnFailure() string {
	return `(CASE WHEN ` + jobsql.RootMayHaveSchedule + ` AND EXISTS (SELECT FROM {s}.schedules WHERE name > '' AND continue_on_failure)
		THEN (SELECT continue_on_failure AND ` + jobsql.IsRunOfSchedule("r.id") + `
			FROM {s}.schedules s WHERE name = r.meta ->> '` + reserved.Schedule + `') END IS TRUE)`
}

// isFileRun is true if the root r is that of a pipeline file on workers. An inserted run may have no record, so one that has moved to
// another queue is known by the options of its root.
func isFileRun() string {
	return `(r.kind = '` + params.RootKindPrefix + `' || r.queue OR (starts_with(r.kind, '` + params.RootKindPrefix + `')
		AND NOT starts_with(r.queue, '` + jobsql.LocalRunPrefix + `') AND ` + jobsql.RequiresChildren("r.meta") + `))`
}

// outlivesDeadline is true if job r is the root of a failed run that must stay retryable: that of a pipeline file on workers, or of a
// schedule that continues on failure. A retry lifts the deadline of a dead job. Such a root has only stalled, so its deadline would
// otherwise cancel it before or during the retry. The run of a file ends when it loses a dead letter that blocks it. So if it has
// outlived a dismissal or a deletion, as of an optional step, that is no sign of a failure.
//
//nolint:gochecknoglobals // SQL that is never changed
var outlivesDeadline = `CASE WHEN r.parent_id IS NOT NULL OR r.round = 0 THEN false
	WHEN ` + isFileRun() + ` OR ` + RootContinuesOnFailure() + `
	THEN CASE WHEN ` + isFileRun() + ` THEN ` + hasAction("r.id", `'restore', 'complete'`) + ` ELSE ` + WasResumed("r.id") + ` END
		OR ` + HasStopped("r.id") + ` ELSE false END`

// liftDeadlinesSQL examines the first $1 entries of jobs_deadline, and locks roots by jobs_pkey with SKIP LOCKED.
var liftDeadlinesSQL = `WITH failed AS MATERIALIZED (
		SELECT id, created_at, deadline_at FROM {s}.jobs WHERE id = ANY (ARRAY(
			SELECT r.id FROM (SELECT * FROM {s}.jobs WHERE deadline_at <= now() AND closing IS NULL ORDER BY deadline_at LIMIT $1::integer) r
			WHERE ` + outlivesDeadline + `)) FOR UPDATE SKIP LOCKED
	), ` + jobsql.SaveDeadlines("failed") + `
	UPDATE {s}.jobs SET deadline_at = NULL WHERE id = ANY (ARRAY(SELECT id FROM failed))`

// liftDeadlines removes the deadlines that failed runs have outlived, so that later passes need not examine these runs again.
func liftDeadlines(ctx context.Context, db *pgdb.DB, limit int) error {
	if err := db.Batch(ctx, pgdb.TxOptions{}, pgdb.Step{SQL: db.SQL(liftDeadlinesSQL), Args: []any{int32(limit)}}); err != nil {
		return fmt.Errorf("lift the deadlines of failed runs: %w", err)
	}
	return nil
}
