package store

import (
	"maps"
	"slices"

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
			return errMoved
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
		path     []ancestor
	}
	var back []accepted
	fresh := map[int64]bool{} // trees with a restorable entry that has not died too often
	for _, root := range roots {
		for _, id := range e.of[root] {
			switch d, dead := look.dead[id]; {
			case !dead:
				look.vanished = append(look.vanished, id)
				continue
			case d.root != root: // it or an ancestor was detached meanwhile
				return errMoved
			}
			path, refusal, err := look.path(id, o)
			if err != nil {
				return err
			}
			if refusal != nil {
				look.refused = append(look.refused, *refusal)
				continue
			}
			root := root
			if last := path[len(path)-1]; last.where == isDetached {
				root = last.id
			}
			back = append(back, accepted{id, root, path})
			fresh[root] = fresh[root] || o.Again || !e.often(id)
		}
	}
	for _, a := range back {
		if !fresh[a.root] { // the entry that it would have accompanied is not restored
			look.refused = append(look.refused, e.refusedOften(a.id))
			continue
		}
		if _, done := look.first[a.root]; !done {
			look.chosen = append(look.chosen, a.root)
			look.first[a.root] = a.id
		}
		look.take(a.id, a.path)
	}
	if look.only != nil {
		look.countPaths()
	}
	return nil
}

// ancestor is one node on the path up from an entry.
type ancestor struct {
	id    int64
	where ancestorIs
}

type ancestorIs uint8

const (
	isDead ancestorIs = iota
	isReopened
	isDetached // dead; ends the path
	isLive     // ends the path
)

// path climbs from an entry to the root or a live job. It returns errMoved if an ancestor on the way is not locked.
func (look *survey) path(id int64, o RestoreOptions) ([]ancestor, *Refusal, error) {
	path := []ancestor{{id, isDead}}
	refuse := func(because RefusedBecause, ancestor int64) ([]ancestor, *Refusal, error) {
		return nil, &Refusal{ID: tree.ID(id), Because: because, Ancestor: tree.ID(ancestor)}, nil
	}
	top := 0 // length of the path up to the orphan that could be detached
	for at := id; ; {
		parent := look.dead[at].parent
		if past := look.past[at]; past != nil {
			parent = past.parent
		}
		if parent == 0 {
			return path, nil, nil
		}
		if _, dead := look.dead[parent]; dead {
			if !look.inner[parent] {
				return nil, nil, errMoved
			}
			at = parent
			path = append(path, ancestor{at, isDead})
			continue
		}
		if live := look.live[parent]; live != nil {
			if live.closing {
				return refuse(RefusedClosing, parent)
			}
			if live.busy {
				return refuse(RefusedBusy, parent)
			}
			return append(path, ancestor{parent, isLive}), nil, nil
		}
		past := look.past[parent]
		if past == nil {
			return nil, nil, errMoved // it was live or dead a moment ago
		}
		because := past.refuses(o)
		if because == "" {
			if top == 0 {
				top = len(path)
			}
			at = parent
			path = append(path, ancestor{at, isReopened})
			continue
		}
		if !o.Detach {
			return refuse(because, parent)
		}
		if top > 0 { // nothing above the first orphan is reopened then
			path = path[:top]
		}
		path[len(path)-1].where = isDetached
		return path, nil, nil
	}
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

// take records the jobs that are restored with an entry.
func (look *survey) take(id int64, path []ancestor) {
	for _, a := range path {
		switch a.where {
		case isReopened:
			look.reopened[a.id] = true
		case isDetached:
			look.detached[a.id] = true
		}
	}
	if look.only == nil {
		return
	}
	look.only.whole[id] = true
	for _, a := range path[1:] {
		look.only.back[a.id] += 0
	}
}

// countPaths counts, for every ancestor on the paths, its children on those paths. Descendants of another entry are
// excluded, since they are restored with it.
func (look *survey) countPaths() {
	below := func(id int64) bool { // whether an ancestor is in only.whole
		for d, dead := look.dead[id]; dead; d, dead = look.dead[d.parent] {
			if look.only.whole[d.parent] {
				return true
			}
		}
		return false
	}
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
