package deadletter

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// bulkEntry is an entry that is next to be processed. A zero id means that a named entry is no longer a dead letter.
type bulkEntry struct {
	DeadKey
	entryInfo
	deferred bool // another transaction has locked it or its tree
}

// namedNextSQL returns a row for each of the next $3 named entries after the first $2. The id is NULL unless the entry
// is a dead letter that died before the start, was not already restored by this operation, and is outside the trees $4.
// It uses bulks_pkey and dead_jobs_pkey.
const namedNextSQL = `SELECT d.id, d.failed_at, ` + entryColumns + ` FROM {s}.bulks b
	CROSS JOIN LATERAL unnest(b.ids[$2::integer + 1:$2::integer + $3::integer]) WITH ORDINALITY AS u(id, n)
	LEFT JOIN LATERAL (SELECT *, ctid FROM {s}.dead_jobs d
		WHERE d.id = u.id AND d.failed_at < b.started_at AND d.bulk_id IS DISTINCT FROM b.id
			AND d.root_id <> ALL ($4::bigint[]) OFFSET 0) d ON true
	WHERE b.id = $1::bigint ORDER BY u.n`

// nextEntries lists the matching entries after the cursor, oldest first, that died before the start and were not
// already restored by this operation. Named entries that are no longer dead are returned with a zero id, so that the
// operation advances past them. It uses the same index as [DeadLetters] and takes no locks.
func nextEntries(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, limit int) (list []bulkEntry, err error) {
	list = make([]bulkEntry, 0, limit)
	f := b.entryFilter()
	f.excludedTrees = b.deferredTrees()
	if retrying := b.carried.Retrying; retrying != nil && retrying.Entries != nil {
		f.setTrees()
		f.IDs, f.excludedTrees = retrying.Entries, nil
	} else if retrying != nil {
		f.setTrees(retrying.Roots...)
	} else if b.Filter == nil {
		var id, root, seq *int64
		var at *time.Time
		var restores *int
		var single *bool
		var tid jobsql.Location
		read := scanEach([]any{&id, &at, &root, &seq, &restores, &single, &tid}, func() {
			entry := bulkEntry{}
			if id != nil {
				entry = bulkEntry{DeadKey: DeadKey{FailedAt: *at, ID: tree.ID(*id)}, entryInfo: entryInfo{*root, *seq, *restores, *single, tid}}
			}
			list = append(list, entry)
		})
		err = pgdb.QueryTx(ctx, pgdb.PgxTx(tx), db.SQL(namedNextSQL), []any{int64(b.ID), b.Done, int32(limit), f.excludedTrees}, read)
		return list, err
	}
	var entry bulkEntry
	q := f.selectPage(DeadPage{After: b.cursor, OldestFirst: true}, limit, "d.id, d.failed_at, "+entryColumns)
	targets := append([]any{(*int64)(&entry.ID), &entry.FailedAt}, entry.targets()...)
	err = queryBuilt(ctx, db, pgdb.PgxTx(tx), q, scanEach(targets, func() { list = append(list, entry) }))
	return list, err
}

// entryFilter returns the filter for the operation's entries: those that matched at the start, minus those it has restored.
func (b *bulkRow) entryFilter() DeadFilter {
	f := DeadFilter{namedByBulk: b.ID}
	if b.Filter != nil {
		f = *b.Filter
	}
	f.limitToBefore(b.StartedAt)
	f.notRestoredBy = b.ID
	f.extraTrees = b.carried.DetachedTrees
	return f
}

// reloadEntriesSQL reads by dead_jobs_pkey, without locks.
const reloadEntriesSQL = `SELECT d.id, ` + entryColumns + ` FROM unnest($1::bigint[]) WITH ORDINALITY AS u(id, n)
	CROSS JOIN LATERAL (SELECT *, ctid FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d
	WHERE d.failed_at < $2::timestamptz AND d.bulk_id IS DISTINCT FROM $3::bigint ORDER BY u.n`

// reloadEntries reduces a batch to the entries that died before the start and have not been restored since.
func reloadEntries(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, batch *stepBatch) error {
	args := []any{pgdb.Bigints(batch.ids), b.StartedAt, int64(b.ID)}
	batch.ids, batch.infos = nil, nil
	err := pgdb.QueryTx(ctx, pgdb.PgxTx(tx), db.SQL(reloadEntriesSQL), args, scanEntries(func(id int64, at entryInfo) {
		batch.ids, batch.infos = append(batch.ids, tree.ID(id)), append(batch.infos, at)
	}))
	batch.reset()
	return err
}

// advanceCursor advances the cursor past list. Named entries that are not dead or are in deferred trees have no
// position and are ignored.
func (b *bulkRow) advanceCursor(list []bulkEntry) {
	for _, entry := range slices.Backward(list) {
		if entry.ID != 0 {
			b.cursor = &entry.DeadKey
			return
		}
	}
}

