package deadletter

import (
	"context"
	"math"
	"slices"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// restoreEntries restores the first entries of t, until their trees total about restoreBatchSize dead letters. It
// records their number, trees and refusals in t; after an error, these reflect the initial lookup. An entry restored
// meanwhile along with another is not a refusal.
func restoreEntries(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, batch *stepBatch, after *Restored) error {
	o := b.restoreOptions()
	batch.reset()
	batch.entries, batch.options = entrySet{}, o
	e, refused, err := loadEntries(ctx, db, tx, batch.ids, batch.infos, o, b.By)
	if err != nil {
		return err
	}
	b.resizePartialTrees(&e)
	capacity, perEntry := b.capacity()
	batch.processed = e.truncate(batch.list, capacity, perEntry)
	if len(refused) > 0 { // the entries left out will be examined again
		included := setOf(pgdb.Column(batch.list[:batch.processed], func(k bulkEntry) tree.ID { return k.ID }))
		refused = slices.DeleteFunc(refused, func(r Refusal) bool { return !included[r.ID] })
	}
	batch.trees, batch.refused, batch.entries = e.roots, PermanentRefusals(refused), e
	if slices.ContainsFunc(e.roots, func(root int64) bool { return slices.Contains(b.carried.FailedTrees, root) }) {
		return errTreeFailed
	}
	later, err := countLaterEntries(ctx, db, tx, b, &e, batch.list[batch.processed-1].DeadKey)
	if err != nil {
		return err
	}
	result := &Restored{}
	if len(e.roots) > 0 {
		if result, err = restoreTrees(ctx, db, tx, e, e.roots, o, b.By); err != nil {
			return err
		}
	}
	newTrees, err := countNewTrees(ctx, db, tx, b, result)
	if err == nil && b.State == BulkCanary {
		err = extendCanary(ctx, db, tx, b, result)
	}
	if err != nil {
		return err
	}
	b.addRestored(result, newTrees)
	for _, root := range result.Roots {
		b.Sums.Along += later[int64(root)]
	}
	if o.Only && b.Filter != nil { // entries that joined the step
		requested, _ := e.entriesOf(e.roots)
		b.Sums.Along += int64(max(0, result.Entries-len(requested)))
	}
	if b.carried.Retrying != nil {
		b.carried.Retrying.Roots = append(b.carried.Retrying.Roots, result.detachedTrees...)
	}
	if b.Filter != nil && b.Filter.byTree() {
		b.carried.DetachedTrees = append(b.carried.DetachedTrees, result.detachedTrees...)
	}
	b.rememberPartialTrees(&e, result)
	after.Woken, after.Workers, after.cancelling = result.Woken, result.Workers, result.cancelling
	batch.refused = append(batch.refused, PermanentRefusals(result.Refused)...)
	return nil
}

// restoreOptions returns the options for the restore of a step.
func (b *bulkRow) restoreOptions() RestoreOptions {
	o := b.Options
	o.bulk, o.filter, o.monitored = int64(b.ID), new(b.entryFilter()), b.Stop != nil || b.State == BulkCanary
	return o
}

// addRestored adds a step's restore to the totals.
func (b *bulkRow) addRestored(result *Restored, newTrees int) {
	b.Entries += int64(result.Entries)
	b.Trees += int64(newTrees)
	b.Jobs += int64(result.Jobs)
	b.Sums.add(result)
}

// countLaterEntries counts, for each tree in a step, the entries after the step's last one. They are restored with the
// tree and never processed separately. This does not apply to named entries, which are all processed, or with Only,
// where most are. It uses dead_jobs_tree for trees with dead letters outside the step, and takes no locks.
func countLaterEntries(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, e *entrySet, last DeadKey) (map[int64]int64, error) {
	found := map[int64]int64{}
	more := without(e.roots, func(root int64) bool { return e.size[root] <= len(e.byTree[root]) })
	if b.Filter == nil || b.Options.Only || len(more) == 0 {
		return found, nil
	}
	f := b.entryFilter()
	f.setTrees(more...)
	q := keyRange(f.withQueueAndTimes(f.selectFrom("d.root_id", "count(*)")), &last, nil).GroupBy("d.root_id")
	return found, queryBuilt(ctx, db, tx, q, scanMap(found))
}

// countNewTrees counts the restored trees that are new to the operation, using audit_tree. With Only, a tree may take
// many steps.
func countNewTrees(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, result *Restored) (n int, err error) {
	if !b.Options.Only || len(result.Roots) == 0 {
		return result.Trees, nil
	}
	err = pgdb.QueryTx(ctx, tx, db.SQL(`SELECT count(*) FROM unnest($1::bigint[]) AS u(root) WHERE NOT EXISTS (
			SELECT FROM {s}.audit a WHERE a.root_id = u.root AND a.action = 'restore'
				AND a.detail ->> 'bulk' = $2::bigint::text AND a.at <> now())`),
		[]any{pgdb.Bigints(result.Roots), int64(b.ID)}, pgdb.ScanTxRow(&n))
	return n, err
}

// maxPartialTrees bounds the trees in stepState.PartialTrees. minPartialTreeSize is their minimum number of dead
// letters; smaller trees do not fill a step.
const (
	maxPartialTrees    = 1_000
	minPartialTreeSize = restoreBatchSize / 50
)

// capacity returns how many trees a step may restore, which during a canary is the number it still needs. perEntry
// means that entries count individually, because they are processed separately or may become separate trees.
func (b *bulkRow) capacity() (trees int, perEntry bool) {
	if b.State != BulkCanary {
		return math.MaxInt, false
	}
	return max(1, b.Canary.Trees-b.Tried()), b.Options.Only || b.Options.Detach
}

// truncate trims e to a prefix of list and returns the prefix's length. The prefix's trees total about restoreBatchSize
// dead letters, unless there is only one. It has at most capacity trees, or that many entries if perEntry is set.
// Entries that were already refused do not count.
func (e *entrySet) truncate(list []bulkEntry, capacity int, perEntry bool) int {
	if len(list) <= min(capacity, restoreBatchSize) && e.allSingle(e.roots) {
		return len(list)
	}
	taken, size := make(map[int64]bool, len(e.roots)), 0
	rootOf := make(map[int64]int64, len(list))
	for root, ids := range e.byTree {
		for _, id := range ids {
			rootOf[id] = root
		}
	}
	for i, k := range list {
		root, dead := rootOf[int64(k.ID)]
		if !dead || taken[root] && !perEntry {
			continue
		}
		if capacity == 0 || !taken[root] && !fitsInBatch(size, e.weight(root)) {
			e.keep(list[:i], rootOf)
			return i
		}
		capacity--
		if !taken[root] {
			taken[root] = true
			size += e.weight(root)
		}
	}
	return len(list)
}

// keep reduces e to the entries in list.
func (e *entrySet) keep(list []bulkEntry, rootOf map[int64]int64) {
	e.roots, e.byTree = nil, map[int64][]int64{}
	for _, k := range list {
		root, dead := rootOf[int64(k.ID)]
		if !dead {
			continue
		}
		if e.byTree[root] == nil {
			e.roots = append(e.roots, root)
		}
		e.byTree[root] = append(e.byTree[root], int64(k.ID))
	}
}

// resizePartialTrees sizes each tree in stepState.PartialTrees by its entries. Otherwise each of them would fill a
// step, although the tree is not restored as a whole.
func (b *bulkRow) resizePartialTrees(e *entrySet) {
	for _, root := range b.carried.PartialTrees {
		if entries := e.byTree[root]; entries != nil {
			e.size[root] = len(entries)
		}
	}
}

// rememberPartialTrees records the large trees that were processed but not fully restored.
func (b *bulkRow) rememberPartialTrees(e *entrySet, result *Restored) {
	partial := setOf(b.carried.PartialTrees)
	for _, root := range e.roots {
		if partial[root] || e.size[root] < minPartialTreeSize {
			continue
		}
		_, restored := slices.BinarySearch(result.Roots, tree.ID(root))
		if e.size[root] > len(e.byTree[root]) && (b.Options.Only || !restored) {
			b.carried.PartialTrees = append(b.carried.PartialTrees, root)
		}
	}
	b.carried.PartialTrees = lastN(b.carried.PartialTrees, maxPartialTrees)
}
