// Package jobsql holds what several protocols must agree on.
//
//   - job.go: how a job, its row and its claim are identified.
//   - columns.go: the columns that move with a job between tables, and expressions for updating them.
//   - eligibility.go: when a ready job may start, given its group and limit.
//   - finalizer.go: when a finalizer may run, stalls or fails.
//   - actor.go, locker.go: who makes a change, and who blocks it.
//   - read_job.go, read_errors.go, restore_numbers.go: the reads of one job.
//   - bounds.go: the bounds of pages, search terms and batches.
//   - meta_search.go, meta_rewrite.go: state that is stored in metadata.
//   - bad_output.go: the errors for a result or a fan-out that cannot be stored.
//   - redact.go: withholding the data of hidden queues.
package jobsql
