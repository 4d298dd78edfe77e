package deadletter

import (
	"context"
	"maps"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/tree"
)

// onlyPaths describes the jobs covered by a restore with Only.
type onlyPaths struct {
	whole    map[int64]bool // entries, restored with all their dead descendants
	regained map[int64]int  // number of children regained by each dead, live or reopened ancestor
}

// decideEntries makes all decisions of a restore, and records them in the read set.
func decideEntries(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, e entrySet, roots []int64, o RestoreOptions) error {
	decide := decideRestorable
	if o.skips() {
		decide = decideSkipping
	}
	if err := decide(ctx, db, tx, rs, e, roots, o); err != nil || !o.Release {
		return err
	}
	return decideRelease(ctx, db, tx, rs)
}

// decide determines whether and how each entry is restored, based on the locked rows.
func (rs *readSet) decide(e entrySet, roots []int64, o RestoreOptions) error {
	for _, id := range e.terminating {
		if _, dead := rs.dead[id]; dead || rs.ended[id] != nil { // no longer terminating: more entries may have to join
			return pgdb.ErrTreeChanged
		}
	}
	rs.firstEntry = make(map[int64]int64, len(roots))
	rs.reopened, rs.detached = map[int64]bool{}, map[int64]bool{}
	if o.Only {
		rs.only = &onlyPaths{whole: map[int64]bool{}, regained: map[int64]int{}}
	}
	if rs.intact { // everything is restored
		rs.chosen = slices.Clone(roots)
		for _, root := range roots {
			rs.firstEntry[root] = e.byTree[root][0]
		}
		return nil
	}
	type accepted struct {
		id, root int64
		top      int64 // the orphan to detach; 0: none
	}
	var candidates []accepted
	endOfPath, orphanAbove := rs.pathEnds(o), rs.chainTops()
	eligible := map[int64]bool{} // trees with a restorable entry that is within the restore limit
	for _, root := range roots {
		for _, id := range e.byTree[root] {
			switch d, dead := rs.dead[id]; {
			case !dead:
				rs.vanished = append(rs.vanished, id)
				continue
			case d.root != root: // it or an ancestor was detached meanwhile
				return pgdb.ErrTreeChanged
			}
			a := accepted{id: id, root: root}
			switch end := endOfPath(id); {
			case end.changed:
				return pgdb.ErrTreeChanged
			case end.ended && o.Detach && rs.withInputs[orphanAbove(id)]:
				rs.refused = append(rs.refused, Refusal{ID: tree.ID(id), Because: RefusedInputsGone, Ancestor: tree.ID(end.ancestor)})
				continue
			case end.ended && o.Detach: // nothing above the first orphan is reopened then
				a.top = orphanAbove(id)
				a.root = a.top
			case end.reason != "":
				rs.refused = append(rs.refused, Refusal{ID: tree.ID(id), Because: end.reason, Ancestor: tree.ID(end.ancestor)})
				continue
			}
			candidates = append(candidates, a)
			eligible[a.root] = eligible[a.root] || o.Again || !e.overLimit(id)
		}
	}
	taken := map[int64]bool{}
	for _, a := range candidates {
		if !eligible[a.root] { // the entry that it would have accompanied is not restored
			rs.refused = append(rs.refused, e.limitRefusal(a.id))
			continue
		}
		if _, done := rs.firstEntry[a.root]; !done {
			rs.chosen = append(rs.chosen, a.root)
			rs.firstEntry[a.root] = a.id
		}
		rs.include(a.id, a.top, taken)
	}
	if rs.only != nil {
		rs.countPaths()
	}
	return nil
}

// pathEnd is where the climb from an entry ends. The zero value is the root, or a live job that can regain children.
type pathEnd struct {
	reason   RefusedBecause // why ancestor cannot regain children
	ancestor int64
	ended    bool // an ended job on the way cannot be reopened
	changed  bool // an ancestor on the way is not locked
}

// parentOf returns the parent of a dead letter or ended job in the read set, or 0 for a root.
func (rs *readSet) parentOf(id int64) int64 {
	if ended := rs.ended[id]; ended != nil {
		return ended.parent
	}
	return rs.dead[id].parent
}

