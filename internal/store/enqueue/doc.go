// Package enqueue inserts jobs, trees and the children of running or open jobs (docs/internals/settle.md, Inserts).
//
//   - insert.go: [Insert] and [InsertTx], which choose a method by the plan's size and keys.
//   - columns.go: the table of columns, from which the statements are built. values.go and tree_limit.go compute their values.
//   - arrays.go, chunks.go: INSERT from array parameters. plain.go is its fast path.
//   - handover.go: a single job that is claimed as it is inserted.
//   - copy.go: COPY, for large plans.
//   - dedup.go, replace.go, standby.go: plans with dedup keys. dedup_batch.go inserts the single jobs of many callers.
//   - fanout.go, open.go, seal.go: children of a running job and of an open job, and sealing the latter.
//   - fanout_batch.go: small fan-outs in one transaction. fanout_parent.go: what every fan-out does to its parent.
//   - children.go: what inserts of children have in common.
//   - waits.go: whether one job waits for another.
//   - session.go: inserts in a caller's session whose settings differ from the pool's.
package enqueue
