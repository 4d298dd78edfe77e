package jobsql

// SaveDeadlines returns a WITH query for a statement that lifts the deadlines of some rows with [RestartedColumns]. It saves them,
// because a rerun starts them again. The rows need id, created_at and deadline_at. It uses lifted_deadlines_pkey.
func SaveDeadlines(rows string) string {
	return `saved_deadlines AS (
	INSERT INTO {s}.lifted_deadlines (job_id, deadline)
	SELECT id, deadline_at - created_at FROM ` + rows + ` WHERE isfinite(deadline_at) ON CONFLICT DO NOTHING
)`
}

// GivenDeadline is the interval that job p was given as its deadline, even if a retry has lifted it, or it started only at the
// turn of its run. NULL means none.
const GivenDeadline = `coalesce((SELECT deadline FROM {s}.lifted_deadlines WHERE job_id = p.id),
	CASE WHEN isfinite(p.deadline_at) THEN p.deadline_at - p.created_at END)`
