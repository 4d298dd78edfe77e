// Package reaper maintains a Coppice schema. Without a reaper, the jobs of a crashed worker stay running and nothing is
// purged.
//
// Package engine/service and "coppice work" each run a reaper, so most programs only set its [Config]. To run one
// yourself, pass a [store.Store] to [New], start the reaper, and call [Reaper.Stop] at shutdown:
//
//	r, err := reaper.New(st, reaper.Config{Logger: slog.Default()})
//	err = r.Start()
//
// One reaper is enough, and any number can run at once, with no leader election. A reaper needs no handlers, because it
// decides what happens to a job from the job's row alone.
//
// # Passes
//
// A reaper runs four passes, each on its own schedule. By default the first runs every 10 seconds, and the others every
// minute.
//
//   - [PassRescue] rescues the jobs of dead workers, enforces deadlines and the timeouts of signals, and resumes bulk operations.
//   - [PassUpkeep] creates history partitions, unblocks stranded jobs, removes idle queues and samples statistics.
//   - [PassPurge] removes expired dead letters, at most 1,000 from each queue.
//   - [PassHistory] removes expired finished jobs, dedup keys, errors and audit rows.
//
// Each [Pass] is recorded in the database, where "coppice reaper status" and [store.Store.Passes] read it. [Reaper.Pass]
// runs each pass once, and [Reaper.Drain] continues until nothing more can be purged.
//
// # Retention
//
// By default, finished jobs are kept for 7 days and dead letters forever. Each queue can have its own periods, which a program
// declares in the Config.Retention of package engine/service. [Config] declares the periods of records that belong to no queue. There,
// zero means forever, and nil leaves a period as it is. The defaults are:
//
//   - [DefaultKeepErrors]: 30 days for the error of an attempt, and at least as long as its job
//   - [DefaultKeepAudit]: 400 days for the audit log
//   - [DefaultKeepIdle]: 30 days for an unused queue
//
// See docs/reference/retention.md for what can delay a purge.
//
// # Archiving
//
// If a queue requires archiving, only a reaper with an [Archiver] purges its dead letters. The database keeps their records
// until the archiver has stored them. [Directory] writes them to files:
//
//	r, err := reaper.New(st, reaper.Config{Archiver: reaper.Directory(folder)})
//	err = r.Drain(ctx, reaper.DrainOptions{})
package reaper
