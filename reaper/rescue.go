package reaper

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coppicehq/coppice/store"
)

// rescueLimit is the maximum number of jobs that one transaction rescues from one dead worker.
const rescueLimit = 1_000

// closeLimit limits the overdue jobs that a pass examines, and the closing trees per page. closePages limits the pages
// per pass.
const (
	closeLimit = 500
	closePages = 10
)

func (r *Reaper) rescue(ctx context.Context, _ *DrainOptions) (did, error) {
	got, err := r.takeBack(ctx)
	if got.Retried+got.DeadLettered+got.Workers > 0 {
		r.config.Logger.Warn("coppice: rescued the jobs of dead workers", "workers", got.Workers, "retried", got.Retried, "dead", got.DeadLettered)
	}
	if n := len(got.Suspects); n > 0 {
		r.config.Logger.Warn("coppice: several workers have died on the same jobs; these jobs may be crashing them", "jobs", n, "among_them", got.Suspects[:min(n, 10)])
	}
	done, failed := r.closeTrees(ctx)
	passed, unpassed := r.store.PassOnUnservedCapacity(ctx)
	woken := slices.Concat(done.Woken, got.Woken, passed)
	if ended := append(done.Ended, got.Ended...); len(ended) > 0 {
		err = errors.Join(err, r.store.NotifyEnded(ctx, ended))
	}
	if len(woken) > 0 {
		woken = slices.Compact(slices.Sorted(slices.Values(woken)))
		err = errors.Join(err, r.store.Notify(ctx, woken))
	}
	rows := got.Retried + got.DeadLettered + got.Stopped + done.Cancelled + done.DeadLettered
	return did{int64(rows), woken}, errors.Join(err, failed, unpassed)
}

// waited records how long the first statement of a rescue pass took, since that is the one that blocks during a silent
// network outage.
func (r *Reaper) waited(d time.Duration) {
	r.rescuing.Lock()
	defer r.rescuing.Unlock()
	r.outage.Waited(d)
}

// noteOutage makes the next pass extend leases first, even though it will have new connections and see no problem.
func (r *Reaper) noteOutage() {
	r.rescuing.Lock()
	defer r.rescuing.Unlock()
	r.outage.Record(false)
}

// takeBack rescues the jobs of dead workers. After an outage it extends the leases first, because the workers probably
// could not reach the server either.
func (r *Reaper) takeBack(ctx context.Context) (got store.Rescued, err error) {
	r.rescuing.Lock()
	defer r.rescuing.Unlock()
	if r.outage.Duration() > 0 {
		if err := r.store.ExtendLeases(ctx, r.outage.Duration); err != nil {
			return got, err
		}
	}
	got, err = r.store.Rescue(ctx, rescueLimit)
	r.outage.Record(err == nil || store.IsServerAnswer(err))
	return got, err
}

// closeTrees closes jobs past their deadline or seal deadline, and continues closings that others left unfinished.
func (r *Reaper) closeTrees(ctx context.Context) (done store.Swept, err error) {
	r.closing.Lock()
	defer r.closing.Unlock()
	done, err = r.store.CloseOverdue(ctx, closeLimit)
	for pages := 0; pages < closePages; pages++ {
		roots, next, listed := r.store.ClosingTrees(ctx, r.closedUpTo, closeLimit)
		swept, left, failed := r.store.SweepMany(ctx, roots)
		done.Add(swept)
		err = errors.Join(err, listed, failed)
		for _, root := range left {
			swept, failed := r.store.Sweep(ctx, root)
			done.Add(swept)
			if err = errors.Join(err, failed); ctx.Err() != nil {
				return done, err
			}
			r.closedUpTo = root // so that every tree has its turn, however many there are
		}
		if r.closedUpTo = next; next == 0 {
			break
		}
	}
	if done.Cancelled+done.DeadLettered > 0 {
		r.config.Logger.Info("coppice: closed jobs", "cancelled", done.Cancelled, "dead", done.DeadLettered)
	}
	return done, err
}

func (r *Reaper) upkeep(ctx context.Context, _ *DrainOptions) (did, error) {
	made, err := r.store.EnsureHistory(ctx)
	if made > 0 {
		r.config.Logger.Debug("coppice: made partitions of the history", "partitions", made)
	}
	woken, failed := r.store.Unpark(ctx, rescueLimit)
	if len(woken) > 0 {
		r.config.Logger.Warn("coppice: jobs were parked although their group or limit had free capacity; they can be claimed again", "queues", woken)
		failed = errors.Join(failed, r.store.Notify(ctx, woken))
	}
	forgotten, unforgotten := r.store.ForgetIdleQueues(ctx, *r.config.KeepIdle)
	_, unfolded := r.store.FoldTallies(ctx)
	return did{int64(made + forgotten), woken}, errors.Join(err, failed, unforgotten, unfolded)
}
