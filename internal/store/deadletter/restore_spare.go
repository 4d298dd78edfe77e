package deadletter

import (
	"cmp"
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// halfDoneSQL lists dead letters that died during a once-only step and would be restored without being entries ($9)
// themselves. It reads nothing else unless dead_jobs_effect shows an interrupted step in one of the trees ($10). It
// takes no locks.
const halfDoneSQL = `WITH RECURSIVE ` + pickedSQL + `
SELECT b.id FROM below b
WHERE b.id NOT IN (SELECT unnest($9::bigint[]))
	AND (SELECT d.effect FROM {s}.dead_jobs d WHERE d.id = b.id) IS NOT NULL
	AND (SELECT true FROM unnest($10::bigint[]) AS u(root)
		WHERE (SELECT true FROM {s}.dead_jobs d WHERE d.root_id = u.root AND d.effect IS NOT NULL LIMIT 1) LIMIT 1)`

// decideAll determines whether and how each entry is restored. It refuses entries that would repeat a once-only step of
// a dead letter that was not requested, since an operator must review that one first.
func decideAll(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, look *survey, e restoreEntries, roots []int64, o RestoreOptions) error {
	if err := look.decide(e, roots, o); err != nil || len(look.chosen) == 0 {
		return err
	}
	branched := e.branched(roots)
	if len(branched) == 0 {
		return nil
	}
	entries, _ := e.within(roots)
	picked, _ := look.pick()
	halfDone, err := halfDone(ctx, db, tx, append(picked, entries, branched))
	if err != nil || len(halfDone) == 0 {
		return err
	}
	if o.among != nil {
		meant, err := matching(ctx, db, tx, o.among, halfDone)
		if err != nil {
			return err
		}
		if halfDone = slices.DeleteFunc(halfDone, func(id int64) bool { return meant[id] }); len(halfDone) == 0 {
			return nil
		}
	}
	above := map[int64]deadRow{}
	if err := readChain(ctx, db, tx, append(entries, halfDone...), above); err != nil {
		return err
	}
	refused := look.repeating(e, roots, halfDone, above)
	rest := e
	rest.roots, rest.of = e.among(roots, func(id int64) bool { return refused[id] == 0 })
	look.chosen, look.refused, look.vanished = nil, nil, nil
	for _, id := range entries {
		if because := refused[id]; because != 0 {
			look.refused = append(look.refused, Refusal{ID: tree.ID(id), Because: RefusedInFlight, Ancestor: tree.ID(because)})
		}
	}
	return look.decide(rest, rest.roots, o)
}

func halfDone(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, args []any) (ids []int64, err error) {
	err = pgdb.QueryTx(ctx, tx, db.SQL(halfDoneSQL), args, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var id int64
		err := row.Scan(&id)
		ids = append(ids, id)
		return err
	}))
	slices.Sort(ids)
	return ids, err
}

// repeating maps each entry to the first dead letter in halfDone that would be restored with it, or to 0. A whole tree
// is restored as a unit, as is a detached orphan's subtree. The descendants of a reopened ancestor are restored with
// any entry that reopens it. With Only, an entry includes just its ancestors and descendants. above holds the ancestor
// chains of the entries and of halfDone.
func (look *survey) repeating(e restoreEntries, roots, halfDone []int64, above map[int64]deadRow) map[int64]int64 {
	first := look.firstInUnit(halfDone, above)
	if look.only != nil {
		first = firstOnPath(halfDone, above)
	}
	refused := map[int64]int64{}
	for _, root := range roots {
		for _, id := range e.of[root] {
			refused[id] = first(id, root)
		}
	}
	return refused
}

// firstInUnit returns a function that finds the first of halfDone that is restored with an entry and its whole tree.
func (look *survey) firstInUnit(halfDone []int64, above map[int64]deadRow) func(id, root int64) int64 {
	topOf := nearest(func(id int64) (next, top int64) {
		if _, dead := above[above[id].parent]; dead && !look.detached[id] {
			return above[id].parent, 0
		}
		return 0, id
	})
	unitOf := func(id, root int64) (unit, parent int64) { // parent of the topmost dead job, unless that is detached
		top := topOf(id)
		if look.detached[top] {
			return top, 0
		}
		return root, above[top].parent
	}
	with := map[int64]int64{} // by a unit's root
	for _, id := range slices.Backward(halfDone) {
		unit, parent := unitOf(id, above[id].root)
		if look.reopened[parent] {
			unit = parent
		}
		with[unit] = id
	}
	withReopened := nearest(func(id int64) (next, first int64) {
		switch {
		case !look.reopened[id]:
			return 0, 0
		case with[id] != 0:
			return 0, with[id]
		}
		return look.past[id].parent, 0
	})
	return func(id, root int64) int64 {
		unit, parent := unitOf(id, root)
		return cmp.Or(with[unit], withReopened(parent))
	}
}

// firstOnPath returns a function that finds the first of halfDone below an entry, or else the nearest above it.
func firstOnPath(halfDone []int64, above map[int64]deadRow) func(id, root int64) int64 {
	below := map[int64]int64{}
	for _, id := range halfDone {
		for at := id; below[at] == 0; at = above[at].parent {
			if _, dead := above[at]; !dead {
				break
			}
			below[at] = id
		}
	}
	ancestor := nearest(func(id int64) (next, first int64) {
		if below[id] == id { // a job precedes its descendants
			return 0, id
		}
		return above[id].parent, 0
	})
	return func(id, _ int64) int64 { return cmp.Or(below[id], ancestor(id)) }
}
