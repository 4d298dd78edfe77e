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

// matchingChunk is how many entries of a filter are taken at a time.
const matchingChunk = 5_000

// maxRefusals bounds the refusals that an act on all that matches lists; it counts the others too.
const maxRefusals = 1_000

// each hands on the ids of what matched when it was called, oldest first, a chunk at a time. What dies later is not among
// them, nor what comes back and dies again. What goes, or is edited so that it matches no more, before its turn is not either:
// still is the filter that says so, and that do may have follow what it did.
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
		// Entries whose trees came back with an earlier one are dead no more: that is no refusal here.
		one, err := l.store.RestoreMatching(ctx, *still, ids, o, by, &passed)
		l.wake(ctx, one.Woken)
		still.Follow(one)
		one.Refused = store.Lasting(one.Refused)
		if one.Trees > 0 && err == nil {
			out.Refused, err = l.store.StillRefused(ctx, *still, out.Refused)
		}
		one.Roots = nil // of millions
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
