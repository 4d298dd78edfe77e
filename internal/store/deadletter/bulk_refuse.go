package deadletter

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// refuse counts refusals and records the first bulkListed.
func (b *bulkRow) refuse(refused []Refusal) {
	if b.RefusedBy == nil {
		b.RefusedBy = map[RefusedBecause]int64{}
	}
	for _, r := range refused {
		b.Refused++
		b.RefusedBy[r.Because]++
		if len(b.Refusals) < bulkListed {
			b.Refusals = append(b.Refusals, r)
		}
	}
}

// fail counts entries that the database rejected and records the first bulkListed.
func (b *bulkRow) fail(entries []nextEntry, why error) {
	b.Failed += int64(len(entries))
	for _, e := range entries {
		if len(b.Failures) < bulkListed {
			b.Failures = append(b.Failures, BulkFailure{ID: e.ID, Error: tree.CleanText(why.Error(), bulkErrorBytes)})
		}
	}
}

var errGivenUp = errors.New("coppice: the restore of its tree failed in an earlier step")

// bulkGivenUp bounds the failed trees that a bulk operation remembers: they are written with every step.
const bulkGivenUp = 1_000

// giveUp remembers the one tree of a failed attempt if it is large and later steps would repeat the same restore.
func (b *bulkRow) giveUp(t *stepAttempt, why error) {
	root := t.trees[0]
	if t.entries.size[root] <= restoreChunk || errors.Is(why, errGivenUp) || errors.Is(why, pgdb.ErrTreeChanged) || b.Options.Only && !errors.As(why, new(joinedError)) {
		return
	}
	b.notes.GivenUp = append(b.notes.GivenUp, root)
	b.notes.GivenUp = b.notes.GivenUp[max(0, len(b.notes.GivenUp)-bulkGivenUp):]
}

// oftenRefused is an entry refused with RefusedOften whose tree has other dead letters.
type oftenRefused struct {
	Root int64   `json:"r"`
	ID   tree.ID `json:"i"`
}

// bulkOften bounds the refusals that a bulk operation can withdraw, since every step writes the list.
const bulkOften = 1_000

// heedOften withdraws the RefusedOften refusals of entries that this step restored with their trees. It records the
// step's own such refusals if their trees have other dead letters. It uses dead_jobs_pkey and dead_jobs_tree.
func heedOften(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, list []nextEntry, trees []int64, refused []Refusal) error {
	var ids []int64
	for _, o := range b.notes.Often {
		if slices.Contains(trees, o.Root) {
			ids = append(ids, int64(o.ID))
		}
	}
	if len(ids) > 0 {
		back := make(map[tree.ID]bool, len(ids))
		for _, id := range ids {
			back[tree.ID(id)] = true
		}
		err := pgdb.QueryTx(ctx, pgdb.PgxTx(tx), db.SQL(entriesSQL), []any{ids}, scanPlaces(func(id int64, _ entryPlace) { delete(back, tree.ID(id)) }))
		if err != nil {
			return err
		}
		b.takeBack(back)
	}
	if len(refused) == 0 {
		return nil
	}
	rootOf := make(map[tree.ID]int64, len(list))
	for _, k := range list {
		rootOf[k.ID] = k.root
	}
	var often []oftenRefused
	var roots []int64
	for _, r := range refused {
		if r.Because == RefusedOften {
			often, roots = append(often, oftenRefused{rootOf[r.ID], r.ID}), append(roots, rootOf[r.ID])
		}
	}
	if len(often) == 0 {
		return nil
	}
	slices.Sort(roots)
	size, err := sizes(ctx, db, pgdb.PgxTx(tx), slices.Compact(roots), 2)
	b.notes.Often = append(b.notes.Often, slices.DeleteFunc(often, func(o oftenRefused) bool { return size[o.Root] < 2 })...)
	b.notes.Often = b.notes.Often[max(0, len(b.notes.Often)-bulkOften):]
	return err
}

// takeBack withdraws the RefusedOften refusals of the given entries.
func (b *bulkRow) takeBack(back map[tree.ID]bool) {
	b.Refused -= int64(len(back))
	if b.RefusedBy[RefusedOften] -= int64(len(back)); b.RefusedBy[RefusedOften] == 0 {
		delete(b.RefusedBy, RefusedOften)
	}
	b.Refusals = slices.DeleteFunc(b.Refusals, func(r Refusal) bool { return back[r.ID] })
	b.notes.Often = slices.DeleteFunc(b.notes.Often, func(o oftenRefused) bool { return back[o.ID] })
}

// turned keeps only the refusals of entries in list. The others will be examined again.
func turned(list []nextEntry, refused []Refusal) []Refusal {
	if len(refused) == 0 {
		return nil
	}
	had := make(map[tree.ID]bool, len(list))
	for _, k := range list {
		had[k.ID] = true
	}
	return slices.DeleteFunc(refused, func(r Refusal) bool { return !had[r.ID] })
}
