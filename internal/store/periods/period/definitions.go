package period

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// This file keeps the records true when a schedule is changed or deleted. The caller has locked the schedule.

const (
	// lockPeriodsSQL locks the periods of schedule $1, in the order of periods_pkey.
	lockPeriodsSQL = `SELECT count(*) FROM (SELECT FROM {s}.periods WHERE schedule = $1::text ORDER BY starts_at, position, kind FOR UPDATE) p`
	// lockRunsSQL locks its runs by ascending id. It uses period_runs_period.
	lockRunsSQL = `SELECT count(*) FROM (SELECT FROM {s}.period_runs WHERE schedule = $1::text ORDER BY root_id + 0 FOR UPDATE) r`

	// applyOnceSQL gives the unfinished runs of schedule $1 the steps that have become once-only. It uses period_runs_period, and skips
	// locked jobs.
	applyOnceSQL = `SELECT {s}.apply_once_steps({name}, r) FROM {s}.period_runs r WHERE schedule = $1::text AND state IN ('running', 'stalled')`
	// changeKindSQL follows a change of the kind of periods, after which only covered can tell which ticks have run. Without a date or
	// time param ($2), no period is expected. It uses the primary keys; the periods are locked.
	changeKindSQL = `WITH changed AS (
			UPDATE {s}.periods SET expected = $2::boolean WHERE schedule = $1::text AND kind <> 'tick' AND expected <> $2::boolean
		) UPDATE {s}.schedules SET covered_before = covered WHERE name = $1::text`
)

// FollowDefinition applies the new definition of a schedule, once it is stored. Locks: the periods, if their kind has changed.
func FollowDefinition(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, schedule string, before, after Kind) error {
	if err := db.ExecTx(ctx, tx, applyOnceSQL, schedule); err != nil || before == after {
		return err
	}
	return pgdb.ExecSteps(ctx, tx, []pgdb.Step{
		{SQL: db.SQL(lockPeriodsSQL), Args: []any{schedule}},
		{SQL: db.SQL(changeKindSQL), Args: []any{schedule, after != ByTick}},
	})
}

// Forget deletes the records of a schedule. Locks: its periods, and then their runs.
func Forget(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, schedule string) error {
	const deleteSQL = `WITH periods AS (DELETE FROM {s}.periods WHERE schedule = $1::text), forgotten AS (
		SELECT root_id FROM {s}.period_runs WHERE schedule = $1::text), ` + deleteRunsSQL + ` SELECT`
	return pgdb.ExecSteps(ctx, tx, pgdb.Column([]string{lockPeriodsSQL, lockRunsSQL, deleteSQL}, func(text string) pgdb.Step {
		return pgdb.Step{SQL: db.SQL(text), Args: []any{schedule}}
	}))
}
