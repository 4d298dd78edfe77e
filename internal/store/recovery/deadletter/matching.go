package deadletter

import (
	"context"
	"errors"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// matchingBatch is the number of matching entries processed per batch.
const matchingBatch = 5_000

// maxRefusals limits the refusals listed by an operation on a filter. The rest are only counted.
const maxRefusals = 1_000

// eachBatch calls do with batches of the ids that matched f at the time of the call, oldest first. It excludes jobs that
// die later, even after a restore, and entries that are removed or no longer match when their batch is read. bounded is
// the filter that enforces this; do may update it to reflect its own changes.
func eachBatch(ctx context.Context, db *pgdb.DB, f DeadFilter, do func(bounded *DeadFilter, ids []tree.ID) error) error {
	if f.IsZero() {
		return ErrAll
	}
	if err := PrepareUntilNow(ctx, db, &f); err != nil {
		return err
	}
	for after := (*DeadKey)(nil); ; {
		ids, next, err := DeadIDs(ctx, db, f, after, matchingBatch)
		if err != nil {
			return err
		}
		if len(ids) > 0 {
			if err := do(&f, ids); err != nil {
				return err
			}
		}
		if next == nil {
			return nil
		}
		after = next
	}
}

// eachBatchInTurn is eachBatch for a retry. If there are several batches, scheduled runs come last, in the order of their periods.
// Retention spares the matches meanwhile.
func eachBatchInTurn(ctx context.Context, db *pgdb.DB, f DeadFilter, do func(bounded *DeadFilter, ids []tree.ID) error) error {
	if f.IsZero() {
		return ErrAll
	}
	release, err := SpareMatches(ctx, db, f)
	if err != nil {
		return err
	}
	defer release()
	postponed := PostponedRuns{}
	var filter *DeadFilter
	err = eachBatch(ctx, db, f, func(bounded *DeadFilter, ids []tree.ID) (err error) {
		filter = bounded
		if len(ids) == matchingBatch || len(postponed) > 0 {
			ids, err = postponed.Take(ctx, db, ids)
		}
		if err != nil || len(ids) == 0 {
			return err
		}
		return do(bounded, ids)
	})
	if err != nil {
		return err
	}
	entries, err := postponed.Entries(ctx, db)
	if err != nil {
		return err
	}
	for ids := range slices.Chunk(entries, matchingBatch) {
		if err := do(filter, ids); err != nil {
			return err
		}
	}
	return nil
}

// RetryMatching restores the dead letters that match f now, in batches, and wakes their workers. dlq.Letters.RetryMatching has the details.
func RetryMatching(ctx context.Context, db *pgdb.DB, f DeadFilter, o RestoreOptions, by storetype.By, progress func(Restored)) (*Restored, error) {
	total := &Restored{}
	checked := !o.Strict
	var skipped Skipped
	err := eachBatchInTurn(ctx, db, f, func(bounded *DeadFilter, ids []tree.ID) error {
		var err error
		if o, err = Compare(ctx, db, *bounded, o, nil); err != nil { // only before the first batch
			return err
		}
		if !checked {
			checked = true
			if _, _, err := PreviewMatching(ctx, db, *bounded, o); err != nil {
				return err
			}
		}
		// Entries already restored with an earlier entry's tree are no longer dead, and do not count as refused.
		batch, err := RestoreMatching(ctx, db, *bounded, ids, o, by, &skipped)
		Wake(ctx, db, batch.Woken)
		bounded.Follow(batch)
		batch.Refused = PermanentRefusals(batch.Refused)
		if batch.Trees+batch.Skipped > 0 && err == nil {
			total.Refused, err = RecheckRefusals(ctx, db, *bounded, total.Refused)
		}
		batch.Roots = nil // there could be millions
		total.Add(batch)
		total.Refused = FirstRefusals(total.Refused, maxRefusals)
		if progress != nil {
			progress(*total)
		}
		return err
	})
	err = StrictOutcome(o.Strict, total.Jobs+total.Skipped, total.Refused, err)
	return total, errors.Join(err, skipped.Err("restore dead letters"))
}

// DeleteMatching is [RetryMatching] for a delete.
func DeleteMatching(ctx context.Context, db *pgdb.DB, f DeadFilter, by storetype.By, progress func(Deleted)) (*Deleted, error) {
	total := &Deleted{}
	if err := CheckExclusions(ctx, db, f); err != nil {
		return total, err
	}
	var skipped Skipped
	err := eachBatch(ctx, db, f, func(bounded *DeadFilter, ids []tree.ID) error {
		batch, err := DeleteStillMatching(ctx, db, *bounded, ids, by, &skipped)
		Wake(ctx, db, batch.Woken)
		batch.Refused = PermanentRefusals(batch.Refused)
		total.Add(batch)
		total.Refused = total.Refused[:min(len(total.Refused), maxRefusals)]
		if progress != nil {
			progress(*total)
		}
		return err
	})
	return total, errors.Join(err, skipped.Err("delete dead letters"))
}

// KeepMatching is [KeepDead] for the dead letters that match f now, in batches. A locked row does not stop the later batches.
func KeepMatching(ctx context.Context, db *pgdb.DB, f DeadFilter, keep bool, by storetype.By, progress func(changed int)) (changed int, err error) {
	if !keep {
		if err := CheckExclusions(ctx, db, f); err != nil {
			return 0, err
		}
	}
	var locked error
	err = eachBatch(ctx, db, f, func(_ *DeadFilter, ids []tree.ID) error {
		n, err := KeepDead(ctx, db, ids, keep, by)
		if changed += n; progress != nil {
			progress(changed)
		}
		if pgdb.IsLockTimeout(err) {
			locked, err = errors.Join(locked, err), nil
		}
		return err
	})
	return changed, errors.Join(err, locked)
}

// Wake notifies workers. If the notification is lost, they find the jobs at their next poll.
func Wake(ctx context.Context, db *pgdb.DB, queues []string) {
	if len(queues) > 0 {
		_ = notify.Wake(context.WithoutCancel(ctx), db, queues)
	}
}
