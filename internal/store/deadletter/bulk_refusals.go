package deadletter

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// refuse counts refusals and records the first maxListed.
func (b *bulkRow) refuse(refused []Refusal) {
	if b.RefusedBy == nil {
		b.RefusedBy = map[RefusedBecause]int64{}
	}
	for _, r := range refused {
		b.Refused++
		b.RefusedBy[r.Because]++
		if len(b.Refusals) < maxListed {
			b.Refusals = append(b.Refusals, r)
		}
	}
}

// fail counts entries that the database rejected and records the first maxListed.
func (b *bulkRow) fail(entries []bulkEntry, cause error) {
	b.Failed += int64(len(entries))
	for _, e := range entries {
		if len(b.Failures) < maxListed {
			b.Failures = append(b.Failures, BulkFailure{ID: e.ID, Error: tree.CleanText(cause.Error(), maxFailureBytes)})
		}
	}
}

var errTreeFailed = errors.New("coppice: the restore of its tree failed in an earlier step")

// maxFailedTrees bounds the failed trees that a bulk operation remembers: they are written with every step.
const maxFailedTrees = 1_000

// rememberFailedTree remembers the one tree of a failed batch if it is large and later steps would repeat the same restore.
func (b *bulkRow) rememberFailedTree(batch *stepBatch, cause error) {
	root := batch.trees[0]
	repeats := !b.Options.Only || errors.As(cause, new(joinedError))
	if batch.entries.size[root] <= restoreBatchSize || !repeats || errors.Is(cause, errTreeFailed) || errors.Is(cause, pgdb.ErrTreeChanged) {
		return
	}
	b.carried.FailedTrees = lastN(append(b.carried.FailedTrees, root), maxFailedTrees)
}

// limitRefusal is an entry refused with RefusedOften whose tree has other dead letters.
type limitRefusal struct {
	Root int64   `json:"r"`
	ID   tree.ID `json:"i"`
}

// maxLimitRefusals bounds the refusals that a bulk operation can withdraw, since every step writes the list.
const maxLimitRefusals = 1_000

// updateLimitRefusals withdraws the RefusedOften refusals of entries that this step restored with their trees. It records the
// step's own such refusals if their trees have other dead letters. It uses dead_jobs_pkey and dead_jobs_tree.
func updateLimitRefusals(ctx context.Context, db *pgdb.DB, tx pgx.Tx,
	b *bulkRow, list []bulkEntry, trees []int64, refused []Refusal,
) error {
	var ids []int64
	for _, o := range b.carried.LimitRefusals {
		if slices.Contains(trees, o.Root) {
			ids = append(ids, int64(o.ID))
		}
	}
	if len(ids) > 0 {
		restored := setOf(treeIDs(ids))
		stillDead := scanEntries(func(id int64, _ entryInfo) { delete(restored, tree.ID(id)) })
		if err := pgdb.QueryTx(ctx, pgdb.PgxTx(tx), db.SQL(entriesSQL), []any{ids}, stillDead); err != nil {
			return err
		}
		b.withdrawRefusals(restored)
	}
	if len(refused) == 0 {
		return nil
	}
	rootOf := make(map[tree.ID]int64, len(list))
	for _, entry := range list {
		rootOf[entry.ID] = entry.root
	}
	var overLimit []limitRefusal
	var roots []int64
	for _, r := range refused {
		if r.Because == RefusedOften {
			overLimit, roots = append(overLimit, limitRefusal{rootOf[r.ID], r.ID}), append(roots, rootOf[r.ID])
		}
	}
	size, err := treeSizes(ctx, db, pgdb.PgxTx(tx), sortedUnique(roots), 2)
	overLimit = slices.DeleteFunc(overLimit, func(o limitRefusal) bool { return size[o.Root] < 2 })
	b.carried.LimitRefusals = lastN(append(b.carried.LimitRefusals, overLimit...), maxLimitRefusals)
	return err
}

// withdrawRefusals withdraws the RefusedOften refusals of the given entries.
func (b *bulkRow) withdrawRefusals(ids map[tree.ID]bool) {
	b.Refused -= int64(len(ids))
	if b.RefusedBy[RefusedOften] -= int64(len(ids)); b.RefusedBy[RefusedOften] == 0 {
		delete(b.RefusedBy, RefusedOften)
	}
	b.Refusals = slices.DeleteFunc(b.Refusals, func(r Refusal) bool { return ids[r.ID] })
	b.carried.LimitRefusals = slices.DeleteFunc(b.carried.LimitRefusals, func(o limitRefusal) bool { return ids[o.ID] })
}
