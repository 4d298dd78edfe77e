package cost

import (
	"slices"
	"time"

	"github.com/coppicehq/coppice/bench/wire"
	"github.com/coppicehq/coppice/tree"
)

// brief is the duration of handlers in the cases that need slots to be occupied.
const brief = 10 * time.Millisecond

// Cases lists the cases in the order of the published table.
func Cases() []Case { return slices.Concat(treeCases(), limitCases(), handlerCases()) }

func treeCases() []Case {
	return []Case{
		{Name: "fanout/dedup", Title: "Dedup keys in fan-outs of 5", Jobs: 10_000, both: fanOuts(5), with: ownKeys(tree.Dedup)},
	}
}

func limitCases() []Case {
	return []Case{
		{Name: "limit/tree", Title: "`MaxRunning(100)` on one tree", Jobs: 6_000, Sleep: brief, both: oneTree, with: treeLimit(100)},
		{Name: "limit/trees", Title: "`MaxRunning(5)` on 300 trees", Jobs: 6_000, Sleep: brief, both: trees(20), with: treeLimit(5)},
		{Name: "limit/keys", Title: "300 keys with a limit of 5, mixed", Jobs: 6_000, Sleep: brief, with: keyLimits(300, 5, 1)},
		{Name: "limit/sorted", Title: "The same, inserted key by key", Jobs: 6_000, Sleep: brief, with: keyLimits(300, 5, 20)},
	}
}

func handlerCases() []Case {
	return []Case{
		{Name: "tx/plain", Title: "`CompleteTx` in a transaction that inserts a row", Jobs: 1_500, both: writes, with: completeTx, without: plainTx},
		{Name: "tx/river", Title: "The same, against River's `JobCompleteTx`", Jobs: 1_500, both: writes, with: completeTx, without: riverCompleteTx},
		{Name: "tx/siblings", Title: "The same in 3,000 siblings, against no parent", Jobs: 3_000, both: all(writes, completeTx), with: oneTree},
		{
			Name: "program", Title: "`coppice work -- /bin/true`, against `xargs -P`", Jobs: 3_000, Needs: []string{wire.Command},
			with: coppiceWork, without: xargs,
		},
	}
}
