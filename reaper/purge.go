package reaper

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/access/idempotency"
	"github.com/coppicehq/coppice/internal/store/base/joblog"
	"github.com/coppicehq/coppice/internal/store/base/notify"
	"github.com/coppicehq/coppice/internal/store/base/sweep"
	"github.com/coppicehq/coppice/internal/store/recovery/archive"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
)

// The number of chunks of errors and audit rows that a pass examines. A chunk is on the order of 1,000 rows.
const (
	errorChunks     = 5
	fullErrorChunks = 100 // extra chunks in which most rows are deleted, so that the purge keeps up
	auditChunks     = 100
)

// historyTime is the part of a pass that finished jobs may take. The rest is left for errors, audit rows and logs.
const historyTime = passTimeout * 2 / 3

// purge removes dead letters past their queue's retention. An error in one queue does not stop the others. It starts
// after the last queue that the previous pass reached, so that no queue is starved when there are very many, or when
// one uses up a whole pass on rows that must be kept. A dead parent is removed after its children and may be in a queue
// already visited, so a drain repeats until nothing more is removed.
func (r *Reaper) purge(ctx context.Context, drain *DrainOptions) (out result, err error) {
	var unwritten error
	if r.config.Archiver != nil {
		unwritten = archive.Flush(ctx, r.db, archiveSink{r})
	}
	queues, err := deadletter.PurgeableQueues(ctx, r.db)
	if err != nil || len(queues) == 0 {
		return out, errors.Join(unwritten, err)
	}
	archived, err := archive.Queues(ctx, r.db)
	if err != nil {
		return out, err
	}
	first := 0
	if last := r.purgeCursor.Load(); last != nil {
		first = max(0, slices.IndexFunc(queues, func(queue string) bool { return queue > *last }))
	}
	queues = slices.Concat(queues[first:], queues[:first])
	for more := true; more; {
		before := out.rows
		err = unwritten // every round reports the same unremovable rows
		for _, queue := range queues {
			r.purgeCursor.Store(&queue)
			err = errors.Join(err, r.purgeQueue(ctx, queue, slices.Contains(archived, queue), drain, &out))
			if ctx.Err() != nil {
				return out, errors.Join(err, ctx.Err())
			}
		}
		more = drain != nil && out.rows > before
	}
	return out, err
}

// purgeQueue purges a queue once in a scheduled pass, which therefore stops at [deadletter.PurgeLimit] dead letters: its locks
// stay brief, and the next queue gets its turn. A drain repeats that until nothing more is removed.
func (r *Reaper) purgeQueue(ctx context.Context, queue string, archived bool, drain *DrainOptions, out *result) (lastErr error) {
	for more := true; more && ctx.Err() == nil; {
		got, err := r.purgeDead(ctx, queue, archived)
		if len(got.Woken) > 0 { // even after an error, earlier work has committed
			err = errors.Join(err, notify.Wake(ctx, r.db, got.Woken))
		}
		if drain == nil && got.Entries >= deadletter.PurgeLimit {
			err = errors.Join(err, r.warnIfBehind(ctx, queue))
		} else {
			r.warnedOfBacklog.Delete(queue)
		}
		lastErr = err // every chunk reports the same unremovable rows
		if more = drain != nil && got.Entries > 0; got.Entries == 0 {
			break
		}
		out.rows += int64(got.Entries)
		if !slices.Contains(out.queues, queue) {
			out.queues = append(out.queues, queue)
		}
		if drain != nil && drain.Progress != nil {
			drain.Progress(out.rows)
		}
	}
	return lastErr
}

// warnIfBehind reports what a pass has left in a queue because of its limit. A nightly pass may never catch up, and warns each night.
// One that runs every minute warns once an hour, until it has caught up.
func (r *Reaper) warnIfBehind(ctx context.Context, queue string) error {
	stored, _ := r.warnedOfBacklog.Load(queue)
	warnedAt, warned := stored.(time.Time)
	if warned && time.Since(warnedAt) < time.Hour {
		return nil
	}
	left, err := deadletter.LeftOver(ctx, r.db, queue)
	if left > 0 {
		warnedAt = time.Now()
		r.warnedOfBacklog.Store(queue, warnedAt)
		r.config.Logger.Warn("coppice: the purge of dead letters is behind; to catch up, purge more often, call Reaper.Drain, "+
			"or run coppice reaper run --drain", "queue", queue, "limit_per_pass", deadletter.PurgeLimit, "left_at_least", left)
	}
	return err
}

// purgeDead removes up to [deadletter.PurgeLimit] dead letters of a queue, unless it requires an archive that this reaper lacks.
func (r *Reaper) purgeDead(ctx context.Context, queue string, archived bool) (*deadletter.Deleted, error) {
	switch {
	case !archived:
		return deadletter.PurgeDead(ctx, r.db, queue, deadletter.PurgeLimit)
	case r.config.Archiver != nil:
		return archive.Purge(ctx, r.db, queue, archiveSink{r})
	case !r.warnedOfArchive.Swap(true):
		r.config.Logger.Warn("coppice: this reaper has no archive, so it does not purge queues that require one", "queue", queue)
	}
	return &deadletter.Deleted{}, nil
}

