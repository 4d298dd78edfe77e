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

// interruptedSQL lists dead letters that died during a once-only effect and would be restored without being entries (@entries)
// themselves, and all that are [Undecided]. It reads nothing else unless dead_jobs_effect shows an interrupted step in one of the trees (@trees). It
// takes no locks.
var interruptedSQL = sync.OnceValue(func() statement {
	return named(`WITH RECURSIVE ` + pickedSQL + `
SELECT b.id, d.undecided FROM subtree b
CROSS JOIN LATERAL (SELECT ` + Undecided + ` AS undecided, d.effect FROM {s}.dead_jobs d WHERE d.id = b.id OFFSET 0) d
WHERE d.effect IS NOT NULL AND (d.undecided OR b.id NOT IN (SELECT unnest(@entries::bigint[])))
	AND (SELECT true FROM unnest(@trees::bigint[]) AS u(root)
		WHERE (SELECT true FROM {s}.dead_jobs d WHERE d.root_id = u.root AND d.effect IS NOT NULL LIMIT 1) LIMIT 1)`)
})

// decideRestorable determines whether and how each entry is restored. It refuses entries that would repeat a once-only
// step of a dead letter that was not requested, since an operator must review that one first, or revive a rejection.
func decideRestorable(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, e entrySet, roots []int64, o RestoreOptions) error {
	if err := rs.decide(e, roots, o); err != nil || len(rs.chosen) == 0 {
		return err
	}
	if len(e.branched(roots)) == 0 {
		return nil
	}
	interrupted, undecided, err := findInterrupted(ctx, db, tx, rs, e, roots)
	if err != nil {
		return err
	}
	undecided = rs.withoutNamed(undecided, e, roots, o)
	if len(undecided) == 0 || o.skips() { // a tree in which superseded jobs are cancelled cannot also leave some behind
		return refuseInterrupted(ctx, db, tx, rs, e, roots, o, interrupted, undecided)
	}
	e, refused, err := rs.leaveUndecided(ctx, db, tx, e, roots, undecided, o)
	if err == nil && len(rs.chosen) > 0 {
		err = refuseInterrupted(ctx, db, tx, rs, e, e.roots, o, interrupted, nil)
	}
	rs.refused = append(rs.refused, refused...)
	if err != nil {
		return err
	}
	return rs.excludeUndecided(ctx, db, tx)
}

// findInterrupted returns the dead letters of [interruptedSQL], in two lists.
func findInterrupted(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, e entrySet, roots []int64) (ids, undecided []int64, err error) {
	entries, _ := e.entriesOf(roots)
	picked, _ := rs.pickedParams()
	var id int64
	var isUndecided bool
	read := pgdb.ScanEach([]any{&id, &isUndecided}, func() {
		if isUndecided {
			undecided = append(undecided, id)
		} else {
			ids = append(ids, id)
		}
	})
	err = interruptedSQL().query(ctx, db, tx, read, picked, params{"entries": entries, "trees": e.branched(roots)})
	return ids, pgdb.SortedUnique(undecided), err
}

// refuseInterrupted refuses the entries that would bring back one of the interrupted or undecided dead letters, or a rejection.
func refuseInterrupted(
	ctx context.Context, db *pgdb.DB, tx pgdb.Tx, rs *readSet, e entrySet, roots []int64, o RestoreOptions, interrupted, undecided []int64,
) error {
	branched := e.branched(roots)
	entries, rootOf := e.entriesOf(roots)
	picked, _ := rs.pickedParams()
	if o.filter != nil && len(interrupted) > 0 {
		matched, err := matchingIDs(ctx, db, tx, o.filter, interrupted)
		if err != nil {
			return err
		}
		interrupted = slices.DeleteFunc(interrupted, func(id int64) bool { return matched[id] })
	}
	rejections, err := findRejections(ctx, db, tx, o.filter, picked, branched)
	if err != nil || len(interrupted)+len(rejections)+len(undecided) == 0 {
		return err
	}
	interrupted = pgdb.SortedUnique(slices.Concat(interrupted, rejections, undecided))
	isUndecided := pgdb.SetOf(undecided)
	rejected := pgdb.SetOf(rejections)
	chains := map[int64]deadNode{}
	if err := readChain(ctx, db, tx, append(entries, interrupted...), chains); err != nil {
		return err
	}
	first := rs.firstInUnit(interrupted, chains)
	if rs.only != nil {
		first = firstOnPath(interrupted, chains)
	}
	rs.chosen, rs.refused, rs.vanished = nil, nil, nil
	refused := map[int64]bool{}
	for i, id := range entries {
		if other := first(id, rootOf[i]); other != 0 {
			r := Refusal{ID: tree.ID(id), Because: RefusedInFlight, Ancestor: tree.ID(other)}
			switch {
			case rejected[id]:
				r.Because, r.Ancestor = RefusedRejected, 0
			case rejected[other]:
				r.Because = RefusedWithRejected
			case isUndecided[other]:
				r.Because = RefusedUndecided
			}
			refused[id], rs.refused = true, append(rs.refused, r)
		}
	}
	e.roots, e.byTree = e.filter(roots, func(id int64) bool { return !refused[id] })
	return rs.decide(e, e.roots, o)
}

// firstInUnit returns a function that finds the first of interrupted that is restored with an entry, or 0. A whole tree
// is restored as a unit, as is a detached orphan's subtree. The descendants of a reopened ancestor are restored with
// any entry that reopens it. chains holds the dead ancestors of the entries and of interrupted.
func (rs *readSet) firstInUnit(interrupted []int64, chains map[int64]deadNode) func(id, root int64) int64 {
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
	for _, id := range slices.Backward(interrupted) {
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
// interrupted below the entry, or else the nearest above it.
func firstOnPath(interrupted []int64, chains map[int64]deadNode) func(id, root int64) int64 {
	below := map[int64]int64{}
	for _, id := range interrupted {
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

// SkipsRejections reports whether a retry by f leaves the rejected signal steps among its matches dead, because f does not say
// which jobs or failures are meant. With All, ids and queues only bound the selection.
func SkipsRejections(f *DeadFilter) bool {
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
	if !SkipsRejections(f) {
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
