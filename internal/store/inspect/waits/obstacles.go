package waits

import "github.com/coppicehq/coppice/internal/store/periods/standing"

// obstacleColumns is the [standing.Obstacles] of run r. A step with a dismissed row counts as dismissed, since it would add that row again.
// It uses the primary keys and the indexes of trees.
const obstacleColumns = `(r.state = 'cancelled') IS TRUE, r.undone IS TRUE, r.undo_failed IS TRUE, r.dismissed IS TRUE, r.operator_completed IS TRUE,
	coalesce((SELECT id FROM {s}.dead_jobs WHERE r.undone AND root_id = (SELECT job_id FROM {s}.failures WHERE root_id = r.root_id)
		ORDER BY parent_id, id LIMIT 1), 0),
	ARRAY(SELECT name FROM {s}.period_steps WHERE r.dismissed AND root_id = r.root_id AND (state = 'dismissed'
		OR job_id IN (SELECT parent_id FROM {s}.dismissed_jobs WHERE root_id = r.root_id)) ORDER BY job_id)`

func obstacleTargets(o *standing.Obstacles) []any {
	return []any{&o.Cancelled, &o.Undone, &o.UndoFailed, &o.HasDismissed, &o.OperatorCompleted, &o.DeadUndo, &o.DismissedSteps}
}
