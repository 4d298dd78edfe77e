// Program river is River under measurement, at four settings and with hand-written trees.
package main

import (
	"time"

	"github.com/riverqueue/river"

	"github.com/coppicehq/coppice/bench/drive"
	"github.com/coppicehq/coppice/bench/wire"
)

// treeConnections is the best pool size for hand-written trees: more connections only contend for the parent's row.
const treeConnections = 4

func main() {
	defaults := river.Config{Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 100}}}
	documented := defaults
	documented.FetchCooldown, documented.FetchPollInterval = river.FetchCooldownMin, time.Second
	benchmark := river.Config{
		FetchCooldown: 2 * time.Millisecond, FetchPollInterval: 20 * time.Millisecond,
		Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 2_000}},
	}
	matched := documented
	matched.FetchPollInterval = benchmark.FetchPollInterval
	drive.Main(drive.Program{Module: "github.com/riverqueue/river", Variants: []drive.Variant{
		{
			Variant: wire.Variant{
				Name: "river-bench", Settings: "as in its own benchmark: MaxWorkers 2,000, FetchCooldown 2 ms, FetchPollInterval 20 ms",
				Can: map[string]int{
					wire.Flat: 17_000, wire.Steady: 1_500, wire.Latency: 1_500, wire.Restore: 3_000, wire.Outage: 3_000,
				},
			},
			Open: opener(benchmark),
		},
		{
			Variant: wire.Variant{
				Name:     "river-documented",
				Settings: "as its documentation advises for throughput: the minimum FetchCooldown of 1 ms; MaxWorkers 100",
				Minor:    true, Can: map[string]int{wire.Flat: 13_000, wire.Latency: 1_500},
			},
			Open: opener(documented),
		},
		{
			Variant: wire.Variant{
				Name: "river-matched", Minor: true,
				Settings: "as many slots as Coppice, FetchCooldown 1 ms, FetchPollInterval 20 ms; " +
					"a fan-out only inserts the children, and nothing waits for them or reads their results",
			},
			Open: opener(matched),
		},
		{
			Variant: wire.Variant{
				Name: "river-defaults", Settings: "defaults, with MaxWorkers 100 as in its README",
				Minor: true, Can: map[string]int{wire.Flat: 1_000, wire.Latency: 1_000},
			},
			Open: opener(defaults),
		},
		{
			Variant: wire.Variant{
				Name: "river-hand", Connections: treeConnections,
				Settings: "hand-written trees: children decrement their parent's counter in a table, without a transaction; " +
					"a crash in between leaves the tree stuck",
				Can: map[string]int{wire.Trees: 2_000, wire.Last: 1_000},
			},
			Open: manualTreeOpener(benchmark, false),
		},
		{
			Variant: wire.Variant{
				Name: "river-hand-tx", Connections: treeConnections,
				Settings: "hand-written trees: the same in one transaction with the child's completion",
				Can:      map[string]int{wire.Trees: 700, wire.Last: 500},
			},
			Open: manualTreeOpener(benchmark, true),
		},
	}})
}
