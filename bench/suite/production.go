package suite

import (
	"fmt"

	"github.com/coppicehq/coppice/bench/wire"
)

// overNetwork ends the title of a case whose round trips are delayed.
const overNetwork = ", over a network"

// production lists the cases that are shaped like production's work. A drain's size follows from the peer's pace.
func production(s size) []testCase {
	jobs := s.pick(2_000, 500_000)
	var list []testCase
	// A pace of 0 leaves River out.
	compare := func(c testCase, network bool, coppice, river int) {
		c.network, c.paces = network, map[string]int{"coppice": coppice}
		if network {
			c.Title += overNetwork
		}
		if river > 0 {
			c.paces["river-matched"] = river
		}
		if c.task.FanOut {
			c.paces["coppice-whole"] = 20_000
		}
		if c.task.Children == 1 {
			c.paces["coppice-after"], c.paces["coppice-pipeline"] = coppice/2, coppice/3
		}
		list = append(list, c)
	}
	fanOut := func(children int) testCase {
		return add(fmt.Sprintf("fanout/%d", children), "fanout", fmt.Sprintf("Jobs that each add %d children when they run", children),
			wire.Rate, wire.Task{Workload: wire.Trees, Jobs: jobs, Levels: 1, Children: children, FanOut: true, Slots: 100})
	}
	compare(fanOut(3), false, 20_000, 5_000)
	compare(fanOut(10), true, 20_000, 6_000)
	compare(add("chains", "chains", "Chains of three no-op steps", wire.Rate,
		wire.Task{Workload: wire.Trees, Jobs: jobs, Levels: 2, Children: 1, Slots: 100}), true, 14_000, 0)
	compare(add("handlers/10ms", "handlers", "Handlers of 10 ms with 1.5 KB of args, in 200 slots", wire.Rate,
		wire.Task{Workload: wire.Flat, Jobs: jobs, ArgsBytes: 1_500, Sleep: 0.01, Slots: 200}), true, 9_000, 6_000)
	compare(add("handlers/100ms", "handlers", "Handlers of 100 ms, in 100 slots", wire.Rate,
		wire.Task{Workload: wire.Flat, Jobs: jobs, Sleep: 0.1, Slots: 100}), true, 1_000, 1_000)
	args := func(kilobytes int) testCase {
		return add(fmt.Sprintf("args/%dk", kilobytes), "args", fmt.Sprintf("No-op jobs with %d KB of incompressible args", kilobytes),
			wire.Rate, wire.Task{Workload: wire.Flat, Jobs: jobs, ArgsBytes: kilobytes << 10, Slots: 100})
	}
	compare(args(8), false, 5_500, 5_500)
	compare(args(64), false, 1_000, 1_400)
	compare(add("dedup", "dedup", "64 callers with a connection each insert single jobs with dedup keys", wire.Rate,
		wire.Task{Workload: wire.Inserts, Seconds: float64(s.pick(1, 3)), Producers: 64, Connections: 64, Dedup: true}), true, 1, 1)
	compare(add("groups", "groups", "No-op jobs in 8 busy groups", wire.Gap,
		wire.Task{Workload: wire.Flat, Jobs: s.pick(200, 500_000), Groups: 8}), true, 640, 0)
	return list
}

// commits are the cases that insert in the caller's transaction.
func commits(s size) []testCase {
	const toStart = "From a commit to the start in another process, "
	period := float64(s.pick(1, 5))
	producers := wire.Task{Workload: wire.Inserts, Seconds: float64(s.pick(1, 3)), Producers: 100, Connections: 100}
	separate := producers
	separate.Clients = 100
	list := []testCase{
		add("commit/idle", "commit", toStart+"20 jobs a second", wire.P50, wire.Task{Workload: wire.Commit, Seconds: 1.5 * period, Rate: 20}),
		add("commit/late", "commit", toStart+"20 jobs a second, committed up to 40 ms after the insert", wire.P50,
			wire.Task{Workload: wire.Commit, Seconds: 1.5 * period, Rate: 20, Hold: 0.02}),
		add("commit/300", "commit", toStart+"300 jobs a second", wire.P99, wire.Task{Workload: wire.Commit, Seconds: period, Rate: 300}),
		add("commit/producers", "commit", "100 callers of one client each insert one job in a transaction", wire.Rate, producers),
		add("commit/clients", "commit", "100 callers with a client each insert one job in a transaction", wire.Rate, separate),
	}
	for i := range list {
		list[i].task.InTx = true
		list[i].paces = map[string]int{"coppice": 1, "river-defaults": 1, "river-matched": 1}
	}
	return list
}

// idleWorkers are the cases with many workers and next to no jobs.
func idleWorkers(s size) []testCase {
	var list []testCase
	for _, n := range []int{1, 20, 200} {
		c := add(fmt.Sprintf("idle/%d", n), "idle", fmt.Sprintf("workers: %d", n), wire.Transactions,
			wire.Task{Workload: wire.Idle, Workers: n, Connections: 2, Seconds: float64(s.pick(1, 60))}) // every periodic task runs
		c.paces, c.Joint, c.once = map[string]int{"coppice": 1}, true, true
		if s != short { // which has only one of them
			c.Base = "idle/1"
		}
		list = append(list, c)
	}
	return list
}

// idleServices are the cases with one process that has no jobs.
func idleServices(s size) []testCase {
	var list []testCase
	for _, n := range []int{1, 20} {
		c := add(fmt.Sprintf("service/%d", n), "service", fmt.Sprintf("Queues: %d", n), wire.Statements,
			wire.Task{Workload: wire.Service, Queues: n, Seconds: float64(s.pick(2, 60))}) // every periodic task runs
		c.paces, c.once = map[string]int{"coppice": 1, "river-defaults": 1}, true
		list = append(list, c)
	}
	return list
}
