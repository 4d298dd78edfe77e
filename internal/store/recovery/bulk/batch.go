package bulk

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// nextEntries lists the entries after the cursor: those of the deferred batch, or else those that are not deferred.
func nextEntries(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, limit int) ([]deadletter.Entry, error) {
	page := deadletter.EntryPage{After: b.cursor, Offset: b.Done, Limit: limit, ExcludedTrees: b.deferredTrees()}
	if retrying := b.carried.Retrying; retrying != nil {
		page.IDs, page.Trees = retrying.Entries, retrying.Roots
	}
	return b.request().Entries(ctx, db, pgdb.PgxTx(tx), page)
}

func (b *bulkRow) request() *deadletter.Request {
	return &deadletter.Request{
		Bulk: b.ID, Actor: b.By, StartedAt: b.StartedAt, Filter: b.Filter, DetachedTrees: b.carried.DetachedTrees,
		Options: b.Options, Monitored: b.Stop != nil || b.State == StateCanary,
	}
}

// advanceCursor advances the cursor past list. Named entries that are not dead or are in deferred trees have no
// position and are ignored.
func (b *bulkRow) advanceCursor(list []deadletter.Entry) {
	for _, entry := range slices.Backward(list) {
		if entry.ID != 0 {
			b.cursor = &entry.DeadKey
			return
		}
	}
}

// stepBatch is the entries of a step, and what the latest try at them has done.
type stepBatch struct {
	list      []deadletter.Entry
	todo      []deadletter.Entry // those that are neither gone nor deferred
	processed int                // length of the processed prefix of list
	trees     []int64            // for a retry, the trees processed; for a delete, each entry's tree
	refused   []deadletter.Refusal
	loaded    deadletter.Batch // for a retry, the entries processed
}

// newStepBatch returns a batch that covers its whole list.
func newStepBatch(list, todo []deadletter.Entry) *stepBatch {
	isLeftOut := func(e deadletter.Entry) bool { return e.ID == 0 || e.Deferred }
	if slices.ContainsFunc(todo, isLeftOut) { // most batches need no copy
		todo = pgdb.Without(todo, isLeftOut)
	}
	return &stepBatch{list: list, todo: todo, processed: len(list), trees: pgdb.Column(todo, deadletter.Entry.Root)}
}

// processEntries restores or deletes entries and updates the counters, deferring entries that are locked. It returns
// the number processed and whether that covers all entries not deferred. It processes fewer if their trees are large,
// and none if the database rejects a batch of several.
func processEntries(ctx context.Context, db *pgdb.DB, tx pgx.Tx,
	b *bulkRow, list []deadletter.Entry, after *deadletter.Restored,
) (taken int, all bool, err error) {
	deferred, err := deferFailureJobs(ctx, db, tx, b, list)
	if err == nil {
		deferred, err = deferLaterPeriods(ctx, db, tx, b, list, deferred)
	}
	if err != nil {
		return 0, false, err
	}
	batch := newStepBatch(list, list)
	for tries := 0; ; {
		if err = applyBatch(ctx, db, tx, b, batch, after); !pgdb.IsLockTimeout(err) {
			break
		}
		found, findErr := findDeferrals(ctx, db, tx, b, batch)
		if findErr != nil {
			return 0, false, errors.Join(err, findErr)
		}
		if len(found) == 0 {
			if tries++; tries < settle.MaxLockTries {
				continue
			}
			if len(batch.trees) > 1 {
				break
			}
			found = []deferral{{Root: batch.trees[0], After: b.cursor}} // the lock is not on a job
			if b.Kind == KindDelete {
				found[0] = deferral{Root: batch.trees[0], Entry: batch.todo[0].ID}
			}
		}
		deferred = batch.deferEntries(deferred, found)
		batch = newStepBatch(list, list)
	}
	switch {
	case err == nil:
		b.stepSize = min(maxStepSize, 2*b.stepSize)
		pgdb.StateOf[stepLimit](db).Grow(batch.processed)
	case tx.Conn().IsClosed(): // a smaller step size cannot be saved in the row
		pgdb.StateOf[stepLimit](db).Shrink(batch.processed)
		return 0, false, err
	case !pgdb.IsLockTimeout(err) && !pgdb.IsItemError(err) && !errors.Is(err, errTreeFailed):
		return 0, false, err
	case len(batch.trees) > 1:
		b.stepSize = max(1, batch.processed/2)
		return 0, false, nil // deferred entries will be found again
	default: // a single tree was rejected
		inTree := map[tree.ID]bool{}
		for _, e := range batch.todo {
			inTree[e.ID] = e.Root() == batch.trees[0]
		}
		for _, r := range batch.refused {
			inTree[r.ID] = false
		}
		b.fail(pgdb.Without(deadletter.EntryIDs(list[:batch.processed]), func(id tree.ID) bool { return !inTree[id] }), err)
		b.rememberFailedTree(batch, err)
	}
	b.refuse(batch.refused)
	if err := updateLimitRefusals(ctx, db, tx, b, list[:batch.processed], batch.trees, batch.refused); err != nil {
		return 0, false, err
	}
	for _, entry := range list[:batch.processed] {
		if !entry.Deferred {
			taken++
		}
	}
	switch {
	case b.Filter != nil:
		b.Done += int64(taken)
	case b.carried.Retrying == nil: // for named entries, Done is the offset of the next step
		b.Done += int64(batch.processed)
	}
	b.carried.Deferred = append(b.carried.Deferred, deferred...)
	b.idle = taken == 0 && len(deferred) > 0
	b.advanceCursor(list[:batch.processed])
	return taken, batch.processed == len(list), nil
}

// applyBatch restores or deletes entries, in a savepoint.
func applyBatch(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, batch *stepBatch, after *deadletter.Restored) (err error) {
	for try := 1; len(batch.todo) > 0; try++ {
		err = pgdb.WithSavepoint(ctx, pgdb.PgxTx(tx), func(tx pgdb.Tx) error {
			if b.Kind == KindDelete {
				return deleteEntries(ctx, db, tx, b, batch.todo, after)
			}
			return restoreEntries(ctx, db, tx, b, batch, after)
		})
		if !deadletter.ShouldRetry(err, try) {
			return err
		}
		// A tree may have become part of another, and an entry that was restored and died again no longer qualifies.
		if batch.todo, err = b.request().Reload(ctx, db, pgdb.PgxTx(tx), batch.todo); err != nil {
			return err
		}
		*batch = *newStepBatch(batch.list, batch.todo)
	}
	return nil
}

func deleteEntries(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, entries []deadletter.Entry, after *deadletter.Restored) error {
	result, err := b.request().Delete(ctx, db, tx, entries, after)
	if err != nil {
		return err
	}
	b.Entries += int64(result.Entries)
	b.Jobs += int64(result.Entries)
	b.Resumed += int64(result.Resumed)
	b.refuse(deadletter.PermanentRefusals(result.Refused))
	b.Sums.Cancelled += int64(result.Cancelled)
	return nil
}

func rootsByID(list []deadletter.Entry) map[tree.ID]int64 {
	rootOf := make(map[tree.ID]int64, len(list))
	for _, entry := range list {
		rootOf[entry.ID] = entry.Root()
	}
	return rootOf
}
