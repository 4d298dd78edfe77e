package dlq

import (
	"context"
	"errors"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// matchingBatch is the number of matching entries processed per batch.
const matchingBatch = 5_000

// maxRefusals limits the refusals listed by an operation on a filter. The rest are only counted.
const maxRefusals = 1_000

// eachBatch calls do with batches of the ids that matched f at the time of the call, oldest first. It excludes jobs that
// die later, even after a restore, and entries that are removed or no longer match when their batch is read. bounded is
// the filter that enforces this; do may update it to reflect its own changes.
func (l *Letters) eachBatch(ctx context.Context, f Filter, do func(bounded *Filter, ids []tree.ID) error) error {
	if f.IsZero() {
		return ErrAll
	}
	if err := deadletter.PrepareUntilNow(ctx, l.db, &f); err != nil {
		return err
	}
	for after := (*deadletter.DeadKey)(nil); ; {
		ids, next, err := deadletter.DeadIDs(ctx, l.db, f, after, matchingBatch)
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
func (l *Letters) eachBatchInTurn(ctx context.Context, f Filter, do func(bounded *Filter, ids []tree.ID) error) error {
	if f.IsZero() {
		return ErrAll
	}
	release, err := deadletter.SpareMatches(ctx, l.db, f)
	if err != nil {
		return err
	}
	defer release()
	postponed := deadletter.PostponedRuns{}
	var filter *Filter
	err = l.eachBatch(ctx, f, func(bounded *Filter, ids []tree.ID) (err error) {
		filter = bounded
		if len(ids) == matchingBatch || len(postponed) > 0 {
			ids, err = postponed.Take(ctx, l.db, ids)
		}
		if err != nil || len(ids) == 0 {
			return err
		}
		return do(bounded, ids)
	})
	if err != nil {
		return err
	}
	entries, err := postponed.Entries(ctx, l.db)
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

// RetryMatching retries the dead letters that match f when it is called, oldest first, in batches of 5,000.
// Jobs that die later are excluded, and no entry is retried twice. If progress is not nil, it is called with
// the running totals after each batch. The result's Refused field lists the first 1,000 refused entries.
//
// Each tree is restored atomically. Trees that the database rejects are skipped, and the error identifies the
// first. After any other error, the trees restored so far stay restored. It is safe to repeat the call. An
// empty filter is rejected with [ErrAll].
//
// Rejected signal steps that match stay dead ([RefusedRejected]), unless f selects by id, tree, parent, queue, kind, reason or error.
func (l *Letters) RetryMatching(ctx context.Context, by By, o Options, f Filter, progress func(Retried)) (*Retried, error) {
	total := &Retried{}
	checked := !o.Strict
	var skipped deadletter.Skipped
	err := l.eachBatchInTurn(ctx, f, func(bounded *Filter, ids []tree.ID) error {
		var err error
		if o, err = deadletter.Compare(ctx, l.db, *bounded, o, nil); err != nil { // only before the first batch
			return err
		}
		if !checked {
			checked = true
			if _, _, err := l.PlanMatching(ctx, o, *bounded); err != nil {
				return err
			}
		}
		// Entries already restored with an earlier entry's tree are no longer dead, and do not count as refused.
		batch, err := deadletter.RestoreMatching(ctx, l.db, *bounded, ids, o, by, &skipped)
		l.wake(ctx, batch.Woken)
		bounded.Follow(batch)
		batch.Refused = deadletter.PermanentRefusals(batch.Refused)
		if batch.Trees+batch.Skipped > 0 && err == nil {
			total.Refused, err = deadletter.RecheckRefusals(ctx, l.db, *bounded, total.Refused)
		}
		batch.Roots = nil // there could be millions
		total.Add(batch)
		total.Refused = deadletter.FirstRefusals(total.Refused, maxRefusals)
		if progress != nil {
			progress(*total)
		}
		return err
	})
	err = deadletter.StrictOutcome(o.Strict, total.Jobs+total.Skipped, total.Refused, err)
	return total, errors.Join(err, skipped.Err("restore dead letters"))
}

// DeleteMatching deletes the dead letters that match f when it is called, oldest first. Batching, progress and
// errors are as for [Letters.RetryMatching].
func (l *Letters) DeleteMatching(ctx context.Context, by By, f Filter, progress func(Deleted)) (*Deleted, error) {
	total := &Deleted{}
	if err := deadletter.CheckExclusions(ctx, l.db, f); err != nil {
		return total, err
	}
	var skipped deadletter.Skipped
	err := l.eachBatch(ctx, f, func(bounded *Filter, ids []tree.ID) error {
		batch, err := deadletter.DeleteStillMatching(ctx, l.db, *bounded, ids, by, &skipped)
		l.wake(ctx, batch.Woken)
		batch.Refused = deadletter.PermanentRefusals(batch.Refused)
		total.Add(batch)
		total.Refused = total.Refused[:min(len(total.Refused), maxRefusals)]
		if progress != nil {
			progress(*total)
		}
		return err
	})
	return total, errors.Join(err, skipped.Err("delete dead letters"))
}

// KeepMatching exempts the dead letters that match f from retention, or removes the exemption if keep is false.
// It works in batches like [Letters.RetryMatching] and returns the number changed. Rows locked by other
// transactions are skipped and counted in the error; see [Letters.Keep].
func (l *Letters) KeepMatching(ctx context.Context, by By, keep bool, f Filter, progress func(changed int)) (changed int, err error) {
	if !keep {
		if err := deadletter.CheckExclusions(ctx, l.db, f); err != nil {
			return 0, err
		}
	}
	var locked error
	err = l.eachBatch(ctx, f, func(_ *Filter, ids []tree.ID) error {
		n, err := deadletter.KeepDead(ctx, l.db, ids, keep, by)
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

// PlanEntries is the maximum number of refusals and roots that a [Plan] lists: 10,000.
const PlanEntries = MaxEntries

// PlanMatching reports what retrying all matches of f would do, and their number, from one snapshot. It writes nothing,
// and takes time in proportion to the number of matches. An empty filter is rejected with [ErrAll].
func (l *Letters) PlanMatching(ctx context.Context, o Options, f Filter) (plan *Plan, matched int64, err error) {
	return deadletter.PreviewMatching(ctx, l.db, f, o)
}
