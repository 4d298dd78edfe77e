// Package control changes live jobs and trees on request: cancel, dead-letter, hold, release, run now, priority and move.
// It also terminates jobs that are overdue or whose tree has failed. See docs/internals/settle.md, Termination.
//
// A job is terminating while its column jobs.closing is set. Released names say "closing" for that, and "sweep" for the
// cascade that carries a termination through a tree.
//
//   - scope.go: the jobs that an operation applies to
//   - update.go: hold, release, run now and priority
//   - move.go: giving live jobs another queue or kind
//   - move_request.go, move_encrypted.go and move_failure_jobs.go: the checks and writes of a move, also for dead letters
//   - cancel.go: terminations that a user starts
//   - overdue.go: terminations that a reaper starts or resumes
//   - cascade.go: choosing the jobs to terminate next
//   - terminate.go and terminate_sql.go: the transaction that terminates them
//   - filter.go and selection.go: the jobs or trees that a list or a bulk operation selects
//   - batch*.go: one step of a bulk operation, in the caller's transaction
//   - directives.go: how workers learn of holds and stop requests
//   - finalizers.go: what a cancellation would do to other jobs
package control
