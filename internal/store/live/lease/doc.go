// Package lease keeps the leases of workers, and rescues the jobs of those that have expired. The protocol is described
// in docs/internals/leases.md.
//
//   - workers.go: registering, heartbeats and unregistering
//   - peers.go: counting the workers that have the same handlers
//   - only_attempt.go: what a worker reads about jobs that must not start twice
//   - params.go: the params of the workers' pipeline files
//   - circuits.go: the circuits that heartbeats report
//   - unhandled.go: ready jobs that no live worker can run
//   - claims.go: the claims that the database records for a worker
//   - expiry.go: when a lease expires, and extensions after an outage
//   - rescue.go: a rescue pass over all dead workers
//   - rescue_worker.go: the transactions that rescue one worker's jobs
//   - rescue_job.go: the rescue of one job on request
//   - lost.go: deciding and writing the outcomes of a dead worker's jobs
//   - search.go: the bounds on searches that an old snapshot slows down
//   - background.go: the search for a dead worker's jobs that outlasts a rescue
package lease
