package needs

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
)

// A need's timeout says how late one period's work may be. A repair of four days of 40 minutes each begins the last day after two hours,
// and nothing is wrong with that. So a timeout counts from when the repair turned to the needed period. That moment is computed only
// once the timeout has passed, and the wait then starts again from it.

const (
	// lateStepsSQL lists the steps of the runs $1 whose timeout has passed. It uses need_steps_run.
	lateStepsSQL = `SELECT job_id FROM {s}.need_steps WHERE root_id = ANY ($1::bigint[]) AND (timeout_at <= now()) IS TRUE`

	// isRepair is true for a row r of period_runs, unless it is a regular tick's run that nobody has retried. It uses audit_tree.
	isRepair = `(NOT ` + period.IsRegular + `
		OR (SELECT true FROM {s}.audit WHERE root_id = r.root_id AND action = 'restore' LIMIT 1))`

	// workingSince is the start of the oldest running job in the tree r.root_id, or NULL. It uses jobs_pkey and jobs_tree.
	workingSince = `(SELECT min(started_at) FILTER (WHERE state = 'running') FROM (SELECT state, started_at FROM {s}.jobs WHERE id = r.root_id
		UNION ALL SELECT state, started_at FROM {s}.jobs WHERE root_id = r.root_id AND parent_id IS NOT NULL) j)`

	// neededRun is the current tree of the period that edge e needs.
	neededRun = `(SELECT root_id FROM {s}.periods p WHERE (p.schedule, p.starts_at, p.position, p.kind) = (e.upstream, e.starts_at, e.position, e.kind))`

	// otherPeriodsRepaired selects the last moment at which a repair worked on another period of the schedule that edge e needs.
	otherPeriodsRepaired = `SELECT at FROM (
			SELECT root_id, CASE WHEN state <> 'running' THEN changed_at WHEN ` + workingSince + ` IS NOT NULL THEN now() END AS at
			FROM {s}.periods r WHERE schedule = e.upstream AND (r.starts_at, r.position) <> (e.starts_at, e.position)
			ORDER BY at DESC NULLS LAST LIMIT 10) latest
		WHERE at IS NOT NULL AND (SELECT ` + isRepair + ` FROM {s}.period_runs r WHERE root_id = latest.root_id) ORDER BY at DESC LIMIT 1`

	// turnBegan is when a repair turned to what edge e needs. It is now if that is yet to come, and NULL if no repair has delayed the work.
	turnBegan = `CASE WHEN EXISTS (SELECT FROM ` + standing.Requests + ` WHERE NOT paused) THEN now() ELSE (
		SELECT CASE WHEN (SELECT true FROM {s}.schedule_waits WHERE schedule = r.schedule AND root_id = r.root_id) THEN now()
			ELSE (SELECT least(greatest(at, r.started_at), ` + workingSince + `) FROM (` + otherPeriodsRepaired + `) other) END
		FROM {s}.period_runs r WHERE root_id = ` + neededRun + ` AND state = 'running' AND ` + isRepair + `) END`

	// lastTurnBegan is the latest turnBegan of the edge expired, and of the nearest edges for which its needed run waits in turn.
	lastTurnBegan = `(WITH RECURSIVE awaited AS (
			SELECT expired.job_id, expired.number
			UNION SELECT further.* FROM awaited a
			CROSS JOIN LATERAL (SELECT ` + neededRun + ` AS root FROM {s}.need_edges e WHERE (job_id, number) = (a.job_id, a.number) OFFSET 0) needed
			CROSS JOIN LATERAL (SELECT job_id FROM {s}.need_steps WHERE root_id = needed.root AND waiting_since IS NOT NULL OFFSET 0) step
			CROSS JOIN LATERAL (SELECT job_id, number FROM {s}.need_edges e WHERE job_id = step.job_id AND ` + Unmet + ` OFFSET 0) further
		) SELECT max((SELECT ` + turnBegan + ` FROM {s}.need_edges e WHERE (job_id, number) = (a.job_id, a.number)))
		FROM (TABLE awaited LIMIT 20) a)`

	// excuseSQL moves the start of the waits of the locked steps $1: to now if an operator holds the step, and otherwise as far as all of
	// its expired needs allow. It uses the primary keys and need_steps_waiting.
	excuseSQL = `WITH excused AS MATERIALIZED (
		SELECT job_id, CASE WHEN (SELECT hold_below FROM {s}.jobs WHERE id = s.job_id) THEN now() ELSE (
			SELECT min(coalesce(` + lastTurnBegan + `, s.waiting_since)) FROM (SELECT job_id, number FROM {s}.need_edges e
				WHERE job_id = s.job_id AND s.waiting_since + timeout_ms * interval '1 millisecond' <= now() AND ` + Unmet + ` OFFSET 0) expired)
			END AS since
		FROM {s}.need_steps s WHERE job_id = ANY ($1::bigint[])
	) UPDATE {s}.need_steps s SET waiting_since = x.since, timeout_at = x.since + greatest(timeout_at - waiting_since, '1 second')
	FROM excused x WHERE s.job_id = ANY (ARRAY[x.job_id]) AND x.since > s.waiting_since`
)

// excuseDelays postpones the timeouts in some locked runs that have passed only because of a hold or a repair.
func excuseDelays(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64) error {
	late, err := db.QueryIDsTx(ctx, tx, lateStepsSQL, roots)
	if err != nil || len(late) == 0 {
		return err
	}
	return db.ExecTx(ctx, tx, excuseSQL, late)
}
