package jobsql

import "github.com/coppicehq/coppice/internal/reserved"

// HasNeeds is true of a step that declares needs.
const HasNeeds = `(meta::text ~ '[{,] *"` + reserved.NeedsPattern + `": *"[[]') IS TRUE`

// WaitsForNeeds returns a condition that is true if the job with the given id waits for nothing but a need that a releaser has found
// unmet. It uses need_steps_pkey.
func WaitsForNeeds(id string) string {
	return `((SELECT needing.waiting_since FROM {s}.need_steps needing WHERE needing.job_id = ` + id + `) IS NOT NULL)`
}
