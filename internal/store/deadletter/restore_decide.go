package deadletter

import (
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// onlyPaths describes the jobs covered by a restore with Only.
type onlyPaths struct {
	whole map[int64]bool // entries, restored with all their dead descendants
	back  map[int64]int  // number of children regained by each dead, live or reopened ancestor
}

// decide determines whether and how each entry is restored, based on the locked rows.
func (look *survey) decide(e restoreEntries, roots []int64, o RestoreOptions) error {
	for _, id := range e.closing {
		if _, dead := look.dead[id]; dead || look.past[id] != nil { // no longer closing: more entries may have to join
			return pgdb.ErrTreeChanged
		}
	}
	look.first = make(map[int64]int64, len(roots))
	look.reopened, look.detached = map[int64]bool{}, map[int64]bool{}
	if o.Only {
		look.only = &onlyPaths{whole: map[int64]bool{}, back: map[int64]int{}}
	}
	if look.intact { // everything is restored
		look.chosen = slices.Clone(roots)
		for _, root := range roots {
			look.first[root] = e.of[root][0]
		}
		return nil
	}
	type accepted struct {
		id, root int64
		top      int64 // the orphan to detach; 0: none
	}
	var back []accepted
	endOfPath, orphanAbove := look.pathEnds(o), look.orphansAbove()
	fresh := map[int64]bool{} // trees with a restorable entry that has not died too often
	for _, root := range roots {
		for _, id := range e.of[root] {
			switch d, dead := look.dead[id]; {
			case !dead:
				look.vanished = append(look.vanished, id)
				continue
			case d.root != root: // it or an ancestor was detached meanwhile
				return pgdb.ErrTreeChanged
			}
			a := accepted{id: id, root: root}
			switch end := endOfPath(id); {
			case end.moved:
				return pgdb.ErrTreeChanged
			case end.ended && o.Detach: // nothing above the first orphan is reopened then
				a.top = orphanAbove(id)
				a.root = a.top
			case end.because != "":
				look.refused = append(look.refused, Refusal{ID: tree.ID(id), Because: end.because, Ancestor: tree.ID(end.ancestor)})
				continue
			}
			back = append(back, a)
			fresh[a.root] = fresh[a.root] || o.Again || !e.often(id)
		}
	}
	taken := map[int64]bool{}
	for _, a := range back {
		if !fresh[a.root] { // the entry that it would have accompanied is not restored
			look.refused = append(look.refused, e.refusedOften(a.id))
			continue
		}
		if _, done := look.first[a.root]; !done {
			look.chosen = append(look.chosen, a.root)
			look.first[a.root] = a.id
		}
		look.take(a.id, a.top, taken)
	}
	if look.only != nil {
		look.countPaths()
	}
	return nil
}

// pathEnd is where the climb from an entry ends. The zero value is the root, or a live job that can regain children.
type pathEnd struct {
	because  RefusedBecause // why ancestor cannot regain children
	ancestor int64
	ended    bool // ancestor is neither live nor dead
	moved    bool // an ancestor on the way is not locked
}

// parentOf returns the parent of a surveyed dead letter or ended job, or 0 for a root.
func (look *survey) parentOf(id int64) int64 {
	if past := look.past[id]; past != nil {
		return past.parent
	}
	return look.dead[id].parent
}

// pathEnds returns a function that climbs from an entry through dead ancestors and those that can be reopened.
func (look *survey) pathEnds(o RestoreOptions) func(int64) pathEnd {
	return nearest(func(id int64) (int64, pathEnd) {
		parent := look.parentOf(id)
		_, dead := look.dead[parent]
		live, past := look.live[parent], look.past[parent]
		switch {
		case parent == 0:
			return 0, pathEnd{}
		case dead && look.inner[parent]:
			return parent, pathEnd{}
		case dead, live == nil && past == nil: // it died, or was live or dead a moment ago
			return 0, pathEnd{moved: true}
		case live != nil && live.closing:
			return 0, pathEnd{because: RefusedClosing, ancestor: parent}
		case live != nil && live.busy:
			return 0, pathEnd{because: RefusedBusy, ancestor: parent}
		case live != nil:
			return 0, pathEnd{}
		}
		if because := past.refuses(o); because != "" {
			return 0, pathEnd{because: because, ancestor: parent, ended: true}
		}
		return parent, pathEnd{}
	})
}

// orphansAbove returns a function that finds the top of a dead letter's unbroken chain of dead ancestors.
func (look *survey) orphansAbove() func(int64) int64 {
	return nearest(func(id int64) (next, top int64) {
		parent := look.dead[id].parent
		if _, dead := look.dead[parent]; dead {
			return parent, 0
		}
		return 0, id
	})
}

// refuses returns the reason why an ended ancestor cannot regain children, or "" if it can.
func (p *ended) refuses(o RestoreOptions) RefusedBecause {
	switch {
	case p.state == tree.Cancelled:
		return RefusedCancelled
	case p.state != tree.Completed:
		return RefusedGone
	case !o.Reopen:
		return RefusedOrphan
	case p.halfDone:
		return RefusedHalfDone
	case p.kept < p.completed:
		return RefusedResultsGone
	}
	return ""
}

// take records the jobs that are restored with an entry, up to the orphan top if that is not 0. taken holds the jobs
// whose ancestors are already recorded.
func (look *survey) take(id, top int64, taken map[int64]bool) {
	if top != 0 {
		look.detached[top] = true
	}
	if look.only != nil {
		look.only.whole[id] = true
	}
	for id != top && !taken[id] {
		taken[id] = true
		if id = look.parentOf(id); id == 0 {
			return
		}
		if look.only != nil {
			look.only.back[id] = 0
		}
		if _, dead := look.dead[id]; dead {
			continue
		}
		if look.live[id] != nil {
			return
		}
		look.reopened[id] = true
	}
}

// countPaths counts, for every ancestor on the paths, its children on those paths. Descendants of another entry are
// excluded, since they are restored with it.
func (look *survey) countPaths() {
	below := nearest(func(id int64) (int64, bool) { // whether an ancestor is in only.whole
		parent := look.dead[id].parent
		if look.only.whole[parent] {
			return 0, true
		}
		return parent, false
	})
	nodes := make([]int64, 0, len(look.only.whole)+len(look.only.back))
	for id := range look.only.whole {
		if below(id) {
			delete(look.only.whole, id)
		} else {
			nodes = append(nodes, id)
		}
	}
	for id := range look.only.back {
		_, dead := look.dead[id]
		if look.only.whole[id] || below(id) {
			delete(look.only.back, id)
		} else if dead {
			nodes = append(nodes, id)
		}
	}
	for _, id := range nodes {
		parent := look.dead[id].parent
		if _, on := look.only.back[parent]; on && !look.detached[id] {
			look.only.back[parent]++
		}
	}
}

// takers returns the jobs that regain dead children, by ascending id: live jobs and those that are or will be reopened.
func (look *survey) takers() []*liveParent {
	if len(look.live)+len(look.reopened) == 0 {
		return nil
	}
	var out []*liveParent
	chosen := make(map[int64]bool, len(look.chosen))
	for _, root := range look.chosen {
		chosen[root] = true
	}
	parents := slices.Collect(maps.Values(look.live))
	for id := range look.reopened {
		if past := look.past[id]; look.live[id] == nil {
			parents = append(parents, &liveParent{id: id, root: past.root, dead: past.dead, waits: true})
		}
	}
	for _, p := range parents {
		if p.closing || p.busy || !chosen[p.root] || p.dead == 0 {
			continue
		}
		if look.only != nil {
			n, on := look.only.back[p.id]
			if !on || n == 0 {
				continue
			}
			p.dead = n
		}
		out = append(out, p)
	}
	slices.SortFunc(out, func(a, b *liveParent) int { return int(a.id - b.id) })
	return out
}
