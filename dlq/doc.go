// Package dlq finds out why jobs died, and retries or dismisses them. A dead letter is a job that will not be retried
// automatically. It is stored in full, with its errors, and by default its parent waits for it. See
// docs/reference/dead-letters.md for the rules.
//
// [New] returns the [Letters] of a store. Every change records its actor and reason ([By]) in the audit log. The code
// below is from the package's example, without its error checks.
//
// # Finding the cause
//
// Start with [Letters.Causes], which counts dead letters by their errors, ignoring the parts that vary, such as ids. The
// ID of a [Cause] then selects its dead letters in a [Filter]:
//
//	letters := dlq.New(client.Store())
//	found, err := letters.Causes(ctx, dlq.Filter{Kind: "charge"}, 10)
//	for _, cause := range found.Causes { // largest first
//		fmt.Println(cause.Count, "died:", cause.Headline)
//	}
//	outage := dlq.Filter{Kind: "charge", Causes: []string{found.Causes[0].ID}}
//
// A filter also selects by id, queue, reason, tree, error text, args, tags, time and attempts. [Letters.List] returns a
// [Page] of matches, and [Letters.Get] one dead letter with its failed attempts. [Letters.Breakdown] shows what varies
// within a cause, and [Letters.Compare] what distinguishes the dead jobs from those that completed.
//
// # Dismissing
//
// If a job must never run, call [Letters.Dismiss] with a reason. The job ends as cancelled, so no retry restores it, but
// it stays on record in [Letters.Dismissed]. Its parent goes on without it or, if it requires the job, is cancelled.
//
//	stolen := dlq.Decision{Filter: dlq.Filter{Args: json.RawMessage(`{"Card": "amex"}`)}}
//	decided, err := letters.Dismiss(ctx, dlq.By{Actor: "ann", Reason: "the card was stolen"}, stolen)
//
// A [Decision] can be a dry run. [Letters.Undismiss] reverses a dismissal, unless other jobs have already acted on it. If
// the work was done by hand, [Letters.Complete] ends the job with a result. Use [Letters.Delete] only to remove the job
// and its errors for good.
//
// # Retrying
//
// There are three ways to retry:
//
//   - After an outage, and when in doubt, use [Letters.Start] (see below). Only it has a pace and a canary, survives a restart, and
//     reports the outcomes.
//   - For dead letters whose ids you have, as behind a button in your application, use [Letters.Retry].
//   - For a small selection that may all run at once, as in a test, [Letters.RetryMatching] takes a filter and restores it in one call.
//
// A dead letter is restored atomically with the other dead letters of its tree, and completed children do not run again.
// [Letters.Plan] and [Letters.PlanMatching] are dry runs. [Options] can restore only part of a tree, detach or reopen orphans, delay
// or spread the jobs, and set their priority.
//
// A dead letter that cannot be restored causes no error. Check the result's Refused field, which has a [Refusal] for each,
// or call its Err method, which fails if selected work is left undone. An empty filter is rejected with [ErrAll] unless its All field is set.
//
// To correct the args first, use [Letters.EditAndRetry] or [Letters.EditMany]. To edit or retry in your own transaction,
// use [Letters.InTx] or [Letters.InSQLTx], and call [Letters.Wake] after the commit.
//
// # Retrying after an outage
//
// [Letters.Start] stores a bulk operation in the database, so that it outlives the caller. Its [BulkSpec] can limit the
// rate, try a few trees first ([Canary]), and stop if too many jobs die again ([BulkStop]).
//
//	by := dlq.By{Actor: "ann", Reason: "the bank is back"}
//	bulk, err := letters.Start(ctx, by, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: outage, Pace: 100})
//	bulk, err = letters.Run(ctx, bulk.ID, nil) // or leave it to the reapers
//	err = bulk.Err() // not nil if it stopped, or left work undone
//
// Under a canary or a pace, a large tree returns in parts, and its finalizers wait for the last one. [Letters.PlanCanary] says how many
// dead letters the canary would restore.
//
// [Letters.Wait] also waits for the [BulkOutcomes], which include later rounds. [Letters.Bulk] reports progress, and [Letters.Pause],
// [Letters.Resume] and [Letters.Cancel] control the operation.
//
// # Retention
//
// Dead letters are kept forever by default. [Letters.SetRetention] makes reapers purge a queue's older ones,
// [Letters.RequireArchive] makes them archive those, and [Letters.SetFloor] sets a minimum retention. [Letters.Keep]
// exempts individual dead letters, and [Letters.Export] writes out a copy. [Letters.Import] brings archived dead letters back.
//
// These methods are for operators' tools. SetRetention rejects zero: use [Letters.KeepForEver]. A program declares its queues'
// retention in the Config.Retention of package engine/service instead, so that a restart keeps an operator's change.
//
// # Limits
//
//   - [MaxEntries]: 10,000 ids in a call; use a filter for more
//   - [MaxPage]: 1,000 dead letters in a page
//   - [MaxCauses]: 1,000 causes in a result
//   - [MaxRestores]: 5 retries of a job that keeps dying, unless [Options] lift the limit
//   - [MaxCanaryTrees]: 1,000 trees in a canary
package dlq
