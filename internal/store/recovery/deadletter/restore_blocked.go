package deadletter

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// decideRestorable determines whether and how each entry is restored. Undecided dead letters stay, unless the request answers for them
// (restore_undecided.go). Entries that would revive a rejection are refused.
func decideRestorable(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, e entrySet, roots []int64, o RestoreOptions) error {
	if err := rs.decide(e, roots, o); err != nil || len(rs.chosen) == 0 {
		return err
	}
	if len(e.branched(roots)) == 0 {
		return nil
	}
	open, err := rs.findUnanswered(ctx, db, tx, e, roots, o)
	if err != nil {
		return err
	}
	if len(open) == 0 || o.skips() { // a tree in which superseded jobs are cancelled cannot also leave some behind
		return refuseBlocked(ctx, db, tx, rs, e, roots, o, pgdb.SortedKeys(open))
	}
	e, refused, err := rs.leaveUndecided(ctx, db, tx, e, roots, open, o)
	if err == nil && len(rs.chosen) > 0 {
		err = refuseBlocked(ctx, db, tx, rs, e, e.roots, o, nil)
	}
	rs.refused = append(rs.refused, refused...)
	if err != nil {
		return err
	}
	return rs.excludeUndecided(ctx, db, tx)
}

// refuseBlocked refuses the entries that would bring back a rejection, or one of the undecided dead letters.
func refuseBlocked(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, e entrySet, roots []int64, o RestoreOptions, undecided []int64) error {
	entries, rootOf := e.entriesOf(roots)
	picked, _ := rs.pickedParams()
	rejections, err := findRejections(ctx, db, tx, o.filter, picked, e.branched(roots))
	if err != nil || len(rejections)+len(undecided) == 0 {
		return err
	}
	blocking := pgdb.SortedUnique(slices.Concat(rejections, undecided))
	rejected := pgdb.SetOf(rejections)
	chains := map[int64]deadNode{}
	if err := readChain(ctx, db, tx, append(entries, blocking...), chains); err != nil {
		return err
	}
	first := rs.firstInUnit(blocking, chains)
	if rs.only != nil {
		first = firstOnPath(blocking, chains)
	}
	rs.chosen, rs.refused, rs.vanished = nil, nil, nil
	refused := map[int64]bool{}
	for i, id := range entries {
		if other := first(id, rootOf[i]); other != 0 {
			r := Refusal{ID: tree.ID(id), Because: RefusedUndecided, Ancestor: tree.ID(other)}
			switch {
			case rejected[id]:
				r.Because, r.Ancestor = RefusedRejected, 0
			case rejected[other]:
				r.Because = RefusedWithRejected
			}
			refused[id], rs.refused = true, append(rs.refused, r)
		}
	}
	e.roots, e.byTree = e.filter(roots, func(id int64) bool { return !refused[id] })
	return rs.decide(e, e.roots, o)
}

// firstInUnit returns a function that finds the first of blocking that is restored with an entry, or 0. A whole tree
// is restored as a unit, as is a detached orphan's subtree. The descendants of a reopened ancestor are restored with
// any entry that reopens it. chains holds the dead ancestors of the entries and of blocking.
func (rs *readSet) firstInUnit(blocking []int64, chains map[int64]deadNode) func(id, root int64) int64 {
	topOf := nearest(func(id int64) (next, top int64) {
		if _, dead := chains[chains[id].parent]; dead && !rs.detached[id] {
			return chains[id].parent, 0
		}
		return 0, id
	})
	unitOf := func(id, root int64) (unit, parent int64) { // parent of the topmost dead job, unless that is detached
		top := topOf(id)
		if rs.detached[top] {
			return top, 0
		}
		return root, chains[top].parent
	}
	with := map[int64]int64{} // by a unit's root
	for _, id := range slices.Backward(blocking) {
		unit, parent := unitOf(id, chains[id].root)
		if rs.reopened[parent] {
			unit = parent
		}
		with[unit] = id
	}
	withReopened := nearest(func(id int64) (next, first int64) {
		switch {
		case !rs.reopened[id]:
			return 0, 0
		case with[id] != 0:
			return 0, with[id]
		}
		return rs.ended[id].parent, 0
	})
	return func(id, root int64) int64 {
		unit, parent := unitOf(id, root)
		return cmp.Or(with[unit], withReopened(parent))
	}
}

// firstOnPath is firstInUnit for Only, which restores just an entry's ancestors and descendants. It finds the first of
// blocking below the entry, or else the nearest above it.
func firstOnPath(blocking []int64, chains map[int64]deadNode) func(id, root int64) int64 {
	below := map[int64]int64{}
	for _, id := range blocking {
		for at := id; below[at] == 0; at = chains[at].parent {
			if _, dead := chains[at]; !dead {
				break
			}
			below[at] = id
		}
	}
	ancestor := nearest(func(id int64) (next, first int64) {
		if below[id] == id { // a job precedes its descendants
			return 0, id
		}
		return chains[id].parent, 0
	})
	return func(id, _ int64) int64 { return cmp.Or(below[id], ancestor(id)) }
}

// skipsRejections reports whether a retry by f leaves the rejected signal steps among its matches dead, because f does not say
// which jobs or failures are meant. With All, ids and queues only bound the selection.
func skipsRejections(f *DeadFilter) bool {
	return f != nil && (f.All || f.IDs == nil && f.Queue == "" && len(f.Queues) == 0) && f.namedByBulk == 0 && !f.byTree() && !f.byParent() &&
		f.Kind+string(f.Reason)+f.Fingerprint == "" && len(f.Kinds)+len(f.Reasons)+len(f.Fingerprints)+len(f.Causes)+len(f.texts()) == 0 &&
		!f.whereNamesJobs()
}

// rejectionsSQL lists the rejected steps that would be restored. It reads nothing else unless dead_jobs_rejected shows one in the
// trees @trees. It takes no locks.
var rejectionsSQL = sync.OnceValue(func() statement {
	return named(`WITH RECURSIVE ` + pickedSQL + `
SELECT b.id FROM subtree b WHERE (SELECT d.reason FROM {s}.dead_jobs d WHERE d.id = b.id) = 'rejected'
	AND (SELECT true FROM unnest(@trees::bigint[]) AS u(root)
		WHERE (SELECT true FROM {s}.dead_jobs d WHERE d.root_id = u.root AND d.reason = 'rejected' LIMIT 1) LIMIT 1)`)
})

// findRejections returns the rejected steps that a retry by f must not restore.
func findRejections(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, f *DeadFilter, picked params, trees []int64) (ids []int64, err error) {
	if !skipsRejections(f) {
		return nil, nil
	}
	if err := rejectionsSQL().query(ctx, db, tx, scanIDs(&ids), picked, params{"trees": trees}); err != nil || len(ids) == 0 {
		return nil, err
	}
	anyTime := *f // also those that were rejected after the retry began
	anyTime.IDs, anyTime.FailedBefore = nil, time.Time{}
	anyTime.storedByBulk = 0
	anyTime.firstMatches = nil
	return StillMatching(ctx, db, tx, &anyTime, slices.Sorted(slices.Values(ids)))
}
