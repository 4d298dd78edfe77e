// Package summary counts what needs an operator's attention, for a [Status] and for the [Gauges] that package telemetry exports.
// It takes no row locks, and each count reads a bounded number of rows, however large the tables are.
//
//   - summary.go: the status and its counts
//   - orphans.go: dead letters whose parents are gone
//   - problems.go: the list of problems, which job_groups.go, job_problems.go, start_faults.go, schedules.go,
//     missing_periods.go, needs.go, slow_steps.go, expiring.go and purged.go find
//   - problem_groups.go: what many problems have in common
//   - repetitions.go: which problem stands for the other signs of a failure, and the order of urgency
//   - changes.go: the audited changes that may explain a problem
//   - gauges.go: how gauges are read
//   - gauges_queues.go: depth, age, workers and circuits
//   - gauges_dead.go: dead letters, stalled trees and bulk operations
//   - gauges_upkeep.go: reaper passes, workers and schedules
//   - gauges_server.go: tables and snapshots, from the server's statistics
package summary
