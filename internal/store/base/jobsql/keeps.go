package jobsql

// An operator's keep lasts until it is lifted, also if the job is retried and dies again. Live jobs have no column for it, and a
// death must not pay for a lookup, so such a job returns to dead_jobs with kept = false. The table keeps has it all the same.
// Statements therefore use these conditions instead of the column, which only takes rows out of dead_jobs_due.
//
// They use keeps_pkey, and cost nothing for a row while no job is kept.
const (
	// Kept is true for an unqualified row of dead_jobs or dismissed_jobs that is exempt from retention.
	Kept = `(kept OR ` + isListedAsKept + `id) IS TRUE)`
	// KeptD is Kept for the row d.
	KeptD = `(d.kept OR ` + isListedAsKept + `d.id) IS TRUE)`

	isListedAsKept = `(SELECT min(job_id) FROM {s}.keeps) IS NOT NULL AND (SELECT true FROM {s}.keeps WHERE job_id = `
)
