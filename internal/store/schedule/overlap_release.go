package schedule

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// AdvancingSQL lists the waiting runs whose turn will come without an operator, because no run in progress of their schedule is
// stalled, held or open, as a signal step is. A stall is no obstacle if the schedule continues on failure.
// It uses the primary keys, jobs_stalled and jobs_unsealed, without locks.
const AdvancingSQL = `SELECT w.root_id FROM {s}.schedule_waits w WHERE w.schedule NOT IN (
	SELECT r.schedule FROM {s}.schedule_runs r,
		unnest(ARRAY[r.job_id, (SELECT job_id FROM {s}.failures WHERE root_id = r.job_id AND undoes)]) AS t(root)
	WHERE r.schedule IN (SELECT schedule FROM {s}.schedule_waits) AND r.started_at IS NOT NULL
		AND (SELECT idle FROM {s}.waiting_runs WHERE root_id = t.root) IS NOT TRUE
		AND t.root NOT IN (SELECT root_id FROM {s}.schedule_waits) AND ((SELECT held FROM {s}.jobs WHERE id = t.root)
			OR t.root IN (SELECT root_id FROM {s}.jobs WHERE ` + jobsql.Open + ` AND stalled_at IS NULL)
			OR t.root IN (SELECT root_id FROM {s}.jobs WHERE ` + jobsql.Stalled + `)
				AND (t.root <> r.job_id OR r.schedule NOT IN (SELECT name FROM {s}.schedules WHERE continue_on_failure))))`

// cancellingRunIsNext is true while a scheduler is about to start a run of the schedule $1 that would cancel any other. It uses the
// primary keys.
const cancellingRunIsNext = `EXISTS (SELECT FROM {s}.schedule_runs WHERE schedule = $1::text AND state = 'queued' AND on_overlap = 'cancel'
	AND (SELECT NOT ` + jobsql.ScheduleOverdue + ` FROM {s}.schedules WHERE name = $1::text))`

const (
	// startDeadlines is what every delete from schedule_waits must return. It locks the jobs of a run whose deadlines were set aside.
	startDeadlines = `{s}.start_deadlines({name}, root_id, deadline_jobs)`
	// endWaitsSQL ends the waits of the runs $1 of the locked schedules $2. It uses schedule_waits_pkey.
	endWaitsSQL = `DELETE FROM {s}.schedule_waits WHERE schedule = ANY ($2::text[]) AND root_id = ANY ($1::bigint[]) RETURNING ` + startDeadlines
	// suspendDeadlines must end every statement that inserts into schedule_waits. That returns the new rows as waiting, and the jobs that
	// it holds as held. The function changes these jobs too, so the count makes the statement finish with them first. It skips locked jobs.
	suspendDeadlines = `SELECT {s}.suspend_deadlines({name}, schedule, root_id) FROM waiting WHERE (SELECT count(*) FROM held) >= 0`
)

