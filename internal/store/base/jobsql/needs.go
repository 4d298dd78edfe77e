package jobsql

// WaitsForNeeds returns a condition that is true if the job with the given id waits for nothing but a need that a releaser has found
// unmet. It uses need_steps_pkey.
func WaitsForNeeds(id string) string {
	return `((SELECT needing.waiting_since FROM {s}.need_steps needing WHERE needing.job_id = ` + id + `) IS NOT NULL)`
}
