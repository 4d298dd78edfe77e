package jobsql

// An attempt that logs nothing stores no log. To tell that from a log that was not kept, each failure records whether its queue kept
// logs. The queue's current setting would not do, because settings change and jobs move.

// LogsKept returns that record, job_errors.logs_kept, for a row with the columns queue and logged. It is false if the worker says that
// the attempt has logged something, because then only a stored log proves that nothing was lost. It uses queues_pkey.
func LogsKept(row string) string {
	return `(` + row + `.logged IS NOT TRUE AND (SELECT lq.keep_logs FROM {s}.queues lq WHERE lq.name = ` + row + `.queue) IS DISTINCT FROM 'none')`
}

// FailedWithoutLog is the condition that a failed attempt of the job with the given id has no log, although it may have written one.
// A restore resets the attempt number, so several attempts can share one. It therefore counts the failures and logs of each number.
// It uses job_errors_job and job_logs_pkey.
func FailedWithoutLog(id string) string {
	return `EXISTS (SELECT FROM {s}.job_errors le WHERE le.job_id = ` + id + ` AND le.outcome NOT IN ('put_off', 'undecodable')
		GROUP BY le.worker_id, le.round, le.attempt HAVING bool_or(le.logs_kept IS NOT TRUE) AND count(*) > (
			SELECT count(*) FROM {s}.job_logs ll WHERE ll.job_id = ` + id + ` AND NOT ll.discarded
				AND (ll.worker_id, ll.round, ll.attempt) = (le.worker_id, le.round, le.attempt)))`
}