// stepBatch is the entries of a step, and what the latest try at them has done.
type stepBatch struct {
	list      []bulkEntry
	ids       []tree.ID   // entries that are neither gone nor deferred
	infos     []entryInfo // parallel to ids
	processed int         // length of the processed prefix of list
	trees     []int64     // for a retry, the trees processed; for a delete, each entry's tree
	refused   []Refusal
	entries   entrySet // for a retry, the entries processed
	options   RestoreOptions
}

func newStepBatch(list []bulkEntry) *stepBatch {
	batch := &stepBatch{list: list, ids: make([]tree.ID, 0, len(list)), infos: make([]entryInfo, 0, len(list))}
	for _, entry := range list {
		if entry.ID != 0 && !entry.deferred {
			batch.ids, batch.infos = append(batch.ids, entry.ID), append(batch.infos, entry.entryInfo)
		}
	}
	batch.reset()
	return batch
}

// reset makes the batch cover its whole list, with no refusals.
func (batch *stepBatch) reset() {
	batch.processed, batch.refused = len(batch.list), nil
	batch.trees = pgdb.Column(batch.infos, func(at entryInfo) int64 { return at.root })
}

// processEntries restores or deletes entries and updates the counters, deferring entries that are locked. It returns
// the number processed and whether that covers all entries not deferred. It processes fewer if their trees are large,
// and none if the database rejects a batch of several.
func processEntries(ctx context.Context, db *pgdb.DB, tx pgx.Tx,
	b *bulkRow, list []bulkEntry, after *Restored,
) (taken int, all bool, err error) {
	var deferred []deferral
	batch := newStepBatch(list)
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
			if b.Kind == BulkDelete {
				found[0] = deferral{Root: batch.trees[0], Entry: batch.ids[0]}
			}
		}
		deferred = batch.deferEntries(deferred, found)
		batch = newStepBatch(list)
	}
	switch {
	case err == nil:
		b.stepSize = min(maxStepSize, 2*b.stepSize)
		pgdb.StateOf[batchSizes](db).bulk.Grow(batch.processed)
	case tx.Conn().IsClosed(): // a smaller step size cannot be saved in the row
		pgdb.StateOf[batchSizes](db).bulk.Shrink(batch.processed)
		return 0, false, err
	case !pgdb.IsLockTimeout(err) && !pgdb.IsItemError(err) && !errors.Is(err, errTreeFailed):
		return 0, false, err
	case len(batch.trees) > 1:
		b.stepSize = max(1, batch.processed/2)
		return 0, false, nil // deferred entries will be found again
	default: // a single tree was rejected
		inTree := map[tree.ID]bool{}
		for i, id := range batch.ids {
			inTree[id] = batch.infos[i].root == batch.trees[0]
		}
		for _, r := range batch.refused {
			inTree[r.ID] = false
		}
		b.fail(without(list[:batch.processed], func(entry bulkEntry) bool { return !inTree[entry.ID] }), err)
		b.rememberFailedTree(batch, err)
	}
	b.refuse(batch.refused)
	if err := updateLimitRefusals(ctx, db, tx, b, list[:batch.processed], batch.trees, batch.refused); err != nil {
		return 0, false, err
	}
	for _, entry := range list[:batch.processed] {
		if !entry.deferred {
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
func applyBatch(ctx context.Context, db *pgdb.DB, tx pgx.Tx, b *bulkRow, batch *stepBatch, after *Restored) (err error) {
	for try := 1; len(batch.ids) > 0; try++ {
		err = pgdb.WithSavepoint(ctx, pgdb.PgxTx(tx), func(tx pgdb.Tx) error {
			if b.Kind == BulkDelete {
				return deleteEntries(ctx, db, tx, b, batch.ids, after)
			}
			return restoreEntries(ctx, db, tx, b, batch, after)
		})
		if !shouldRetry(err, try) {
			return err
		}
		// A tree may have become part of another, and an entry that was restored and died again no longer qualifies.
		if err := reloadEntries(ctx, db, tx, b, batch); err != nil {
			return err
		}
	}
	return nil
}

// deleteEntries deletes the entries, except those that no longer qualify, such as jobs that were restored and died
// again.
func deleteEntries(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, b *bulkRow, ids []tree.ID, after *Restored) error {
	filter := DeadFilter{}
	if b.Filter != nil {
		filter = *b.Filter
	}
	filter.limitToBefore(b.StartedAt)
	result, err := RemoveTx(ctx, db, tx, pgdb.Bigints(ids), &Removal{By: b.By, Action: "delete", filter: &filter})
	if err != nil {
		return err
	}
	b.Entries += int64(result.Entries)
	b.Jobs += int64(result.Entries)
	b.Resumed += int64(result.Resumed)
	b.refuse(PermanentRefusals(result.Refused))
	b.Sums.Cancelled += int64(result.Cancelled)
	after.Woken, after.cancelling = result.Woken, result.cancelling
	return nil
}
