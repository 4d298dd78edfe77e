// Package store is the operator's API: it inspects jobs, trees, queues and workers, and changes how they run. Use it for
// dashboards, alerts and administration tools. Package engine inserts and runs jobs, package dlq manages dead letters, and
// package reaper does the maintenance.
//
// Get a [Store] from [New], or from an engine client's Store method. Every method that takes a [By] records its actor and
// reason in the audit log. The code below is from the package's examples, without their error checks.
//
//	st, err := store.New(pool, "")
//
//	_, err = st.PauseQueue(ctx, "mail", store.By{Actor: "alice", Reason: "the mail server is down"})
//	queues, err := st.Queues(ctx, store.QueueFilter{Name: "mail"})
//	fmt.Println(queues[0].Name, "was paused by", queues[0].PausedBy)
//
// # Finding jobs
//
// [Store.Job] returns one job, whether it is live, dead or finished. [Store.Errors] returns its failed attempts, and
// [Store.JobLogs] what they logged. [Store.SearchJobs] searches jobs in all states, while [Store.LiveJobs] and
// [Store.Trees] list by filter. [Store.SubjectImpact] summarizes the unfinished work of one subject, such as a user.
//
// Within a tree, [Store.Children] and [Store.NotableChildren] list a parent's children, [Store.Results] returns their
// results, and [Store.TreeCounts] counts the jobs by state.
//
// A list returns one page. To get the next, pass the position that it returns, or else the key of its last row. Reading
// locks no rows.
//
// # Why a job does not run
//
// [Store.Explain] lists a job's obstacles, such as a paused queue, a full limit, a dependency or a dead child:
//
//	explanation, err := st.Explain(ctx, job.ID)
//
// [Store.ExplainTree] does so for a whole tree. [Store.StalledJobs] finds the jobs that dead letters block, and
// [Store.Unserved] the due jobs that no worker can claim. [Store.WaitingSignals] lists the steps that wait for a signal,
// which [Store.SendSignal] delivers.
//
// # Changing jobs
//
// [Store.Cancel], [Store.DeadLetter], [Store.Hold], [Store.Release], [Store.RunNow], [Store.SetPriority] and [Store.Move]
// apply to a [Scope]: a job, its branch or its tree. [Store.Reach] counts the jobs in a scope. [Store.StartJobBulk] acts
// on all jobs that match a filter, and [Store.EditJobs] corrects their args. [Store.RescueJob] takes a job from a handler
// that hangs, and [Store.SealJob] seals an open job whose producer is gone.
//
// Jobs that become ready are found at the workers' next poll. To start them sooner, pass the result's Woken field to
// [Store.Notify], and its Ended field to [Store.NotifyEnded]. An engine client's methods of the same names do both.
//
// [Store.RerunTree] repeats all or part of a tree that has ended, and reuses the other results. [Store.StartRerunBulk]
// reruns many trees. To also repeat what other schedules have built on that work, use [Store.PlanDownstream] and
// [Store.StartDownstream]. For work that failed, use package dlq instead.
//
// # Queues and concurrency
//
// [Store.Queues] returns each queue's job counts and settings. [Store.PauseQueue] and [Store.ResumeQueue] stop and restart
// its claims, [Store.SetQueueFair] divides its slots among tenants, and [Store.SetHistoryRetention] sets how long it keeps
// finished jobs, where zero keeps none and nil restores the default. That method is for operators' tools. A program declares its
// queues' retention in the Config.Retention of package engine/service, so that a restart keeps an operator's change.
//
// [Store.LimitQueue] and [Store.LimitTree] limit concurrency. [Store.SetLimit] limits the concurrency or rate of the jobs
// that share a key, in any queue, and [Store.Limits] shows the usage.
//
// [Store.SetHidden] marks a queue's data as sensitive, and a [Store.Redacted] store withholds it. To read encrypted data,
// use [Store.WithCodec].
//
// # Monitoring
//
// [Store.Stats] returns statistics over time. [Store.Workers] lists the workers and their leases, [Store.Passes] the
// reapers' latest passes, and [Store.Bulks] the bulk operations. [Store.Audit] searches the audit log, and
// [Store.AuditAfter] follows it.
//
// [Store.CheckSchema] checks the schema's version, [Store.Diagnose] the database's setup, and [Store.Check] the invariants
// of the data. [Store.Repair] and [Store.RepairSequences] correct what they can.
//
// # Errors
//
// Match [ErrNotFound] and [ErrBadFilter] with errors.Is, and types such as [*NotLiveError] with errors.As. Functions such
// as [IsRetryable], [IsLockedOut] and [IsBroken] classify database errors.
//
// # Limits
//
//   - [DefaultPage]: 100 rows in a page, unless you ask for another number
//   - [MaxPage]: 1,000 rows in a page at most
//   - [MaxActorBytes]: 256 bytes in an actor
//   - [MaxReasonBytes]: 2,048 bytes in a reason
package store
