package deadletter

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// Batch is the entries of a [Request] that one transaction restores.
type Batch struct {
	entrySet
	options     RestoreOptions
	actor       storetype.By
	deadLetters map[int64]int // size, before Truncate
}

func (r *Request) options() RestoreOptions {
	o := r.Options
	o.bulk, o.filter, o.monitored, o.plainOnly = int64(r.Bulk), r.entryFilter(), r.Monitored, r.PlainOnly
	return o
}

// Load groups entries by tree, and refuses those that have reached the restore limit. It takes no locks.
func (r *Request) Load(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, list []Entry) (Batch, []Refusal, error) {
	o := r.options()
	e, refused, err := loadEntries(ctx, db, tx, EntryIDs(list), pgdb.Column(list, func(e Entry) entryInfo { return e.entryInfo }), o, r.Actor)
	return Batch{e, o, r.Actor, maps.Clone(e.size)}, refused, err
}

// OnlySingles reports whether each entry is a tree of one job that no rule refuses, and that takes the fast path.
func OnlySingles(list []Entry, o RestoreOptions) bool {
	return o.allowsSingles() && !slices.ContainsFunc(list, func(e Entry) bool { return !e.single || e.restores >= MaxRestores && !o.Again })
}

// Trees lists the batch's trees, in the order of their first entries.
func (b *Batch) Trees() []int64 { return b.roots }

// Truncate trims b to a prefix of list and returns the prefix's length. The prefix's trees total about restoreBatchSize
// dead letters, unless there is only one. It has at most capacity trees, or that many entries if perEntry is set.
// Entries that were already refused do not count. Partial trees count only their entries; otherwise each would fill a batch.
func (b *Batch) Truncate(list []Entry, partial []int64, capacity int, perEntry bool) int {
	for _, root := range partial {
		if entries := b.byTree[root]; entries != nil {
			b.size[root] = len(entries)
		}
	}
	if len(list) <= min(capacity, restoreBatchSize) && b.allSingle(b.roots) {
		return len(list)
	}
	taken, size := make(map[int64]bool, len(b.roots)), 0
	rootOf := make(map[int64]int64, len(list))
	for root, ids := range b.byTree {
		for _, id := range ids {
			rootOf[id] = root
		}
	}
	for i, k := range list {
		root, dead := rootOf[int64(k.ID)]
		if !dead || taken[root] && !perEntry {
			continue
		}
		if capacity == 0 || !taken[root] && !fitsInBatch(size, b.weight(root)) {
			b.Keep(list[:i])
			return i
		}
		capacity--
		if !taken[root] {
			taken[root] = true
			size += b.weight(root)
		}
	}
	return len(list)
}

// Keep trims b to some of its entries.
func (b *Batch) Keep(list []Entry) {
	included := pgdb.SetOf(EntryIDs(list))
	b.roots, b.byTree = b.filter(b.roots, func(id int64) bool { return included[tree.ID(id)] })
}

// minPartialTreeSize is the fewest dead letters of a partial tree. Smaller trees do not fill a batch.
const minPartialTreeSize = restoreBatchSize / 50

// BatchResult is the result of [Batch.Restore].
type BatchResult struct {
	*Restored
	Along         int64   // later matches of the filter that were restored too, and will not be listed
	NewTrees      []int64 // trees of detached orphans that still have dead letters
	DetachedTrees []int64 // for the next Request
	PartialTrees  []int64 // large trees in which dead letters remain beyond the batch's entries
}

// Restore restores the batch, whose list ends at last. Locks: as [Restore].
func (b *Batch) Restore(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, last DeadKey) (BatchResult, error) {
	out := BatchResult{Restored: &Restored{}}
	larger := pgdb.Without(b.roots, func(root int64) bool { return b.size[root] <= len(b.byTree[root]) })
	later, err := b.countLater(ctx, db, tx, larger, last)
	if err == nil && len(b.roots) > 0 {
		out.Restored, err = restoreTrees(ctx, db, tx, b.entrySet, b.roots, b.options, b.actor)
	}
	if err != nil {
		return out, err
	}
	for _, root := range larger {
		if _, restored := slices.BinarySearch(out.Roots, tree.ID(root)); restored && !b.options.Only {
			out.Along += later[root]
		} else if b.size[root] >= minPartialTreeSize {
			out.PartialTrees = append(out.PartialTrees, root)
		}
	}
	if b.options.Only && b.options.filter.namedByBulk == 0 { // entries that joined the batch
		requested, _ := b.entriesOf(b.roots)
		out.Along = int64(max(0, out.Entries-len(requested)))
	}
	err = out.followDetached(ctx, db, tx, b.options)
	return out, err
}

// followDetached adds the trees of detached orphans to those of the operation.
func (r *BatchResult) followDetached(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, o RestoreOptions) error {
	f := *o.filter
	f.Follow(r.Restored)
	r.NewTrees, r.DetachedTrees = r.detachedTrees, f.extraTrees
	return spareTrees(ctx, db, tx, dlqtype.BulkID(o.bulk), r.NewTrees)
}

// countLater counts the entries of each tree that follow last. They are restored with the tree and never processed separately.
// This does not apply to named entries, which are all processed, or with Only, where most are. It uses dead_jobs_tree.
func (b *Batch) countLater(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, roots []int64, last DeadKey) (map[int64]int64, error) {
	found, f := map[int64]int64{}, *b.options.filter
	if f.namedByBulk != 0 || b.options.Only || len(roots) == 0 {
		return found, nil
	}
	f.setTrees(roots...)
	q := keyRange(f.withQueueAndTimes(f.selectFrom("d.root_id", "count(*)")), &last, nil).GroupBy("d.root_id")
	return found, queryBuilt(ctx, db, tx, q, scanMap(found))
}

// LockedTrees returns a locked job for each tree that has one.
func (b *Batch) LockedTrees(ctx context.Context, db *pgdb.DB, tx pgx.Tx) (map[int64]int64, error) {
	return lockedTrees(ctx, db, tx, b.entrySet, b.roots, b.options, settle.FindLocks)
}

// FailsAgain reports whether a tree is large, and its later entries would repeat the restore that failed with cause.
func (b *Batch) FailsAgain(root int64, cause error) bool {
	return b.size[root] > restoreBatchSize && !errors.Is(cause, pgdb.ErrTreeChanged) && (!b.options.Only || errors.As(cause, new(joinedError)))
}
