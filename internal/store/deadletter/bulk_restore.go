package deadletter

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/pgdb"
)

// restoreByIDs restores the first entries of t, until their trees total about restoreChunk dead letters. It records
// their number, trees and refusals in t; after an error, these reflect the initial lookup. An entry restored meanwhile
// along with another is not a refusal.
func restoreByIDs(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, t *stepAttempt, after *Restored) error {
	o := b.Options
	meant := b.meant()
	o.bulk, o.among, o.judged = int64(b.ID), &meant, b.Stop != nil || b.State == BulkCanary
	look := &Restored{}
	t.took, t.trees, t.refused, t.entries, t.options = len(t.list), rootsAt(t.places), nil, restoreEntries{}, o
	e, err := restorable(ctx, db, tx, t.ids, t.places, o, b.By, look)
	if err != nil {
		return err
	}
	met := b.countMet(&e)
	room, each := b.room()
	t.took = e.cut(t.list, room, each)
	t.trees, t.refused, t.entries = e.roots, turned(t.list[:t.took], PermanentRefusals(look.Refused)), e
	if slices.ContainsFunc(e.roots, func(root int64) bool { return slices.Contains(b.notes.GivenUp, root) }) {
		return errGivenUp
	}
	along, err := along(ctx, db, tx, b, &e, t.list[t.took-1].DeadKey)
	if err != nil {
		return err
	}
	got := &Restored{}
	if len(e.roots) > 0 {
		if got, err = restoreTrees(ctx, db, tx, e, e.roots, o, b.By); err != nil {
			return err
		}
	}
	fresh, err := newTrees(ctx, db, tx, b, got)
	if err == nil && b.State == BulkCanary {
		err = watchAbove(ctx, db, tx, b, got)
	}
	if err != nil {
		return err
	}
	b.Entries += int64(got.Entries)
	b.Trees += int64(fresh)
	b.Jobs += int64(got.Jobs)
	b.Sums.add(got)
	for _, root := range got.Roots {
		b.Sums.Along += along[int64(root)]
	}
	if o.Only && b.Filter != nil { // entries that joined the step
		asked, _ := e.within(e.roots)
		b.Sums.Along += int64(max(0, got.Entries-len(asked)))
	}
	if b.notes.Turn != nil {
		b.notes.Turn.Roots = append(b.notes.Turn.Roots, got.apart...)
	}
	if b.Filter != nil && b.Filter.byTree() {
		b.notes.Apart = append(b.notes.Apart, got.apart...)
	}
	b.meet(&e, met, got)
	if b.State == BulkCanary {
		for _, root := range got.Roots {
			if !slices.Contains(b.CanaryTrees, root) {
				b.CanaryTrees = append(b.CanaryTrees, root)
			}
		}
	}
	after.Woken, after.Workers = got.Woken, got.Workers
	t.refused = append(t.refused, PermanentRefusals(got.Refused)...)
	return nil
}

// along counts, for each tree in a step, the entries after the step's last one. They are restored with the tree and
// never processed separately. This does not apply to named entries, which are all processed, or with Only, where most
// are. It uses dead_jobs_tree for trees with dead letters outside the step, and takes no locks.
func along(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, e *restoreEntries, last DeadKey) (map[int64]int64, error) {
	found := map[int64]int64{}
	var more []int64
	for _, root := range e.roots {
		if e.size[root] > len(e.of[root]) {
			more = append(more, root)
		}
	}
	if b.Filter == nil || b.Options.Only || len(more) == 0 {
		return found, nil
	}
	f := b.meant()
	f.setTrees(more...)
	text, args, err := f.placed(f.deadFrom("d.root_id", "count(*)")).
		Where("(d.failed_at, d.id) > (?, ?)", last.FailedAt, int64(last.ID)).GroupBy("d.root_id").ToSql()
	if err != nil {
		return nil, err
	}
	return found, pgdb.QueryTx(ctx, tx, db.SQL(text), args, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var root, n int64
		err := row.Scan(&root, &n)
		found[root] = n
		return err
	}))
}

// newTrees counts the restored trees that are new to the operation, using audit_tree. With Only, a tree may take many
// steps.
func newTrees(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, got *Restored) (n int, err error) {
	if !b.Options.Only || len(got.Roots) == 0 {
		return got.Trees, nil
	}
	err = pgdb.QueryTx(ctx, tx, db.SQL(`SELECT count(*) FROM unnest($1::bigint[]) AS u(root) WHERE NOT EXISTS (
			SELECT FROM {s}.audit a WHERE a.root_id = u.root AND a.action = 'restore' AND a.detail ->> 'bulk' = $2::bigint::text AND a.at <> now())`),
		[]any{rootsOf(got), int64(b.ID)}, pgdb.ScanTxRow(&n))
	return n, err
}

func rootsOf(r *Restored) []int64 {
	out := make([]int64, len(r.Roots))
	for i, id := range r.Roots {
		out[i] = int64(id)
	}
	return out
}
