package deadletter

import (
	"math"
	"slices"

	"github.com/coppicehq/coppice/tree"
)

// bulkMet bounds the trees in bulkNotes.Met. bulkLarge is their minimum number of dead letters; smaller trees do not
// fill a step.
const (
	bulkMet   = 1_000
	bulkLarge = restoreChunk / 50
)

// room returns how many trees a step may restore, which during a canary is the number it still needs. each means that
// entries count individually, because they are processed separately or may become separate trees.
func (b *bulkRow) room() (trees int, each bool) {
	if b.State != BulkCanary {
		return math.MaxInt, false
	}
	return max(1, b.Canary.Trees-b.Tried()), b.Options.Only || b.Options.Detach
}

// cut trims e to a prefix of list and returns the prefix's length. The prefix's trees total about restoreChunk dead
// letters, unless there is only one. It has at most room trees, or room entries if each is set. Entries that were
// already refused do not count.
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

// keep reduces e to the entries in list.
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

// countMet sizes each tree in bulkNotes.Met by its entries. Otherwise each of them would fill a step, although the tree
// is not restored as a whole.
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

// meet records the large trees that were processed but not fully restored.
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
