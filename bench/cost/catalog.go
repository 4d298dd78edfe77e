package cost

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const (
	// brief is the duration of the handlers that take any time.
	brief = 10 * time.Millisecond
	// Numbers of jobs that take somewhat under a second, with handlers that do nothing and with brief ones.
	noOps, briefs = 15_000, 6_000
	// switchedJobs makes 100 pairs of short drains.
	switchedJobs = 100 * 2 * shortDrain
)

// Cases lists the cases in the order of the published table.
func Cases() []Case {
	return slices.Concat(jobCases(), workerCases(), handlerCases(), treeCases(), limitCases(), fairCases(), backlogCases(),
		riverCases(), operationCases())
}

func jobCases() []Case {
	return []Case{
		{Name: "noise", Title: "Nothing: the noise of the measurement", Jobs: noOps},
		{Name: "noise/switched", Title: "Nothing, switched within one run", Jobs: switchedJobs, both: switched(switchNothing)},
		{
			Name: "job/subjects", Title: "A subject, a tag and metadata", Jobs: noOps,
			with: all(ownKeys(tree.Subject), onJobs(tree.Tags("billing"), tree.Meta("region", "west"))),
		},
		{
			Name: "job/policies", Title: "10 priorities, `Timeout`, `MaxAge` and `KeepFor`", Jobs: noOps,
			with: all(perJob(func(n int) tree.Option { return tree.Priority(n % 10) }),
				onJobs(tree.Timeout(time.Hour), tree.MaxAge(time.Hour), tree.KeepFor(time.Hour))),
		},
		{Name: "job/dedup", Title: "Dedup keys", Jobs: noOps, with: ownKeys(tree.Dedup)},
		{
			Name: "job/kept", Title: "Dedup keys with `DedupFor`", Jobs: noOps,
			with: all(ownKeys(tree.Dedup), onJobs(tree.DedupFor(time.Hour)), leaves("coppice.kept_keys")),
		},
		{
			Name: "job/once", Title: "Dedup keys with `OnceFor`", Jobs: noOps,
			with: all(ownKeys(tree.Dedup), onJobs(tree.OnceFor(time.Hour)), leaves("coppice.once_work WHERE done_by IS NOT NULL")),
		},
		{Name: "job/delay", Title: "A `Delay` that has passed", Jobs: noOps, with: onJobs(tree.Delay(time.Millisecond))},
		{Name: "job/lost", Title: "`OnLost(LostDeadLetter)`", Jobs: noOps, with: onJobs(tree.OnLost(tree.LostDeadLetter))},
		{Name: "job/signals", Title: "A signal starts each job, against an insert", Jobs: 1_500, with: signals, without: singleInserts},
		{
			Name: "job/schedules", Title: "1,500 schedules that each backfill one period, against inserts", Jobs: 1_500,
			with: schedules, without: singleInserts,
		},
	}
}

func workerCases() []Case {
	return []Case{
		{Name: "worker/encryption", Title: "Encryption of args and a 100-byte result", Jobs: noOps, both: results, with: encrypted},
		{Name: "worker/hooks", Title: "Middleware and `OnOutcome`", Jobs: noOps, with: hooks},
		{Name: "worker/metrics", Title: "Metrics", Jobs: noOps, with: metrics},
		{Name: "worker/traces", Title: "Metrics and a span for each job, not exported", Jobs: noOps, with: traces},
		{Name: "worker/guard", Title: "A guard", Jobs: noOps, with: guard},
		{Name: "worker/circuit", Title: "A closed circuit", Jobs: noOps, with: circuit},
		{
			Name: "program", Title: "`coppice work -- /bin/true`, against `xargs -P`", Jobs: 3_000, Needs: []string{wire.Command},
			with: coppiceWork, without: xargs,
		},
	}
}

func handlerCases() []Case {
	return []Case{
		{Name: "logs/default", Title: "A line of log", Jobs: noOps, with: then(logLine)},
		{
			Name: "logs/all", Title: "A line of log, in a queue that keeps all logs", Jobs: noOps,
			with: all(then(logLine), stored(keepLogs), leaves("coppice.job_logs")),
		},
		{Name: "progress/0ms", Title: "One `SetProgress` with a checkpoint", Jobs: briefs, with: progress},
		{Name: "progress/10ms", Title: "One `SetProgress` with a checkpoint", Jobs: briefs, Sleep: brief, with: progress},
		{Name: "step/0ms", Title: "One once-only step", Jobs: briefs, with: onceStep},
		{Name: "step/10ms", Title: "One once-only step", Jobs: briefs, Sleep: brief, with: onceStep},
		{
			Name: "tx/plain", Title: "`CompleteTx` in a transaction that inserts a row", Jobs: 1_000,
			both: writes, with: completeTx, without: plainTx,
		},
		{
			Name: "tx/river", Title: "`CompleteTx`, against River's `JobCompleteTx`", Jobs: 1_000,
			both: writes, with: completeTx, without: riverCompleteTx,
		},
		{
			Name: "tx/siblings", Title: "`CompleteTx` in 3,000 siblings, against no parent", Jobs: 3_000,
			both: all(writes, completeTx), with: oneTree,
		},
		{
			Name: "batch/go", Title: "4 calls at a time: batches of 100 in 800 slots, against single jobs", Jobs: 20_000, Sleep: 2 * brief,
			with: all(serves(tree.DefaultQueue, 800), batches(100, 4)), without: all(serves(tree.DefaultQueue, 4), fewer(100)),
		},
		clientBatches("batch/python", "Python", wire.Python, "peers/python/coppice_batches.py"),
		clientBatches("batch/typescript", "TypeScript", wire.TypeScript, "peers/node/coppice-batches.mjs"),
	}
}

