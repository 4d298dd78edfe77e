package deadletter

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// stepAttempt is one try at the entries of a step.
type stepAttempt struct {
	list    []nextEntry
	ids     []tree.ID    // entries that are neither gone nor deferred
	places  []entryPlace // parallel to ids
	took    int          // length of the processed prefix of list
	trees   []int64      // for a retry, the trees processed; for a delete, each entry's tree
	refused []Refusal
	entries restoreEntries // for a retry, the entries processed
	options RestoreOptions
}

func newAttempt(list []nextEntry) *stepAttempt {
	t := &stepAttempt{list: list, took: len(list), ids: make([]tree.ID, 0, len(list)), places: make([]entryPlace, 0, len(list))}
	for _, k := range list {
		if k.ID != 0 && !k.later {
			t.ids, t.places = append(t.ids, k.ID), append(t.places, k.entryPlace)
		}
	}
	t.trees = rootsAt(t.places)
	return t
}

// takeEntries restores or deletes entries and updates the counters, deferring entries that are locked. It returns the
// number processed and whether that covers all entries not deferred. It processes fewer if their trees are large, and
// none if the database rejects a batch of several.
func takeEntries(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, list []nextEntry, after *Restored) (taken int, all bool, err error) {
	var later []putOff
	t := newAttempt(list)
	for tries := 0; ; {
		if err = try(ctx, db, tx, b, t, after); !pgdb.IsLockTimeout(err) {
			break
		}
		found, failed := lockedOf(ctx, db, tx, b, t)
		if failed != nil {
			return 0, false, errors.Join(err, failed)
		}
		if len(found) == 0 {
			if tries++; tries < settle.MaxLockTries {
				continue
			}
			if len(t.trees) > 1 {
				break
			}
			found = []putOff{{Root: t.trees[0], After: b.cursor}} // the lock is not on a job
			if b.Kind == BulkDelete {
				found[0] = putOff{Root: t.trees[0], Entry: t.ids[0]}
			}
		}
		later = t.putOff(later, found)
		t = newAttempt(list)
	}
	switch {
	case err == nil:
		b.chunk = min(bulkChunk, 2*b.chunk)
		pgdb.StateOf[deadLetterSizes](db).bulk.Grow(t.took)
	case tx.Conn().IsClosed(): // a smaller chunk cannot be saved in the row
		pgdb.StateOf[deadLetterSizes](db).bulk.Shrink(t.took)
		return 0, false, err
	case !pgdb.IsLockTimeout(err) && !pgdb.IsItemError(err) && !errors.Is(err, errGivenUp):
		return 0, false, err
	case len(t.trees) > 1:
		b.chunk = max(1, t.took/2)
		return 0, false, nil // deferred entries will be found again
	default: // a single tree was rejected
		its := map[tree.ID]bool{}
		for i, id := range t.ids {
			its[id] = t.places[i].root == t.trees[0]
		}
		for _, r := range t.refused {
			its[r.ID] = false
		}
		b.fail(slices.DeleteFunc(slices.Clone(list[:t.took]), func(k nextEntry) bool { return !its[k.ID] }), err)
		b.giveUp(t, err)
	}
	b.refuse(t.refused)
	if err := heedOften(ctx, db, tx, b, list[:t.took], t.trees, t.refused); err != nil {
		return 0, false, err
	}
	for _, k := range list[:t.took] {
		if !k.later {
			taken++
		}
	}
	switch {
	case b.Filter != nil:
		b.Done += int64(taken)
	case b.notes.Turn == nil: // for named entries, Done is the offset of the next step
		b.Done += int64(t.took)
	}
	b.notes.Later = append(b.notes.Later, later...)
	b.idle = taken == 0 && len(later) > 0
	b.moveBehind(list[:t.took])
	return taken, t.took == len(list), nil
}

// try restores or deletes entries, in a savepoint.
func try(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, t *stepAttempt, after *Restored) (err error) {
	for try := 1; len(t.ids) > 0; try++ {
		err = pgdb.WithSavepoint(ctx, pgdb.PgxTx(tx), func(tx pgdb.Tx) error {
			if b.Kind == BulkDelete {
				return deleteEntries(ctx, db, tx, b, t.ids, after)
			}
			return restoreByIDs(ctx, db, tx, b, t, after)
		})
		if !moved(err, try) {
			return err
		}
		// A tree may have become part of another, and an entry that was restored and died again no longer qualifies.
		if t.ids, t.places, err = stillMeant(ctx, db, tx, b, t.ids); err != nil {
			return err
		}
		t.took, t.trees, t.refused = len(t.list), rootsAt(t.places), nil
	}
	return nil
}

// deleteEntries deletes the entries, except those that no longer qualify, such as jobs that were restored and died
// again.
func deleteEntries(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, ids []tree.ID, after *Restored) error {
	asked := make([]int64, len(ids))
	for i, id := range ids {
		asked[i] = int64(id)
	}
	still := DeadFilter{}
	if b.Filter != nil {
		still = *b.Filter
	}
	still.before(b.StartedAt)
	got, err := RemoveTx(ctx, db, tx, asked, &Removal{By: b.By, Action: "delete", still: &still})
	if err != nil {
		return err
	}
	b.Entries += int64(got.Entries)
	b.Jobs += int64(got.Entries)
	b.Resumed += int64(got.Resumed)
	b.refuse(PermanentRefusals(got.Refused))
	after.Woken = got.Woken
	return nil
}
