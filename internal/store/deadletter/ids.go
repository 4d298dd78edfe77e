package deadletter

import (
	"cmp"
	"slices"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// treeIDs is the inverse of [pgdb.Bigints].
func treeIDs(ids []int64) []tree.ID {
	return pgdb.Column(ids, func(id int64) tree.ID { return tree.ID(id) })
}

// setOf returns the values as a set.
func setOf[T comparable](values []T) map[T]bool {
	set := make(map[T]bool, len(values))
	for _, v := range values {
		set[v] = true
	}
	return set
}

// sortedUnique sorts values in place and removes duplicates.
func sortedUnique[T cmp.Ordered](values []T) []T {
	slices.Sort(values)
	return slices.Compact(values)
}

// distinct returns the first occurrence of each id, in order.
func distinct(ids []tree.ID) []int64 {
	seen := make(map[int64]bool, len(ids))
	return slices.DeleteFunc(pgdb.Bigints(ids), func(id int64) bool {
		repeated := seen[id]
		seen[id] = true
		return repeated
	})
}

// without returns a copy of values without those for which drop is true.
func without[T any](values []T, drop func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(values), drop)
}

// lastN returns the last n values, or all if there are fewer.
func lastN[T any](values []T, n int) []T { return values[max(0, len(values)-n):] }

// nearest returns a function that climbs from a job toward its root and returns the first answer on the way. visit
// returns either the job to visit next, or 0 and the answer. Answers are remembered, so all calls together visit each
// job once, however many of them share a path.
func nearest[V any](visit func(id int64) (next int64, answer V)) func(id int64) V {
	known := map[int64]V{}
	var path []int64
	return func(id int64) V {
		path = path[:0]
		answer, found := known[id]
		for !found {
			path = append(path, id)
			if id, answer = visit(id); id == 0 {
				break
			}
			answer, found = known[id]
		}
		for _, at := range path {
			known[at] = answer
		}
		return answer
	}
}
