package reaper

import (
	"context"
	"errors"
	"slices"

	"github.com/coppicehq/coppice/store"
)

// The number of chunks of errors and audit rows that a pass examines. A chunk is on the order of 1,000 rows.
const (
	errorChunks     = 5
	fullErrorChunks = 100 // extra chunks in which most rows are deleted, so that the purge keeps up
	auditChunks     = 10
)

// purge removes dead letters past their queue's retention. An error in one queue does not stop the others. It starts
// after the last queue that the previous pass reached, so that no queue is starved when there are very many, or when
// one uses up a whole pass on rows that must be kept. A dead parent is removed after its children and may be in a queue
// already visited, so a drain repeats until nothing more is removed.
func (r *Reaper) purge(ctx context.Context, drain *DrainOptions) (out did, err error) {
	queues, err := r.store.PurgeableQueues(ctx)
	if err != nil {
		return out, err
	}
	first := 0
	if last := r.purgedUpTo.Load(); last != nil {
		first = max(0, slices.IndexFunc(queues, func(queue string) bool { return queue > *last }))
	}
	queues = slices.Concat(queues[first:], queues[:first])
	for more := true; more; {
		before := out.rows
		err = nil // every round reports the same unremovable rows
		for _, queue := range queues {
			r.purgedUpTo.Store(&queue)
			err = errors.Join(err, r.purgeQueue(ctx, queue, drain, &out))
			if ctx.Err() != nil {
				return out, errors.Join(err, ctx.Err())
			}
		}
		more = drain != nil && out.rows > before
	}
	return out, err
}

func (r *Reaper) purgeQueue(ctx context.Context, queue string, drain *DrainOptions, out *did) (last error) {
	for more := true; more && ctx.Err() == nil; {
		got, failed := r.store.PurgeDead(ctx, queue, store.PurgeLimit)
		if len(got.Woken) > 0 { // even after an error, earlier work has committed
			failed = errors.Join(failed, r.store.Notify(ctx, got.Woken))
		}
		last = failed // every chunk reports the same unremovable rows
		if more = drain != nil && got.Entries > 0; got.Entries == 0 {
			break
		}
		out.rows += int64(got.Entries)
		if !slices.Contains(out.queues, queue) {
			out.queues = append(out.queues, queue)
		}
		drain.tell(out.rows)
	}
	return last
}

// history removes expired history rows, audit rows, and errors of jobs that no longer exist.
func (r *Reaper) history(ctx context.Context, drain *DrainOptions) (did, error) {
	var rows int64
	var failed []error
	if drain != nil {
		r.lookAtAll()
		failed = append(failed, r.store.WalkHistoryAnew(ctx))
	}
	for _, part := range []func(context.Context) (removed int64, more bool, err error){r.finished, r.errors, r.audit} {
		for more := true; more; {
			removed, further, err := part(ctx)
			rows += removed
			if err != nil {
				failed = append(failed, err)
			}
			more = drain != nil && further && err == nil && ctx.Err() == nil
		}
	}
	return did{rows: rows}, errors.Join(failed...)
}

func (r *Reaper) finished(ctx context.Context) (int64, bool, error) {
	got, err := r.store.PurgeHistory(ctx, store.HistoryPages)
	if got.Dropped > 0 {
		r.config.Logger.Info("coppice: dropped expired history partitions", "days", got.Dropped)
	}
	return got.Rows + int64(got.Dropped), got.More || got.Rows > 0 || got.Dropped > 0, err
}

func (r *Reaper) errors(ctx context.Context) (removed int64, more bool, err error) {
	r.looking.Lock()
	defer r.looking.Unlock()
	if !r.looked {
		if r.errorsUpTo, err = r.store.RandomErrorPosition(ctx); err != nil {
			return 0, false, err
		}
		r.looked = true
	}
	for few, full := 0, 0; few < errorChunks && full < fullErrorChunks; {
		n, next, err := r.store.PurgeErrors(ctx, *r.config.KeepErrors, r.errorsUpTo)
		removed, r.errorsUpTo = removed+int64(n), next
		if err != nil || next == 0 {
			return removed, false, err
		}
		if n > store.ErrorChunk/2 {
			full++
		} else {
			few++
		}
	}
	return removed, true, nil
}

// lookAtAll makes the next purge of errors start from the beginning.
func (r *Reaper) lookAtAll() {
	r.looking.Lock()
	defer r.looking.Unlock()
	r.errorsUpTo, r.looked = 0, true
}

func (r *Reaper) audit(ctx context.Context) (removed int64, more bool, err error) {
	bulks, err := r.store.PurgeBulks(ctx, *r.config.KeepAudit)
	if removed = int64(bulks); err != nil {
		return removed, false, err
	}
	for range auditChunks {
		n, err := r.store.PurgeAudit(ctx, *r.config.KeepAudit)
		removed += int64(n)
		if err != nil || n == 0 {
			return removed, false, err
		}
	}
	return removed, true, nil
}