func treeCases() []Case {
	const jobs = 10_000
	return []Case{
		{Name: "fanout/dedup", Title: "Dedup keys in fan-outs of 5", Jobs: jobs, both: fanOuts(5), with: ownKeys(tree.Dedup)},
		{
			Name: "fanout/held", Title: "The same, with 5 more children that are duplicates", Jobs: jobs,
			both: fanOuts(5), with: all(ownKeys(tree.Dedup), heldKeys),
		},
		{
			Name: "fanout/tx100", Title: "`FanOutTx` of 100 children, against a commit and then `FanOut`", Jobs: 3 * jobs,
			both: all(fanOuts(100), writes), with: fanOutTx, without: fanOutAfterTx,
		},
		{
			Name: "fanout/tx5", Title: "The same, with 5 children", Jobs: jobs,
			both: all(fanOuts(5), writes), with: fanOutTx, without: fanOutAfterTx,
		},
		{Name: "tree/deadline", Title: "A `Deadline` on trees of 5", Jobs: jobs, both: trees(5), with: onParents(tree.Deadline(time.Hour))},
		{
			Name: "tree/failure", Title: "An unused failure job on trees of 5", Jobs: jobs,
			both: trees(5), with: onParents(tree.OnFailure(tree.New(other{}))),
		},
		{Name: "tree/after", Title: "`After`, in chains of 5 siblings", Jobs: jobs, both: trees(5), with: chains},
		{Name: "tree/inputs", Title: "Reading an input in such chains", Jobs: briefs, both: all(trees(5), results, chains), with: readInputs},
	}
}

func limitCases() []Case {
	return []Case{
		{Name: "limit/tree", Title: "`MaxRunning(100)` on one tree", Jobs: briefs, Sleep: brief, both: oneTree, with: treeLimit(100)},
		{Name: "limit/trees", Title: "`MaxRunning(5)` on 300 trees", Jobs: briefs, Sleep: brief, both: trees(20), with: treeLimit(5)},
		{Name: "limit/keys", Title: "300 keys with a limit of 5, mixed", Jobs: briefs, Sleep: brief, with: keyLimits(1)},
		{Name: "limit/sorted", Title: "300 keys with a limit of 5, key by key", Jobs: briefs, Sleep: brief, with: keyLimits(20)},
		{
			Name: "limit/rate", Title: "A rate limit that is not reached", Jobs: briefs, Sleep: brief,
			with: all(keys(tree.Limit, 1), setLimits(1, store.Limit{Rate: claim.MaxLimitRate})),
		},
		{Name: "limit/queue", Title: "`max_running` of 100 on the queue", Jobs: briefs, Sleep: brief, with: stored(limitQueue)},
		{Name: "limit/groups", Title: "300 groups", Jobs: briefs, Sleep: brief, with: groups(300)},
		{Name: "noop/groups", Title: "300 groups of 50", Jobs: 15_000, with: groups(300)},
		{Name: "noop/keys", Title: "300 keys of 50 jobs with a limit of 5", Jobs: 15_000, with: keyLimits(1)},
		{Name: "snapshot/groups", Title: "300 groups of 50 under an old snapshot", Jobs: 15_000, Snapshot: true, with: groups(300)},
		{
			Name: "snapshot/keys", Title: "300 keys of 50 jobs with a limit of 5, under an old snapshot", Jobs: 15_000, Snapshot: true,
			with: keyLimits(1),
		},
	}
}

func fairCases() []Case {
	on := fair(tree.DefaultQueue)
	return []Case{
		{Name: "fair/flat", Title: "A fair queue with one share", Jobs: noOps, with: on},
		{Name: "fair/trees", Title: "A fair queue with trees of 10", Jobs: noOps, both: trees(10), with: on},
		{Name: "fair/keys", Title: "A fair queue with 100,000 keys", Jobs: 100_000, both: ownKeys(tree.Share), with: on},
		{
			Name: "fair/snapshot", Title: "A fair queue with 100 keys of 500 jobs, under an old snapshot", Jobs: 50_000, Snapshot: true,
			both: keys(tree.Share, 100), with: on,
		},
		{
			Name: "fair/beside", Title: "A plain queue beside an idle fair one, switched within one run", Jobs: switchedJobs,
			both: all(serves("second", slots), switched(switchFair("second"))),
		},
	}
}

