package bulk

import (
	"context"
	"math"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// restoreEntries restores as many of the batch's first entries as fit in a transaction. It records their number, trees and
// refusals in the batch; after an error, these reflect the initial lookup. An entry restored meanwhile along with another is
// not a refusal.
func restoreEntries(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, batch *stepBatch, after *deadletter.Restored) error {
	*batch = *newStepBatch(batch.list, batch.todo)
	loaded, refused, err := b.request().Load(ctx, db, tx, batch.todo)
	if err != nil {
		return err
	}
	capacity, perEntry := b.capacity()
	batch.processed = loaded.Truncate(batch.list, b.carried.PartialTrees, capacity, perEntry)
	division, err := findDivision(ctx, db, tx, b, batch, &loaded)
	if err != nil {
		return err
	}
	if division != nil {
		batch.trees = []int64{division.Root}
		if err := beginParts(ctx, db, tx, b, division); err != nil {
			return err
		}
		batch.processed = 0
		return nil
	}
	if len(refused) > 0 { // the entries left out will be examined again
		included := pgdb.SetOf(deadletter.EntryIDs(batch.list[:batch.processed]))
		refused = slices.DeleteFunc(refused, func(r deadletter.Refusal) bool { return !included[r.ID] })
	}
	batch.trees, batch.refused, batch.loaded = loaded.Trees(), deadletter.PermanentRefusals(refused), loaded
	if slices.ContainsFunc(batch.trees, func(root int64) bool { return slices.Contains(b.carried.FailedTrees, root) }) {
		return errTreeFailed
	}
	result, err := loaded.Restore(ctx, db, tx, batch.list[batch.processed-1].DeadKey)
	if err != nil {
		return err
	}
	var singly []int64
	if b.Options.Only {
		singly = pgdb.Bigints(deadletter.EntryIDs(batch.list[:batch.processed]))
	}
	if err := followRestored(ctx, db, tx, b, result, singly); err != nil {
		return err
	}
	partial := slices.DeleteFunc(result.PartialTrees, func(root int64) bool { return slices.Contains(b.carried.PartialTrees, root) })
	b.carried.PartialTrees = lastN(append(b.carried.PartialTrees, partial...), maxPartialTrees)
	*after = *result.Restored
	batch.refused = append(batch.refused, deadletter.PermanentRefusals(result.Refused)...)
	return nil
}

// followRestored makes restored jobs part of the operation, and counts them. singly lists the entries if they were restored without the
// rest of their trees. It changes b only if it succeeds.
func followRestored(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, result deadletter.BatchResult, singly []int64) (err error) {
	newTrees := result.Trees
	if len(singly) > 0 {
		newTrees, err = countNewTrees(ctx, db, tx, b, result.Restored)
	}
	if err == nil {
		err = followDependents(ctx, db, tx, b, result.Restored, singly)
	}
	if err == nil {
		err = followFinalizers(ctx, db, tx, b, result.Restored)
	}
	if err == nil && b.State == StateCanary {
		err = extendCanary(ctx, db, tx, b, result.Restored)
	}
	if err != nil {
		return err
	}
	b.addRestored(result.Restored, newTrees)
	b.Sums.Along += result.Along
	if b.carried.Retrying != nil {
		b.carried.Retrying.Roots = append(b.carried.Retrying.Roots, result.NewTrees...)
	}
	b.carried.DetachedTrees = result.DetachedTrees
	return nil
}

// addRestored adds a step's restore to the totals.
func (b *bulkRow) addRestored(result *deadletter.Restored, newTrees int) {
	b.Entries += int64(result.Entries)
	b.Trees += int64(newTrees)
	b.Jobs += int64(result.Jobs)
	addSums(&b.Sums, result)
}

// countNewTrees counts the restored trees that are new to the operation, using audit_tree. With Only or in parts, a tree may
// take many steps.
func countNewTrees(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, result *deadletter.Restored) (n int, err error) {
	if len(result.Roots) == 0 {
		return result.Trees, nil
	}
	err = pgdb.QueryTx(ctx, tx, db.SQL(`SELECT count(*) FROM unnest($1::bigint[]) AS u(root) WHERE NOT EXISTS (
			SELECT FROM {s}.audit a WHERE a.root_id = u.root AND a.action = 'restore'
				AND a.detail ->> 'bulk' = $2::bigint::text AND a.at <> now())`),
		[]any{pgdb.Bigints(result.Roots), int64(b.ID)}, pgdb.ScanTxRow(&n))
	return n, err
}

// maxPartialTrees bounds the trees in stepState.PartialTrees.
const maxPartialTrees = 1_000

// capacity returns how many trees a step may restore, which during a canary is the number it still needs. perEntry
// means that entries count individually, because they are processed separately or may become separate trees.
func (b *bulkRow) capacity() (trees int, perEntry bool) {
	if b.State != StateCanary {
		return math.MaxInt, false
	}
	return max(1, b.Canary.Trees-b.inCurrentCanary()), b.Options.Only || b.Options.Detach
}
