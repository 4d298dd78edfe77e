// Package bulk runs durable operations on many dead letters, live jobs or ended trees (docs/internals/dead-letters.md, Bulks).
//
// bulk.go has the types, row.go their storage, and control.go starts, pauses, cancels and purges operations. shortfall.go says
// what an operation has left undone.
// A bulk step (step.go) locks the operation's row, and saves it after these:
//
//   - monitor.go evaluates the stop condition, and canary.go the canary.
//   - batch.go reads the next entries and deletes or, with restore.go, restores them.
//   - parts.go restores a large tree in parts instead, under a canary or a pace.
//   - unblocked.go adds the steps that wait for restored jobs to the operation.
//   - deferred.go defers locked entries, and refusals.go counts those that were refused or rejected.
//   - turns.go defers scheduled runs, so that they are restored by period.
//   - jobs_step.go does the work of an operation on live jobs, which jobs.go starts, with package control.
//   - rerun_step.go does that of a bulk rerun, which rerun_plan.go plans and rerun.go starts, with package rerun.
//
// outcomes.go counts what became of restored jobs, and run.go has the loops for callers that wait. With
// prefetch.go, they restore single jobs on two connections. waits.go names the holds and signals that restored jobs wait for.
//
// In a cluster, an operation has a row with the same id on each of its nodes. [StartParts] writes them, the functions that take an id
// cover them all when given the coordinator, and each step first looks at the other parts: see the files cluster_*.go.
package bulk
