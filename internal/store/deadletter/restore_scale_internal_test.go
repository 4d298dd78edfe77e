package deadletter

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// deadChain surveys a dead chain with the ids 1 to depth, all of which are entries.
func deadChain(depth int64) (*survey, restoreEntries) {
	look := &survey{dead: map[int64]deadRow{}, inner: map[int64]bool{}}
	e := restoreEntries{roots: []int64{1}, of: map[int64][]int64{}}
	for id := int64(1); id <= depth; id++ {
		look.dead[id], look.inner[id] = deadRow{parent: id - 1, root: 1}, id < depth
		e.of[1] = append(e.of[1], id)
	}
	return look, e
}

// It is not parallel, because it reads the allocations of the whole process.
func TestTheMemoryOfARestoreIsLinearInTheDepthOfItsEntries(t *testing.T) {
	allocated := func(depth int64) uint64 {
		look, e := deadChain(depth)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		require.NoError(t, look.decide(e, e.roots, RestoreOptions{Only: true}))
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	require.Less(t, allocated(2_000), 8*allocated(500))
}
