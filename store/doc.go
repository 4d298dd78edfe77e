// Package store is the operator's API: it inspects jobs, trees, queues and workers, and changes how they run. Use it
// for dashboards, alerts and administration tools. Package engine inserts and runs jobs, package dlq manages dead
// letters, and package reaper does the maintenance.
//
// Get a [Store] from [New], or from an engine client's Store method. Every method that takes a [By] records its actor
// and reason in the audit log.
//
//	st, err := store.New(pool, "")
//	by := store.By{Actor: "alice", Reason: "the mail server is down"}
//
// # Jobs and trees
//
// [Store.Job] returns one job, whether it is live, dead or finished, and [Store.Errors] its failed attempts.
// [Store.LiveJobs] and [Store.Trees] list by filter. Within a tree, [Store.Children] and [Store.NotableChildren] list a
// parent's children, [Store.Results] returns their results, and [Store.TreeCounts] counts the jobs by state.
//
// Lists return one page of at most [MaxPage] rows. Pass the returned id, or else the key of the last row, to get the
// next. Reading locks no rows.
//
// # Why a job does not run
//
// [Store.Explain] lists a job's obstacles, such as a paused queue, a full limit or a dead child. [Store.ExplainTree]
// does so for a whole tree, and [Store.StalledJobs] finds the jobs that dead letters block. [Store.Unserved] lists the
// due jobs that no worker can claim.
//
//	e, err := st.Explain(ctx, id)
//	paused := e.Reasons[0].Because == store.BecausePaused
//
// # Changing jobs
//
// [Store.Cancel], [Store.DeadLetter], [Store.Hold], [Store.Release], [Store.RunNow] and [Store.SetPriority] apply to a
// [Scope]: a job, its branch or its tree. [Store.Reach] counts the jobs that they would affect. [Store.RescueJob] takes
// a job from a handler that hangs, and [Store.SealJob] seals an open job whose producer is gone.
//
// Jobs that become ready are found at the workers' next poll. To start them sooner, pass the result's Woken field to
// [Store.Notify], and its Ended field to [Store.NotifyEnded]. An engine client's methods of the same names do both.
//
// # Queues and limits
//
// [Store.Queues] returns each queue's job counts and settings. [Store.PauseQueue] and [Store.ResumeQueue] stop and
// restart its claims, [Store.LimitQueue] limits its concurrency, and [Store.SetHistoryRetention] sets how long it keeps
// finished jobs. [Store.SetLimit] limits the concurrency or rate of the jobs that share a key, in any queue;
// [Store.Limits] shows the usage.
//
//	changed, err := st.PauseQueue(ctx, "mail", by)
//	err = st.SetLimit(ctx, "smtp", store.Limit{MaxRunning: 5, Rate: 20}, by)
//
// [Store.SetHidden] marks a queue's data as sensitive, and a [Store.Redacted] store withholds it.
//
// # Monitoring
//
// [Store.Workers] lists the workers and their leases, [Store.Passes] the reapers' latest passes, and [Store.Bulks] the
// bulk operations on dead letters. [Store.Audit] searches the audit log, and [Store.AuditAfter] follows it.
//
// [Store.CheckSchema] checks the schema's version, [Store.Diagnose] the database's setup, and [Store.Check] the
// invariants of the data. [Store.Repair] and [Store.RepairSequences] correct what they can.
//
// # Errors
//
// Match [ErrNotFound] and [ErrBadFilter] with errors.Is, and types such as [*NotLiveError] with errors.As. Functions
// such as [IsRetryable], [IsLockedOut] and [IsBroken] classify database errors.
//
// # Deprecated names
//
// The deprecated names are the protocol of workers and reapers, and operations that package dlq provides. They keep
// working, but new programs do not need them. The comment of each names its replacement.
package store
