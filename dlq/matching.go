package dlq

import (
	"context"
	"errors"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// ErrAll is returned when an operation is given an empty filter. Set the filter's All field to act on every
// dead letter.
var ErrAll = store.ErrAll

// matchingChunk is the number of matching entries processed per batch.
const matchingChunk = 5_000

// maxRefusals limits the refusals listed by an operation on a filter. The rest are only counted.
const maxRefusals = 1_000

// each calls do with batches of the ids that matched f at the time of the call, oldest first. It excludes jobs that die
// later, even after a restore, and entries that are removed or no longer match when their turn comes. still is the
// filter that enforces this; do may update it to reflect its own changes.
func (l *Letters) each(ctx context.Context, f Filter, do func(still *Filter, ids []tree.ID) error) error {
	if f.IsZero() {
		return ErrAll
	}
	now, err := l.store.Now(ctx)
	if err != nil {
		return err
	}
	if f.FailedBefore.IsZero() || now.Before(f.FailedBefore) {
		f.FailedBefore = now
	}
	for after := (*store.DeadKey)(nil); ; {
		ids, next, err := l.store.DeadIDs(ctx, f, after, matchingChunk)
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

// RetryMatching retries the dead letters that match f when it is called, oldest first, in batches of 5,000.
// Jobs that die later are excluded, and no entry is retried twice. If seen is not nil, it is called with the
// running totals after each batch. The result's Refused field lists the first 1,000 refused entries.
//
// Each tree is restored atomically. Trees that the database rejects are skipped, and the error identifies the
// first. After any other error, the trees restored so far stay restored. It is safe to repeat the call. An
// empty filter is rejected with [ErrAll].
func (l *Letters) RetryMatching(ctx context.Context, by By, o Options, f Filter, seen func(Retried)) (*Retried, error) {
	out := &Retried{}
	var passed store.PassedBy
	err := l.each(ctx, f, func(still *Filter, ids []tree.ID) error {
		// Entries already restored with an earlier entry's tree are no longer dead, and do not count as refused.
		one, err := l.store.RestoreMatching(ctx, *still, ids, o, by, &passed)
		l.wake(ctx, one.Woken)
		still.Follow(one)
		one.Refused = store.Lasting(one.Refused)
		if one.Trees > 0 && err == nil {
			out.Refused, err = l.store.StillRefused(ctx, *still, out.Refused)
		}
		one.Roots = nil // there could be millions
		out.Add(one)
		out.Refused = out.Refused[:min(len(out.Refused), maxRefusals)]
		if seen != nil {
			seen(*out)
		}
		return err
	})
	return out, errors.Join(err, passed.Err("restore dead letters"))
}

// DeleteMatching deletes the dead letters that match f when it is called, oldest first. Batching, progress and
// errors are as for [Letters.RetryMatching].
func (l *Letters) DeleteMatching(ctx context.Context, by By, f Filter, seen func(Deleted)) (*Deleted, error) {
	out := &Deleted{}
	var passed store.PassedBy
	err := l.each(ctx, f, func(still *Filter, ids []tree.ID) error {
		one, err := l.store.DeleteStillMatching(ctx, *still, ids, by, &passed)
		l.wake(ctx, one.Woken)
		one.Refused = store.Lasting(one.Refused)
		out.Add(one)
		out.Refused = out.Refused[:min(len(out.Refused), maxRefusals)]
		if seen != nil {
			seen(*out)
		}
		return err
	})
	return out, errors.Join(err, passed.Err("delete dead letters"))
}

// KeepMatching exempts the dead letters that match f from retention, or removes the exemption if keep is false.
// It works in batches like [Letters.RetryMatching] and returns the number changed. Rows locked by other
// transactions are skipped and counted in the error; see [store.Store.KeepDead].
func (l *Letters) KeepMatching(ctx context.Context, by By, keep bool, f Filter, seen func(changed int)) (changed int, err error) {
	var locked error
	err = l.each(ctx, f, func(_ *Filter, ids []tree.ID) error {
		n, err := l.store.KeepDead(ctx, ids, keep, by)
		if changed += n; seen != nil {
			seen(changed)
		}
		if store.IsLockedOut(err) {
			locked, err = errors.Join(locked, err), nil
		}
		return err
	})
	return changed, errors.Join(err, locked)
}

// PlanEntries is the maximum number of entries that [Letters.PlanMatching] examines.
const PlanEntries = MaxEntries

// PlanMatching reports what retrying the oldest [PlanEntries] matches of f would do, and the total number of
// matches, from one snapshot. It writes nothing. An empty filter is rejected with [ErrAll].
func (l *Letters) PlanMatching(ctx context.Context, o Options, f Filter) (plan *Plan, matched int64, err error) {
	return l.store.PlanMatching(ctx, f, o)
}
