// Package retention removes data that has outlived its retention, other than dead letters.
//
//   - policy.go: a queue's retention settings.
//   - declare_queue.go: storing the settings that a service declares.
//   - records.go: the retentions that apply to the whole schema.
//   - storage.go, backlog.go: what takes the space, what is overdue, and what is held back.
//   - tokens.go, local_runs.go: deleting revoked tokens, and abandoning failed local runs.
//   - trace.go: what became of a job that is no longer stored.
//   - partitions.go: creating the history's daily partitions, and helpers for statements on one.
//   - history_purge.go, history_drop.go: deleting history rows, and dropping whole days.
//   - history_budget.go: how much a pass reads, so that rows are removed on time.
//   - history_held.go: the limit on how long dead letters hold the history of a completed tree.
//   - history_backlog.go: estimates of the history that is overdue or held.
//   - log_purge.go: deleting attempt errors and audit rows.
//   - passes.go: the log of reaper passes.
package retention
