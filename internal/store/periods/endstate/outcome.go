package endstate

import "github.com/coppicehq/coppice/internal/store/base/jobsql"

// OutcomeOf returns an expression for what has become of a tree that repeats another: live, stalled, dead, cancelled, completed or
// unknown. It uses the primary keys, jobs_stalled and history_id.
func OutcomeOf(root string) string {
	return `CASE WHEN (SELECT true FROM {s}.jobs WHERE id = ` + root + `)
		THEN coalesce((SELECT 'stalled' FROM {s}.jobs WHERE root_id = ` + root + ` AND ` + jobsql.Stalled + ` LIMIT 1), 'live')
		ELSE coalesce((SELECT outcome FROM {s}.rerun_outcomes WHERE root_id = ` + root + `),
			(SELECT 'dead' FROM {s}.dead_jobs WHERE id = ` + root + `), (SELECT state FROM {s}.history WHERE id = ` + root + ` LIMIT 1),
			(SELECT state FROM {s}.period_runs WHERE root_id = ` + root + ` AND state IN ('dead', 'cancelled', 'completed')), 'unknown') END`
}