// backlogCases time new work behind a backlog, which is what a fair queue is for.
func backlogCases() []Case {
	const tenants = 200
	on := fair(tree.DefaultQueue)
	smallTrees := all(on, trees(10), beside(200, wire.Wait, (*trial).timeTrees))
	newWork := all(on, beside(4_000, wire.Share, (*trial).shareOfSlots))
	limitedTenants := all(beside(20_000, wire.Rate, (*trial).rateOfOwn), keyLimits(1), func(t *trial) { t.load = t.insert })
	throttled := all(largeTenant(brief, tree.Limit("throttled")), stored(func(ctx context.Context, s *store.Store) error {
		return s.SetLimit(ctx, "throttled", store.Limit{Rate: 10}, actor())
	}))
	return []Case{
		{
			Name: "backlog/tree", Title: "Fair: a tree of 10 behind one of 90,000, against alone", Jobs: 90_000, Sleep: brief,
			Value: wire.Wait, both: smallTrees, with: largeTree,
		},
		{
			Name: "backlog/tenants", Title: "Fair, against plain: first start of 200 tenants behind 200,000 rate-limited jobs",
			Jobs: 200_000, Sleep: brief, Value: wire.Wait, with: on,
			both: all(beside(tenants, wire.Wait, (*trial).timeFirst), ownKeys(tree.Share), ownKeys(tree.Limit),
				setLimits(tenants+1, store.Limit{Rate: 10}), largeTenant(brief, tree.Limit(strconv.Itoa(tenants))),
				func(t *trial) { t.load = t.insert }),
		},
		{
			Name: "backlog/durations", Title: "Fair: new jobs beside a tenant's 100 ms jobs, against 10 ms jobs", Jobs: 15_000, Sleep: brief,
			Value: wire.Share, both: newWork, with: largeTenant(10 * brief), without: largeTenant(brief),
		},
		{
			Name: "backlog/groups", Title: "Fair: 10 groups beside a tenant's 500 ms jobs, against alone", Jobs: 15_000, Sleep: brief,
			Value: wire.Share, both: all(on, beside(2_000, wire.Share, (*trial).shareOfSlots), keys(tree.Group, 10)),
			with: largeTenant(50 * brief),
		},
		{
			Name: "backlog/throttled", Title: "300 tenants with limits behind 60,000 rate-limited jobs, against alone", Jobs: 60_000, Sleep: brief,
			both: limitedTenants, with: throttled,
		},
		{
			Name: "backlog/throttled-fair", Title: "The same in a fair queue", Jobs: 60_000, Sleep: brief,
			both: all(on, limitedTenants, keys(tree.Share, 300)), with: throttled,
		},
		{
			Name: "backlog/urgent", Title: "Until an urgent job starts, behind a backlog in 20 slots, against alone", Jobs: 10_000, Sleep: 5 * brief,
			Value: wire.Wait, both: all(serves(tree.DefaultQueue, 20), onJobs(tree.Priority(-1)), beside(40, wire.Wait, (*trial).timeStarts)),
			with: largeTenant(5 * brief),
		},
		{
			Name: "million/tree", Title: "Fair: a tree of 10 behind one of a million, against alone", Jobs: 1_000_000, Sleep: brief,
			Value: wire.Wait, Large: true, both: smallTrees, with: largeTree,
		},
		{
			Name: "million/retrying", Title: "Fair: new jobs during a retry of 100,000 trees of 10, against alone", Jobs: 1_000_000,
			Sleep: brief, Value: wire.Share, Large: true, both: newWork, with: duringRetry,
		},
		{
			Name: "million/retried", Title: "Fair: new jobs after a retry of 100,000 trees of 10, against alone", Jobs: 1_000_000,
			Sleep: brief, Value: wire.Share, Large: true, both: newWork, with: afterRetry,
		},
	}
}

// riverCases compare the CPU time of work that takes time, or has large args.
func riverCases() []Case {
	return []Case{
		{
			Name: "river/50ms", Title: "Handlers of uneven duration in 20 slots, against River", Jobs: 2_000, Sleep: 5 * brief,
			both: all(uneven, serves(tree.DefaultQueue, 20)), without: inRiver,
		},
		{Name: "river/100ms", Title: "The same in 100 slots", Jobs: 5_000, Sleep: 10 * brief, both: uneven, without: inRiver},
		{
			Name: "river/args", Title: "Inserting and draining jobs with 64 KB of args, against River", Jobs: 2_000,
			both: largeArgs, with: timedInserts, without: all(inRiver, timedInserts),
		},
	}
}

// operationCases time what an operator does, and the repetition of finished work.
func operationCases() []Case {
	return []Case{
		{Name: "edit/dead", Title: "Setting a field of dead letters, against retrying them", Jobs: 10_000, with: editDead, without: retryDead},
		{Name: "edit/live", Title: "Setting a field of live jobs, against dead letters", Jobs: 10_000, with: editLive, without: editDead},
		{
			Name: "once/skipped", Title: "Skipping 10,000 completed once-only children, against 1,000", Jobs: 10_000,
			with: skipped, without: all(fewer(10), skipped),
		},
		{
			Name: "bulk/start", Title: "Until a bulk retry's first job starts, by a reaper, against by its caller", Jobs: 8, Value: wire.Wait,
			with: bulkStarts(false), without: bulkStarts(true),
		},
	}
}
