package store

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/tree"
)

// halfDoneSQL lists dead letters that died during a once-only step and would be restored without being entries ($9)
// themselves. It reads nothing else unless dead_jobs_effect shows an interrupted step in one of the trees ($10). It
// takes no locks.
const halfDoneSQL = `WITH RECURSIVE ` + pickedSQL + `
SELECT b.id FROM below b
WHERE NOT b.id = ANY ($9::bigint[])
	AND (SELECT d.effect FROM {s}.dead_jobs d WHERE d.id = b.id) IS NOT NULL
	AND (SELECT true FROM unnest($10::bigint[]) AS u(root)
		WHERE (SELECT true FROM {s}.dead_jobs d WHERE d.root_id = u.root AND d.effect IS NOT NULL LIMIT 1) LIMIT 1)`

// decideAll determines whether and how each entry is restored. It refuses entries that would repeat a once-only step of
// a dead letter that was not requested, since an operator must review that one first.
func (s *Store) decideAll(ctx context.Context, tx Tx, look *survey, e restoreEntries, roots []int64, o RestoreOptions) error {
	if err := look.decide(e, roots, o); err != nil || len(look.chosen) == 0 {
		return err
	}
	branched := e.branched(roots)
	if len(branched) == 0 {
		return nil
	}
	entries, _ := e.within(roots)
	picked, _ := look.pick()
	halfDone, err := s.halfDone(ctx, tx, append(picked, entries, branched))
	if err != nil || len(halfDone) == 0 {
		return err
	}
	if o.among != nil {
		meant, err := s.matching(ctx, tx, o.among, halfDone)
		if err != nil {
			return err
		}
		if halfDone = slices.DeleteFunc(halfDone, func(id int64) bool { return meant[id] }); len(halfDone) == 0 {
			return nil
		}
	}
	above := map[int64]deadRow{}
	if err := s.readChain(ctx, tx, append(entries, halfDone...), above); err != nil {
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

func (s *Store) halfDone(ctx context.Context, tx Tx, args []any) (ids []int64, err error) {
	err = tx.query(ctx, s.sql(halfDoneSQL), args, func(rows scanner) error {
		return scanAll(rows, func() error {
			var id int64
			err := rows.Scan(&id)
			ids = append(ids, id)
			return err
		})
	})
	slices.Sort(ids)
	return ids, err
}

// repeating maps each entry to the first dead letter in halfDone that would be restored with it, or to 0. A whole tree
// is restored as a unit, as is a detached orphan's subtree. The descendants of a reopened ancestor are restored with
// any entry that reopens it. With Only, an entry includes just its ancestors and descendants. above holds the ancestor
// chains of the entries and of halfDone.
func (look *survey) repeating(e restoreEntries, roots, halfDone []int64, above map[int64]deadRow) map[int64]int64 {
	up := func(id int64, visit func(id int64) (on bool)) {
		for d, dead := above[id]; dead && visit(id); d, dead = above[id] {
			id = d.parent
		}
	}
	whole := func(id, root int64) (unit, parent int64) { // parent of the topmost dead job, unless that is detached
		up(id, func(at int64) bool {
			if parent = above[at].parent; look.detached[at] {
				root, parent = at, 0
			}
			return root != at
		})
		return root, parent
	}
	with := map[int64]int64{} // maps an entry, or a unit's root, to the first of halfDone restored with it
	for _, id := range slices.Backward(halfDone) {
		if look.only == nil {
			unit, parent := whole(id, above[id].root)
			if look.reopened[parent] {
				unit = parent
			}
			with[unit] = id
			continue
		}
		up(id, func(at int64) bool { with[at] = id; return true })
	}
	refused := map[int64]int64{}
	for _, root := range roots {
		for _, id := range e.of[root] {
			if look.only == nil {
				unit, parent := whole(id, root)
				refused[id] = with[unit]
				for ; refused[id] == 0 && look.reopened[parent]; parent = look.past[parent].parent {
					refused[id] = with[parent]
				}
				continue
			}
			refused[id] = with[id]
			up(id, func(at int64) bool {
				if _, is := slices.BinarySearch(halfDone, at); is {
					refused[id] = at
				}
				return refused[id] == 0
			})
		}
	}
	return refused
}
