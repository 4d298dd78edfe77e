package jobsql

// The application's version is stored in a worker's row, and copied from there when an attempt ends. Live jobs have no copy, because
// every claim would have to write it.

// WorkerVersion is the version of the worker with the given id, or NULL. It uses workers_pkey. If the id is a parameter, the server
// looks it up once for the whole statement.
func WorkerVersion(id string) string {
	return `(SELECT vw.app_version FROM {s}.workers vw WHERE vw.id = ` + id + `)`
}

// LiveVersion is the version of the newest attempt of a row of jobs, if that attempt is running or has failed, and otherwise NULL.
// It uses workers_pkey and job_errors_job.
func LiveVersion(row string) string {
	return `CASE WHEN ` + row + `.worker_id IS NOT NULL THEN ` + WorkerVersion(row+`.worker_id`) + `
		WHEN ` + row + `.attempt > 0 THEN (SELECT ve.app_version FROM {s}.job_errors ve
			WHERE ve.job_id = ` + row + `.id AND ve.at >= ` + row + `.started_at ORDER BY ve.at DESC LIMIT 1) END`
}
