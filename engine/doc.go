// Package engine inserts and runs jobs and trees of jobs on PostgreSQL.
//
// # Getting started
//
// Create the schema with "coppice migrate up" or package migrations. A job's args are a type that implements
// [tree.Args] and is stored as JSON:
//
//	type Resize struct{ Path string }
//
//	func (Resize) Kind() string { return "resize" }
//
// A [Registry] maps kinds to handlers, a [Client] inserts jobs, and a [Worker] runs them. Package engine/service runs a
// worker along with schedules and a reaper:
//
//	reg := engine.NewRegistry()
//	engine.MustWork(reg, func(ctx context.Context, job *engine.Job[Resize]) (Size, error) {
//		return resize(ctx, job.Args.Path)
//	})
//
//	svc, err := service.New(service.Config{Pool: pool, Handlers: reg})
//	client := svc.Client()
//	receipt, err := client.Insert(ctx, tree.New(Resize{Path: "a.png"}))
//	err = svc.Run(ctx) // until ctx ends
//
// A program that only inserts jobs calls [NewClient]. If you call [NewWorker] yourself, also run at least one reaper, from
// package reaper or the command line. It rescues the jobs of dead workers, enforces deadlines and purges old rows.
//
// A job runs at least once: it runs again if its worker dies or cannot write the outcome before its lease expires. An
// outcome is recorded at most once.
//
// # Inserting jobs
//
// [tree.New] describes a job. Its options choose the queue and order ([tree.Queue], [tree.Priority], [tree.Delay],
// [tree.At]), prevent duplicates ([tree.Dedup]), restrict concurrency ([tree.Group], [tree.Limit]) and bound the work
// ([tree.MaxAttempts], [tree.Timeout], [tree.Deadline]). See [tree.Option] for the rest, and [tree.Defaulter] for a kind's
// defaults.
//
// A Client embeds an [Inserter], whose [Inserter.Insert] and [Inserter.InsertMany] are atomic. To insert in your own
// transaction, use [Client.InTx] or [Client.InSQLTx], and call [Client.Wake] after the commit so that workers need not
// wait for their next poll. A short-lived program calls [Client.Close] before it exits.
//
// [Wait] returns a job's result, in any process. It returns a [*DeadError] or [*CancelledError] if the job did not
// complete.
//
//	size, err := engine.Wait[Size](ctx, client, receipt.ID)
//
// # Handlers
//
// [Work] and [MustWork] register a handler, and [WorkBatch] one that takes several jobs in a call.
//
// A handler without a result returns [None]. An error or panic fails the attempt,
// which is retried with backoff. After its last attempt the job becomes a dead letter; see package dlq. A handler can
// also return:
//
//   - [Fatal], to become a dead letter immediately
//   - [RetryAfter], to choose the delay before the next attempt
//   - [Snooze], to run later without using an attempt
//   - [Cancel], to end as cancelled
//
// [JobInfo] describes the running job, and [JobFrom] finds it in a context. Long jobs save their position with
// [JobInfo.SetProgress] and resume from [JobInfo.Checkpoint]. [Effect] protects a step that must not be repeated, such
// as a payment, and [JobInfo.FencingToken] lets other systems reject a stale attempt.
//
// Handler options set a kind's defaults ([HandlerTimeout], [HandlerBackoff]), accept its former names ([Alias]), skip
// work that is no longer needed ([Guard]) and postpone jobs while a dependency is down ([Circuit], [CircuitKey]).
// [Middleware] wraps every attempt, and can use [Failed] to recognize failures. [Hooks] change or refuse inserts, and
// observe outcomes and dead letters.
//
// # Trees
//
// A job with children is a finalizer. It waits for them and then runs the handler registered with [Finalize] or
// [MustFinalize], which reads their [Results]:
//
//	engine.MustFinalize(reg, func(ctx context.Context, job *engine.Job[Album], kids *engine.Children) (int, error) {
//		total := 0
//		for kid, err := range engine.Results[Size](ctx, kids) {
//			if err != nil {
//				return 0, err
//			}
//			total += kid.Value.Bytes
//		}
//		return total, nil
//	})
//
//	receipt, err := client.Insert(ctx, tree.New(Album{ID: 7}).Add(tree.New(Resize{Path: "a.png"})))
//
// By default a dead child blocks its parent until it is retried or deleted. [tree.OnDead] and [tree.Tolerate] change
// that, and [Children.DeadJobs] lists such children.
//
// A handler adds children by returning [FanOut]. For more children than fit in memory, use [Client.Stream], and resume
// with [Client.ContinueStream]. A job inserted with [tree.Open], or that returned [FanOutOpen], accepts children from
// [Inserter.AddChildren] and [Client.AddStream] until [Inserter.Seal]. [Client.KeepOpen] extends its deadline.
//
// # Workers
//
// [WorkerConfig] selects the queues, their concurrency, the lease and the shutdown grace period. [Worker.Start] and
// [Worker.Stop] are the alternative to [Worker.Run], and [Worker.Health] serves liveness and readiness probes.
//
// # Managing jobs
//
// [Client.Cancel], [Client.DeadLetter], [Client.Hold], [Client.Release], [Client.RunNow] and [Client.SetPriority] act on a
// job, its subtree or its tree ([Scope]), and record the actor ([By]) in the audit log. [Client.RescueJob]
// takes a running job from its worker.
//
//	result, err := client.Cancel(ctx, receipt.ID, engine.ScopeTree, engine.By{Actor: "ann", Reason: "wrong album"})
//
// To inspect jobs, pause queues or set limits, use [Client.Store].
package engine
