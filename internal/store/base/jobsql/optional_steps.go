package jobsql

// Triggers let a run go on without an optional step that has died (docs/internals/dependencies.md, Optional steps).

// HasDeadOptionalStep is true if an optional step of the tree is a dead letter. It uses dead_jobs_tree.
func HasDeadOptionalStep(root string) string {
	return `((SELECT true FROM {s}.dead_jobs WHERE root_id = ` + root + ` AND parent_id BETWEEN ` + root + ` AND ` + root + `
		AND ` + IsOptional + ` ORDER BY parent_id, id LIMIT 1) IS TRUE)`
}

// OutlivesRun is true of an unqualified dead letter that is an optional step of a completed run. It is no orphan, because a plain
// retry reopens the root. It uses history_id.
const OutlivesRun = `(CASE WHEN ` + IsOptional + ` THEN (SELECT run.state = 'completed' FROM (SELECT id, state FROM {s}.history) run
	WHERE run.id = parent_id LIMIT 1) END IS TRUE)`
