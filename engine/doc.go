// Package engine inserts and runs jobs on PostgreSQL. Jobs can form trees, in which a parent waits for its children and
// then runs with their results.
//
// A job runs at least once: it runs again if its worker dies or cannot write the outcome before its lease expires. Its
// outcome is recorded at most once.
//
// # Getting started
//
// A job's args are a type that implements [tree.Args], and are stored as JSON:
//
//	type CountWords struct{ Text string }
//
//	func (CountWords) Kind() string { return "count_words" }
//
// A [Registry] maps kinds to handlers, a [Worker] runs jobs, and a [Client] inserts them. Package engine/service sets up a
// client and a worker, together with schedules and maintenance. This code is from the package's examples, without their
// error checks:
//
//	handlers := engine.NewRegistry()
//	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[CountWords]) (int, error) {
//		return len(strings.Fields(job.Args.Text)), nil
//	})
//
//	svc, err := service.New(service.Config{Pool: pool, Migrate: true, Handlers: handlers})
//	err = svc.Start(ctx)
//
//	client := svc.Client()
//	receipt, err := client.Insert(ctx, tree.New(CountWords{"dark and deep"}))
//	words, err := engine.Wait[int](ctx, client, receipt.ID)
//
//	err = svc.Stop(ctx)
//
// Migrate creates or upgrades the tables. To use your own migration tool instead, see package migrations. A program that
// only inserts jobs calls [NewClient], and [Client.Close] before it exits.
//
// # Inserting jobs
//
// [tree.New] describes a job, and package tree lists the options and limits. A Client embeds an [Inserter], whose
// [Inserter.Insert] and [Inserter.InsertMany] are atomic. [Client.InTx] and [Client.InSQLTx] insert in your own
// transaction. The jobs then exist only if it commits, and the commit wakes the workers.
//
// [Wait] returns a job's result, in any process. It returns a [*DeadError] or [*CancelledError] if the job did not
// complete.
//
// # Handlers
//
// [Work] and [MustWork] register a handler, and [WorkBatch] one that takes several jobs in a call. [NoResult] adapts a
// function that returns only an error.
//
// An error or panic fails the attempt. By default a job gets 10 attempts of up to 10 minutes each, and then becomes a dead
// letter; see package dlq. A handler can also return:
//
//   - [Fatal], to become a dead letter at once
//   - [RetryAfter], to choose the next delay
//   - [Snooze], to run later without using an attempt
//   - [Skip], to complete without a result
//   - [Cancel], to end as cancelled
//
// [JobInfo] describes the running job, and [JobFrom] finds it in a context. [JobInfo.Logger] writes a log that is stored
// with the job. A long job saves its position with [JobInfo.SetProgress], and resumes from [JobInfo.Checkpoint].
//
// A [HandlerOption] sets a kind's defaults ([HandlerTimeout], [HandlerBackoff]), accepts its former names ([Alias]),
// passes it the values of the service's context ([InheritValues]), skips work that is no longer needed ([Guard]), or
// postpones jobs while another system is down ([Circuit]). [Middleware] wraps every attempt, and can read
// [JobInfo.RawArgs] and recognize failures with [Failed]. [Hooks] change or refuse inserts, and observe outcomes.
//
// # Work that must not be repeated
//
// Choose by what the handler does:
//
//   - It writes to Coppice's database: call [CompleteTx] or [CompleteSQLTx] last in that transaction. The writes then commit
//     together with the job's completion, so a crash cannot repeat them.
//   - It calls another system, as for a payment: insert the job with [tree.OnceFor] and a dedup key, or give a schedule's step
//     [tree.Once]. No retry, rerun or second insert then repeats the work.
//   - It can fail after such a call: wrap the call in [Effect] with [Once]. Later attempts of the job get the stored result.
//
// In the last two cases, a call that fails or is interrupted makes the job a dead letter for an operator to check, unless its
// error is [NotDone]. [JobInfo.FencingToken] lets other systems reject a stale attempt.
//
// # Trees
//
// A job with children is a finalizer. It waits for them, and then runs the handler registered with [Finalize] or
// [MustFinalize], which reads their [Results]:
//
//	engine.MustFinalize(handlers, func(ctx context.Context, _ *engine.Job[Report], kids *engine.Children) (int, error) {
//		total := 0
//		for kid, err := range engine.Results[int](ctx, kids) {
//			if err != nil {
//				return 0, err
//			}
//			total += kid.Value
//		}
//		return total, nil
//	})
//
//	receipt, err = client.Insert(ctx, tree.New(Report{"Poems"}).Add(
//		tree.New(CountWords{"the woods are lovely"}),
//		tree.New(CountWords{"dark and deep"})))
//
// Add is for children that are known at the insert. For others, choose by who finds them:
//
//   - The job's handler: return [FanOut]. This is the usual way.
//   - The job's handler, while it changes your rows, as when it marks them as queued: call [FanOutTx] in that transaction.
//   - The job itself, a page at a time, from a large table or a paged API: register it with [Paged].
//   - A producer with more children than fit in memory: call [Client.Stream].
//   - Other jobs or processes, over time: insert the job with [tree.Open], or return [FanOutOpen]. It then accepts
//     [Inserter.AddChildren] and [Client.AddStream] until [Inserter.Seal].
//
// By default a dead child stalls its parent until an operator deals with it. [tree.OnDead] and [tree.Tolerate] change
// that, and [Children.DeadJobs] lists such children.
//
// # Dependencies and pipelines
//
// With [tree.After], a job waits for some of its siblings:
//
//	run := tree.NewGroup(tree.OnMissing(tree.MissingCancel)).Add(
//		tree.New(Download{"/news"}, tree.Key("news")),
//		tree.New(Download{"/weather"}, tree.Key("weather")),
//		tree.New(Digest{}, tree.Key("digest"), tree.After("news", "weather")))
//
// Its handler reads their results with [Input]:
//
//	news, err := engine.Input[string](ctx, "news")
//
// Package engine/pipeline builds trees and their handlers from functions, so that the compiler checks the values that pass
// between steps.
//
// # Signals
//
// [tree.WaitFor] describes a step that waits for an outside event, such as an approval, without occupying a worker.
// [Inserter.SendSignal] completes the step with a payload, or rejects it.
//
// # Failure jobs
//
// [tree.OnFailure] names a job that is inserted when a tree fails, for example to alert its owner. [tree.UndoOnFailure]
// names one that undoes the tree's work. Such a job has an ordinary handler, which passes [JobInfo.Meta] to
// [tree.FailureOf] to learn what failed.
//
// # Workers
//
// [WorkerConfig] selects the queues. By default a worker runs up to 100 jobs of the queue "default" at a time, holds a
// lease of 30 seconds, and gives handlers 10 seconds to return at shutdown. [Worker.Health] serves liveness and readiness
// probes.
//
// If you call [NewWorker] instead of using a service, also run at least one reaper, from package reaper or the command
// line. It rescues the jobs of dead workers, enforces deadlines and purges old rows.
//
// # Managing jobs
//
// [Client.Cancel], [Client.DeadLetter], [Client.Hold], [Client.Release], [Client.RunNow] and [Client.SetPriority] act on a
// job, its branch or its tree ([Scope]), and record the actor ([By]) in the audit log. [Client.RescueJob] takes a running
// job from its worker. To inspect jobs, pause queues or set limits, use [Client.Store].
//
// # Related packages
//
//   - engine/schedule inserts jobs at the times of a cron expression.
//   - engine/enginetest tests handlers, and code that inserts jobs.
//   - engine/telemetry reports metrics and traces.
//   - engine/encryption encrypts args and results.
package engine
