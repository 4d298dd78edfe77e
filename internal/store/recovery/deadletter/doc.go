// Package deadletter reads, edits, restores, deletes and purges dead letters.
// docs/internals/dead-letters.md has the invariants and their reasons. The statements that are assembled from fragments are
// written out in the sql folder, as the server receives them.
//
// An entry is a dead letter that a request names or matches. The engine refuses an entry, with a [Refusal]; the database
// rejects a statement, with an error.
//
// # Restore
//
// Start with restore.go. It has [Restore]; then restoreSQL, the statement that restores the subtree, suspends finalizers with
// pending children and drops dedup keys; and then restoreTrees, the transaction around it, which starts over if its trees change
// before they are locked. restore_options.go has the options and the result. The steps are, in order:
//
//   - restore_entries.go looks up the entries and applies the restore limit.
//   - restore_join.go adds entries of later batches that must be restored with these.
//   - restore_readset.go finds the parents to lock, locks them and reads them again.
//   - restore_states.go refuses trees because of their reruns, undo jobs and failure jobs.
//   - restore_decide.go, restore_blocked.go, restore_undecided.go and restore_used.go accept or refuse each entry.
//   - restore_gate.go passes scheduled runs through the gate, and has the checks of a strict retry.
//   - restore_release.go lifts holds. restore_superseded.go cancels superseded dead letters.
//     superseded_*.go find them by their dedup keys or by a field, and spare those that a parent requires.
//   - restore_orphans.go detaches orphans or reopens their ancestors.
//   - restore_move.go runs restoreSQL: it builds the parameters, checks the result and writes the audit. restore_singles.go is
//     the fast path for trees of one job.
//
// plan_select.go reads a selection in batches, and plan_batch.go makes the same decisions without locks or writes. The other
// plan_*.go find what the plan warns of, and plan_findings.go puts it into words.
//
// # Purge
//
// retention.go sets how long a queue keeps its dead letters. In each pass, a reaper calls [PurgeDead] (purge.go) for each queue
// with a retention. That lists up to [PurgeLimit] expired dead letters, and removes them with [RemoveTx] (delete_tx.go), as an
// operator's delete does (delete.go).
//
// # Other files
//
//   - filter*.go: [DeadFilter], its validation and its SQL. error_text.go has the SQL that matches the text of errors.
//   - request*.go and stored.go: what package bulk reads, restores and deletes with, and how it stores filters and options.
//   - selected.go: keeps an operation by filter to the dead letters that matched when it began.
//   - list*.go, search.go, entry.go and groups.go: pages and counts. tallies.go maintains the counts.
//   - cause*.go: the causes of errors, and their counts.
//   - edit*.go: [Edit], its patches, and edits of one or many dead letters.
//   - missing.go: what happens to a parent when dead children leave it. dismissed.go keeps them as evidence.
//   - refusal.go and skipped.go: the entries that an operation refuses, and those that it skips after an error.
//   - verdict.go: whether a retry has done its selected work.
//   - query.go and ids.go: named parameters, retries and lists of ids.
package deadletter