// pathEnds returns a function that climbs from an entry through dead ancestors and those that can be reopened.
func (rs *readSet) pathEnds(o RestoreOptions) func(int64) pathEnd {
	return nearest(func(id int64) (int64, pathEnd) {
		parent := rs.parentOf(id)
		_, dead := rs.dead[parent]
		live, ended := rs.live[parent], rs.ended[parent]
		// The root of a pipeline file only collects results, so reopening it repeats no step.
		optional := rs.dead[id].optional && parent == rs.dead[id].root
		switch {
		case parent == 0:
			return 0, pathEnd{}
		case rs.used[id] && !optional && (ended == nil || ended.refusal(o.Reopen) == ""):
			return 0, pathEnd{reason: RefusedResultUsed, ancestor: parent, ended: true}
		case dead && rs.lockedDead[parent]:
			return parent, pathEnd{}
		case dead, live == nil && ended == nil: // it died, or was live or dead a moment ago
			return 0, pathEnd{changed: true}
		case live != nil && live.terminating:
			return 0, pathEnd{reason: RefusedClosing, ancestor: parent}
		case live != nil && live.inStep:
			return 0, pathEnd{reason: RefusedBusy, ancestor: parent}
		case live != nil:
			return 0, pathEnd{}
		}
		if reason := ended.refusal(o.Reopen || optional); reason != "" {
			return 0, pathEnd{reason: reason, ancestor: parent, ended: true}
		}
		return parent, pathEnd{}
	})
}

// chainTops returns a function that finds the top of a dead letter's unbroken chain of dead ancestors.
func (rs *readSet) chainTops() func(int64) int64 {
	return nearest(func(id int64) (next, top int64) {
		parent := rs.dead[id].parent
		if _, dead := rs.dead[parent]; dead {
			return parent, 0
		}
		return 0, id
	})
}

// refusal returns the reason why an ended ancestor cannot regain children, or "" if it can.
func (p *endedJob) refusal(reopen bool) RefusedBecause {
	switch {
	case p.state == tree.Cancelled:
		return RefusedCancelled
	case p.state != tree.Completed:
		return RefusedGone
	case !reopen:
		return RefusedOrphan
	case !endstate.Decide(p.end, endstate.Reopen).Allows():
		return RefusedOperatorResult
	case p.interrupted:
		return RefusedHalfDone
	case p.inHistory < p.completed:
		return RefusedResultsGone
	}
	return ""
}

// include records the jobs that are restored with an entry, up to the orphan top if that is not 0. taken holds the jobs
// whose ancestors are already recorded.
func (rs *readSet) include(id, top int64, taken map[int64]bool) {
	if top != 0 {
		rs.detached[top] = true
	}
	if rs.only != nil {
		rs.only.whole[id] = true
	}
	for id != top && !taken[id] {
		taken[id] = true
		if id = rs.parentOf(id); id == 0 {
			return
		}
		if rs.only != nil && rs.dead[id].isRow {
			rs.only.whole[id] = true
		} else if rs.only != nil {
			rs.only.regained[id] = 0
		}
		if _, dead := rs.dead[id]; dead {
			continue
		}
		if rs.live[id] != nil {
			return
		}
		rs.reopened[id] = true
	}
}

// countPaths counts, for every ancestor on the paths, its children on those paths. Descendants of another entry are
// excluded, since they are restored with it.
func (rs *readSet) countPaths() {
	below := nearest(func(id int64) (int64, bool) { // whether an ancestor is in only.whole
		parent := rs.dead[id].parent
		if rs.only.whole[parent] {
			return 0, true
		}
		return parent, false
	})
	nodes := make([]int64, 0, len(rs.only.whole)+len(rs.only.regained))
	for id := range rs.only.whole {
		if below(id) {
			delete(rs.only.whole, id)
		} else {
			nodes = append(nodes, id)
		}
	}
	for id := range rs.only.regained {
		_, dead := rs.dead[id]
		if rs.only.whole[id] || below(id) {
			delete(rs.only.regained, id)
		} else if dead {
			nodes = append(nodes, id)
		}
	}
	for _, id := range nodes {
		parent := rs.dead[id].parent
		if _, ok := rs.only.regained[parent]; ok && !rs.detached[id] {
			rs.only.regained[parent]++
		}
	}
}

// regainingParents returns the jobs that regain dead children, by ascending id: live jobs and those that are or will be reopened.
func (rs *readSet) regainingParents() []*liveParent {
	if len(rs.live)+len(rs.reopened) == 0 {
		return nil
	}
	var out []*liveParent
	chosen := pgdb.SetOf(rs.chosen)
	parents := slices.Collect(maps.Values(rs.live))
	isHeld := rs.inheritedHolds()
	for id := range rs.reopened {
		if ended := rs.ended[id]; rs.live[id] == nil {
			parents = append(parents, &liveParent{id: id, root: ended.root, dead: ended.dead, waiting: true, held: isHeld(id)})
		}
	}
	for _, p := range parents {
		p.regained = p.dead
		if rs.only != nil {
			p.regained = rs.only.regained[p.id]
		}
		p.regained -= rs.skip.required.perParent[p.id]
		if chosen[p.root] && !p.terminating && !p.inStep && p.dead != 0 && p.regained != 0 {
			out = append(out, p)
		}
	}
	slices.SortFunc(out, func(a, b *liveParent) int { return int(a.id - b.id) })
	return out
}