var (
	// forgetWaitsSQL deletes the waits of runs that have ended, or that an operator has released. It uses schedule_waits_pkey. It lists
	// them first, so that it spares a wait that passes to an undo job meanwhile.
	forgetWaitsSQL = `DELETE FROM {s}.schedule_waits WHERE schedule = $1::text AND root_id = ANY (ARRAY(
		SELECT root_id FROM {s}.schedule_waits w WHERE w.schedule = $1::text AND NOT ` + hasJob("w.root_id", "j.held") + `))
		RETURNING ` + startDeadlines

	// nextTurnSQL ends the wait of the run of the earliest period if none is in progress, and of all if the schedule allows overlap
	// or is gone. The runs $2 give way, and so come last. A held job keeps its place in its group, so a run must also start if
	// the one in progress waits behind it there. It uses the primary keys, jobs_tree and jobs_group.
	nextTurnSQL = sync.OnceValue(func() string {
		return `WITH waits AS MATERIALIZED (
			SELECT root_id FROM {s}.schedule_waits WHERE schedule = $1::text
		), active AS MATERIALIZED (
			SELECT r.job_id FROM {s}.schedule_runs r WHERE r.schedule = $1::text AND r.started_at IS NOT NULL
				AND r.job_id NOT IN (TABLE waits) AND coalesce(` + jobsql.UndoJobOf("r.job_id") + `, 0) NOT IN (TABLE waits)
				AND ` + isInProgress("r.schedule", "r.job_id") + `
		)
		DELETE FROM {s}.schedule_waits w WHERE w.schedule = $1::text AND (
			NOT EXISTS (SELECT FROM {s}.schedules WHERE name = $1::text AND on_overlap <> 'allow')
			OR NOT EXISTS (SELECT FROM active) AND w.root_id = (SELECT n.root_id FROM waits n
				WHERE NOT ` + cancellingRunIsNext + ` OR (SELECT undoes FROM {s}.failure_jobs WHERE job_id = n.root_id)
				ORDER BY n.root_id = ANY ($2::bigint[]), ` + periodOrder("n.root_id") + ` LIMIT 1)
			OR NOT EXISTS (SELECT FROM active a WHERE ` + hasJob("a.job_id", "j.state = 'running'") + `) AND w.root_id IN (
				SELECT (SELECT f.root_id ` + jobsql.FromGroupHead + `) FROM active a CROSS JOIN LATERAL ` + members("a.job_id") + `
				WHERE j.group_key IS NOT NULL AND j.state = 'ready'))
		RETURNING w.root_id, ` + startDeadlines
	})

	// releaseRunSQL releases the runs $1 for the reason $2, as control.Release does, and returns the queues to wake. It locks their jobs
	// by ascending id. An operator's hold on a waiting run sets hold_below, and so stays.
	releaseRunSQL = `WITH locked AS MATERIALIZED (
			SELECT id, held AND NOT hold_below AS due FROM {s}.jobs WHERE id = ANY (ARRAY(
				SELECT j.id FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL ` + members("u.root") + `)) ORDER BY id FOR UPDATE
		), released AS (
			UPDATE {s}.jobs j SET ` + jobsql.Released + ` WHERE j.id = ANY (ARRAY(SELECT id FROM locked WHERE due))
			RETURNING j.id, j.root_id, j.state, j.queue, j.group_key, j.limit_key, j.tree_limit
		), unpark_requests AS (
			INSERT INTO {s}.marks (queue, group_keys, limit_keys, tree_ids)
			SELECT queue, ` + jobsql.UnparkKeys + ` FROM released WHERE group_key IS NOT NULL OR limit_key IS NOT NULL GROUP BY queue
		), audited AS (
			INSERT INTO {s}.audit (root_id, job_id, action, queue, actor, reason, detail)
			SELECT id, id, 'release', queue, 'coppice', $2::text, '{"scope": "tree"}'
			FROM released WHERE id = root_id
		)
		SELECT DISTINCT queue FROM released WHERE state IN ('ready', 'scheduled')`
)

// beginLateTurnsSQL notes when the turn began for those of the runs $2 that have waited for needs. It uses the primary keys.
const beginLateTurnsSQL = `UPDATE {s}.schedule_runs r SET resumed_at = ` + scheduleNow + `
	WHERE schedule = $1::text AND job_id = ANY ($2::bigint[]) AND resumed_at IS NOT NULL`

// releaseNextRun releases the run of a schedule whose turn has come, and wakes its workers. It locks the schedule, then the run's jobs.
func releaseNextRun(ctx context.Context, db *pgdb.DB, schedule string) error {
	var woken []string
	err := db.Transact(ctx, pgdb.TxOptions{LockWait: pgdb.InteractiveWait, PoolWait: pgdb.ShortPoolWait}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, db.SQL(lockSchedulesSQL), []string{schedule}); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, db.SQL(forgetWaitsSQL), schedule); err != nil {
			return err
		}
		last, err := giveWayToWaiting(ctx, db, pgdb.PgxTx(tx), schedule)
		if err != nil {
			return err
		}
		rows, _ := tx.Query(ctx, db.SQL(nextTurnSQL()), schedule, last) // CollectRows returns the error
		roots, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (root int64, err error) {
			err = row.Scan(&root, nil)
			return root, err
		})
		if err != nil || len(roots) == 0 {
			return err
		}
		if _, err := tx.Exec(ctx, db.SQL(beginLateTurnsSQL), schedule, roots); err != nil {
			return err
		}
		rows, _ = tx.Query(ctx, db.SQL(releaseRunSQL), roots, "no earlier run of schedule "+schedule+" is in progress")
		woken, err = pgx.CollectRows(rows, pgx.RowTo[string])
		return err
	})
	if err != nil && !pgdb.IsLockTimeout(err) { // a long restore holds the schedule, and the next call tries again
		return fmt.Errorf("release a retried run of schedule %q: %w", schedule, err)
	}
	if len(woken) > 0 {
		_ = notify.Wake(ctx, db, woken) // workers also poll
	}
	return nil
}

// ReleaseNextRuns is [releaseNextRun] for every schedule. It returns how many runs waited before the call. It reads schedule_waits_pkey.
func ReleaseNextRuns(ctx context.Context, db *pgdb.DB) (waited int, err error) {
	names, err := pgdb.PollAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[string], `SELECT schedule FROM {s}.schedule_waits`)
	if err != nil {
		return 0, fmt.Errorf("list the retried runs that wait: %w", err)
	}
	for _, name := range pgdb.Union(nil, names) {
		err = errors.Join(err, releaseNextRun(ctx, db, name))
	}
	return len(names), err
}
