package dlq

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/twin"
)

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
	var report func(deadletter.Restored)
	if progress != nil {
		report = func(r deadletter.Restored) { progress(*newRetried(&r)) }
	}
	out, err := deadletter.RetryMatching(ctx, l.db, f.internal(), o.internal(), by, report)
	return newRetried(out), err
}

// DeleteMatching deletes the dead letters that match f when it is called, oldest first. Batching, progress and
// errors are as for [Letters.RetryMatching].
func (l *Letters) DeleteMatching(ctx context.Context, by By, f Filter, progress func(Deleted)) (*Deleted, error) {
	return twin.Result[*Deleted](deadletter.DeleteMatching(ctx, l.db, f.internal(), by, reporting[deadletter.Deleted](progress)))
}

// KeepMatching exempts the dead letters that match f from retention, or removes the exemption if keep is false.
// It works in batches like [Letters.RetryMatching] and returns the number changed. Rows locked by other
// transactions are skipped and counted in the error; see [Letters.Keep].
func (l *Letters) KeepMatching(ctx context.Context, by By, keep bool, f Filter, progress func(changed int)) (changed int, err error) {
	return deadletter.KeepMatching(ctx, l.db, f.internal(), keep, by, progress)
}

// PlanMatching reports what retrying all matches of f would do, and their number, from one snapshot. It writes nothing,
// and takes time in proportion to the number of matches. An empty filter is rejected with [ErrAll].
func (l *Letters) PlanMatching(ctx context.Context, o Options, f Filter) (plan *Plan, matched int64, err error) {
	planned, matched, err := deadletter.PreviewMatching(ctx, l.db, f.internal(), o.internal())
	return newPlan(planned), matched, err
}
