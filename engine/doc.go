// Package engine inserts and runs jobs. A [Client] inserts jobs and trees of jobs, a [Registry] maps their kinds to
// handlers, and a [Worker] claims, runs and settles them.
//
//	reg := engine.NewRegistry()
//	engine.MustWork(reg, func(ctx context.Context, job *engine.Job[Resize]) (Size, error) { ... })
//	engine.MustFinalize(reg, func(ctx context.Context, job *engine.Job[Album], kids *engine.Children) (Summary, error) {
//		for kid, err := range engine.Results[Size](ctx, kids) { ... }
//	})
//
//	client, err := engine.NewClient(pool, engine.ClientConfig{})
//	receipt, err := client.Insert(ctx, tree.New(Album{ID: 7}).Add(tree.New(Resize{Path: "a.png"})))
//
//	worker, err := engine.NewWorker(client, reg, engine.WorkerConfig{})
//	err = worker.Run(ctx)
//
//	summary, err := engine.Wait[Summary](ctx, client, receipt.ID) // in this process, or in another
//
// A job runs at least once: it runs again if its worker dies or cannot write the outcome before the lease expires. An
// outcome is recorded at most once. A handler controls its job by returning [Fatal], [RetryAfter], [Snooze] or
// [Cancel], and adds children with [FanOut]. An [Effect] protects a step that must not be repeated, and a [Circuit]
// postpones jobs while their dependency is down.
//
// What does not live here: SQL (package store), the description of jobs (package tree), operations on dead letters
// (package dlq) and maintenance (package reaper).
package engine
