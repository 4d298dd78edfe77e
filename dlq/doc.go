// Package dlq inspects, retries, edits and deletes dead letters. A dead letter is a job that will not be
// retried automatically; it is stored in full, with its errors. See docs/dead-letters.md for the rules.
//
//	letters := dlq.New(client.Store())
//	groups, _, err := letters.Groups(ctx, dlq.Filter{})                          // counts by cause
//	entries, next, err := letters.List(ctx, dlq.Filter{Queue: "mail"}, dlq.Page{}) // the newest in one queue
//	letter, err := letters.Get(ctx, entries[0].ID)                               // its args and every failed attempt
//	bulk, err := letters.Start(ctx, by, dlq.BulkSpec{Kind: dlq.BulkRetry, Filter: dlq.Filter{Queue: "mail"}, Pace: 100})
//	bulk, err = letters.Run(ctx, bulk.ID, nil)                                    // or leave it to the reapers
//
// All operations that search for dead letters take a [Filter]. Like several other types here, it is an alias
// whose fields are documented in package store: see [store.DeadFilter] and [store.BulkSpec].
//
// What does not live here: the queries (package store) and the decision to dead-letter a job (packages engine
// and reaper).
package dlq