// history removes expired history rows, audit rows, dedup keys and idempotency keys, and errors and logs of jobs that no longer exist.
func (r *Reaper) history(ctx context.Context, drain *DrainOptions) (result, error) {
	var rows int64
	var errs []error
	if drain != nil {
		r.resetErrorsCursor()
		errs = append(errs, retention.RescanHistory(ctx, r.db))
	}
	purgeFinished := func(ctx context.Context) (int64, bool, error) { return r.purgeFinished(ctx, drain != nil) }
	for _, part := range []func(context.Context) (removed int64, more bool, err error){
		purgeFinished, r.purgeErrors, r.purgeAudit, r.purgeKeptKeys, r.purgeIdempotencyKeys, r.purgeIfSet, r.purgePeriods,
	} {
		for more := true; more; {
			removed, remaining, err := part(ctx)
			rows += removed
			if err != nil {
				errs = append(errs, err)
			}
			more = drain != nil && remaining && err == nil && ctx.Err() == nil
		}
	}
	logs, err := joblog.Purge(ctx, r.db, drain != nil)
	return result{rows: rows + logs}, errors.Join(append(errs, err)...)
}

func (r *Reaper) purgeFinished(ctx context.Context, draining bool) (int64, bool, error) {
	began := time.Now()
	got, err := retention.PurgeHistoryWithin(ctx, r.db, retention.Budget{
		Pages: retention.DefaultPurgePages, Paced: true, OnlyRescan: draining,
		TimeIsUp: func() bool { return time.Since(began) > historyTime },
	})
	if got.Dropped > 0 {
		r.config.Logger.Info("coppice: dropped expired history partitions", "days", got.Dropped)
	}
	return got.Rows + int64(got.Dropped), got.More || got.Rows > 0 || got.Dropped > 0, err
}

func (r *Reaper) purgeErrors(ctx context.Context) (removed int64, more bool, err error) {
	keep, err := r.keep(ctx, retention.Errors)
	if err != nil {
		return 0, false, err
	}
	r.errorsMu.Lock()
	defer r.errorsMu.Unlock()
	if !r.errorsCursorSet {
		if r.errorsCursor, err = retention.RandomErrorPosition(ctx, r.db); err != nil {
			return 0, false, err
		}
		r.errorsCursorSet = true
	}
	for sparse, full, extra := 0, 0, 0; sparse < errorChunks+extra && full < fullErrorChunks+extra; {
		n, next, err := retention.PurgeErrors(ctx, r.db, keep, r.errorsCursor)
		removed, r.errorsCursor = removed+int64(n), next
		if err != nil || next == 0 {
			return removed, false, err
		}
		if sparse+full == 0 { // not before, so that an idle reaper does not ask
			if extra, err = sweep.Chunks(ctx, r.db, "job_errors"); err != nil {
				return removed, false, err
			}
		}
		if n > retention.ErrorChunk/2 {
			full++
		} else {
			sparse++
		}
	}
	return removed, true, nil
}

// resetErrorsCursor makes the next purge of errors start from the beginning.
func (r *Reaper) resetErrorsCursor() {
	r.errorsMu.Lock()
	defer r.errorsMu.Unlock()
	r.errorsCursor, r.errorsCursorSet = 0, true
}

func (r *Reaper) purgeAudit(ctx context.Context) (removed int64, more bool, err error) {
	keep, err := r.keep(ctx, retention.Audit)
	if err != nil {
		return 0, false, err
	}
	bulks, err := bulk.Purge(ctx, r.db, keep)
	if removed = int64(bulks); err != nil {
		return removed, false, err
	}
	for range auditChunks {
		n, err := retention.PurgeAudit(ctx, r.db, keep)
		removed += int64(n)
		if err != nil || n == 0 {
			return removed, false, err
		}
	}
	return removed, true, nil
}

// purgeKeptKeys also purges the records of once-only work. It is limited by time instead of rows, because both expire as fast as jobs complete.
func (r *Reaper) purgeKeptKeys(ctx context.Context) (removed int64, more bool, err error) {
	began := time.Now()
	for {
		keys, moreKeys, err := retention.PurgeKeptKeys(ctx, r.db)
		records, moreRecords, onceErr := retention.PurgeOnceWork(ctx, r.db)
		removed += keys + records
		more = moreKeys || moreRecords
		err = errors.Join(err, onceErr)
		if !more || time.Since(began) > passTimeout/6 {
			return removed, more, err
		}
	}
}

func (r *Reaper) purgeIdempotencyKeys(ctx context.Context) (removed int64, more bool, err error) {
	return idempotency.Purge(ctx, r.db)
}
