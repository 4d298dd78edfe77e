package store

import (
	"math"
	"slices"

	"github.com/coppicehq/coppice/tree"
)

// bulkMet bounds the trees that a bulk operation remembers to have met, and bulkLarge says from how many dead letters on it does: smaller ones
// do not fill a step.
const (
	bulkMet   = 1_000
	bulkLarge = restoreChunk / 50
)

// room is how many trees a step may restore: with a canary what that still lacks. each: entries count one by one, for they have turns of their own,
// or may become trees of their own.
func (b *bulkRow) room() (trees int, each bool) {
	if b.State != BulkCanary {
		return math.MaxInt, false
	}
	return max(1, b.Canary.Trees-b.Tried()), b.Options.Only || b.Options.Detach
}

// cut leaves of the entries so many, in the order of the list, as have restoreChunk dead letters in their trees, or one tree, and as there is room for:
// for trees, or for entries if each counts. It answers how far of the list that is. What is refused already takes no room.
func (e *restoreEntries) cut(list []nextEntry, room int, each bool) int {
	if len(list) <= min(room, restoreChunk) && e.allSingle(e.roots) {
		return len(list)
	}
	taken, size := make(map[int64]bool, len(e.roots)), 0
	rootOf := make(map[int64]int64, len(list))
	for root, ids := range e.of {
		for _, id := range ids {
			rootOf[id] = root
		}
	}
	for i, k := range list {
		root, dead := rootOf[int64(k.ID)]
		if !dead || taken[root] && !each {
			continue
		}
		if room == 0 || !taken[root] && !fits(size, e.weight(root)) {
			e.keep(list[:i], rootOf)
			return i
		}
		room--
		if !taken[root] {
			taken[root] = true
			size += e.weight(root)
		}
	}
	return len(list)
}

// keep leaves the entries of the list.
func (e *restoreEntries) keep(list []nextEntry, rootOf map[int64]int64) {
	e.roots, e.of = nil, map[int64][]int64{}
	for _, k := range list {
		root, dead := rootOf[int64(k.ID)]
		if !dead {
			continue
		}
		if e.of[root] == nil {
			e.roots = append(e.roots, root)
		}
		e.of[root] = append(e.of[root], int64(k.ID))
	}
}

// countMet has a tree that had a turn, and stayed dead, count by its entries: it would fill a step at each of them, though it does not come back whole.
func (b *bulkRow) countMet(e *restoreEntries) map[int64]bool {
	met := make(map[int64]bool, len(b.notes.Met))
	for _, root := range b.notes.Met {
		met[root] = true
		if entries := e.of[root]; entries != nil {
			e.size[root] = len(entries)
		}
	}
	return met
}

// meet remembers the trees that had their turn and did not come back whole.
func (b *bulkRow) meet(e *restoreEntries, met map[int64]bool, got *Restored) {
	for _, root := range e.roots {
		if met[root] || e.size[root] < bulkLarge {
			continue
		}
		_, back := slices.BinarySearch(got.Roots, tree.ID(root))
		if e.size[root] > len(e.of[root]) && (b.Options.Only || !back) {
			b.notes.Met = append(b.notes.Met, root)
		}
	}
	b.notes.Met = b.notes.Met[max(0, len(b.notes.Met)-bulkMet):]
}
