// Package store holds Coppice's PostgreSQL queries. Get a [Store] from [New] or from an engine client. Some of its
// methods are for operators and their tools; the others are the protocol of workers and reapers.
//
// # For operators
//
// Methods that take a [By] record the actor and reason in the audit log.
//
//   - Jobs: [Store.Job], [Store.JobAndErrors], [Store.Errors], [Store.LiveJobs], [Store.Explain].
//   - Trees: [Store.Trees], [Store.Children], [Store.TreeCounts], [Store.ExplainTree], [Store.StalledJobs],
//     [Store.Orphans], [Store.SealJob].
//   - Queues: [Store.Queues], [Store.PauseQueue], [Store.ResumeQueue], [Store.SetHistoryRetention], [Store.ForgetQueue].
//   - Limits: [Store.Limits], [Store.LimitUse], [Store.SetLimit], [Store.DeleteLimit], [Store.LimitQueue].
//   - Sensitive data: [Store.SetHidden], [Store.Redacted].
//   - Monitoring: [Store.Workers], [Store.Unserved], [Store.Passes], [Store.Audit], [Store.AuditAfter].
//   - Integrity: [Store.CheckSchema], [Store.Diagnose], [Store.Check], [Store.Repair], [Store.RepairSequences].
//
// Other operations are easier to use through the packages that wrap them. Package engine inserts jobs ([Store.Insert],
// [Store.AddChildren], [Store.Seal]) and manages them ([Store.Cancel], [Store.DeadLetter], [Store.Hold], [Store.Release],
// [Store.RunNow], [Store.SetPriority], [Store.RescueJob]). Package dlq covers dead letters and bulk operations
// ([Store.DeadLetters], [Store.Restore], [Store.EditDead], [Store.DeleteDead], [Store.StartBulk] and their variants).
//
// # The worker and reaper protocol
//
// These methods are exported for packages engine and reaper. They depend on being called in the right order, under a
// lease or a fence, and applications should not need them.
//
//   - Leases: [Store.Register], [Store.TakeOver], [Store.Beat], [Store.Settings], [Store.Directives], [Store.Unregister].
//   - Claims: [Store.Claim], [Store.Scout], [Store.ClaimsOf], [Store.StillHeld], [Store.Unclaimable], [Store.Unreadable],
//     [Store.Unhandled], [Store.PassOnCapacity].
//   - Attempts: [Store.Begin], [Store.BeginStep], [Store.EndStep], [Store.SaveProgress], [Store.ResultsFor],
//     [Store.DeadChildrenFor].
//   - Outcomes: [Store.Settle], [Store.FanOut], [Store.OpenLocks], [Store.StillLocked], [Store.Sweep], [Store.SweepMany].
//   - Notifications: [Store.Listen], [Store.ListenEnded], [Store.Notify], [Store.NotifyOthers], [Store.NotifyEnded],
//     [Store.Await], [Store.WaitsFor].
//   - Recovery: [Store.Rescue], [Store.ExtendLeases], [Store.CloseOverdue], [Store.ClosingTrees], [Store.Unpark],
//     [Store.PassOnUnservedCapacity].
//   - Maintenance: [Store.BeginPass], [Store.EndPass], [Store.OpenBulks], [Store.StepBulk], [Store.EnsureHistory],
//     [Store.WalkHistoryAnew], [Store.FoldTallies], [Store.ForgetIdleQueues], and the purges, such as [Store.PurgeDead].
//
// docs/internals.md describes the protocols and the lock order. Each query's comment names its index and the rows that
// it locks.
package store
