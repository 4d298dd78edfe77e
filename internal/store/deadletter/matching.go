package deadletter

import (
	"context"
	"fmt"
	"slices"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// mayLapse reports whether a dead letter can stop matching the filter while it stays dead, by being edited, kept or
// detached. Why, when and in which queue it died never change.
func (f *DeadFilter) mayLapse() bool {
	return len(f.args()) > 0 || len(f.Tags) > 0 || f.Kept != nil || f.byTree() || f.byParent()
}

// stillAmong keeps the entries that still match the filter that found them; some may have been edited or kept during
// the lock wait. An entry that died too often is refused if its tree has no other entry left.
func stillAmong(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, e restoreEntries, roots []int64, o RestoreOptions) (restoreEntries, []Refusal, error) {
	entries, _ := e.within(roots)
	match, err := matching(ctx, db, tx, o.among, entries)
	if err != nil || len(match) == len(entries) {
		e.roots = roots
		return e, nil, err
	}
	e.roots, e.of = e.among(roots, func(id int64) bool { return match[id] })
	if o.Again {
		return e, nil, nil
	}
	refused := e.refuseOften(o.Only)
	return e, refused, nil
}

// RecheckRefusals filters the refusals of an operation on all matches of f. It drops those with RefusedOften whose entries
// have since been restored along with another dead letter of their tree. It uses dead_jobs_pkey and takes no locks.
func RecheckRefusals(ctx context.Context, db *pgdb.DB, f DeadFilter, refused []Refusal) ([]Refusal, error) {
	var often []int64
	for _, r := range refused {
		if r.Because == RefusedOften {
			often = append(often, int64(r.ID))
		}
	}
	if len(often) == 0 {
		return refused, nil
	}
	match, err := matching(ctx, db, db.Autocommit(), &f, often)
	if err != nil {
		return refused, fmt.Errorf("check refused dead letters: %w", err)
	}
	return slices.DeleteFunc(refused, func(r Refusal) bool { return r.Because == RefusedOften && !match[int64(r.ID)] }), nil
}

// matching returns which of the given dead letters match f. It uses dead_jobs_pkey and takes no locks.
func matching(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, f *DeadFilter, ids []int64) (map[int64]bool, error) {
	of := *f
	of.RootID, of.IDs = 0, make([]tree.ID, len(ids)) // look up by id, since the tree may be large
	for i, id := range ids {
		of.IDs[i] = tree.ID(id)
	}
	q := of.placed(of.deadFrom("d.id"))
	if f.IDs != nil {
		q = q.Where("d.id = ANY (?::bigint[])", pgdb.Bigints(f.IDs))
	}
	if f.RootID != 0 {
		q = q.Where("d.root_id = ANY (?::bigint[])", append(slices.Clone(f.apart), int64(f.RootID)))
	}
	text, args, err := q.ToSql()
	if err != nil {
		return nil, err
	}
	match := make(map[int64]bool, len(ids))
	err = pgdb.QueryTx(ctx, tx, db.SQL(text), args, pgdb.EachRow(func(row pgdb.RowScanner) error {
		var id int64
		err := row.Scan(&id)
		match[id] = true
		return err
	}))
	return match, err
}
