package settler

import (
	"context"
	"maps"
	"time"

	"github.com/coppicehq/coppice/internal/backoff"
	"github.com/coppicehq/coppice/store"
)

// write writes one batch and retries until the database responds; the fence makes a repeated settle harmless. A batch
// that is rejected, or cancelled for taking too long, is split in half, so that one bad outcome does not block the
// others. After a cancellation, later batches are split to the size that succeeded. An outcome with characters missing
// from the database's encoding is written in ASCII.
//
// repeated means that an earlier try may have committed. write returns false if the settler must give up.
func (s *Settler) write(ctx context.Context, batch []store.Ending, repeated bool) bool {
	for n := s.size.Of(len(batch)); n < len(batch); n = s.size.Of(len(batch)) {
		if !s.write(ctx, batch[:n], repeated) {
			return false
		}
		batch = batch[n:]
	}
	cancellations := 0
	for try := 0; ; try++ {
		limited, cancel := context.WithTimeout(ctx, s.Timeout(try))
		result, err := s.Store.Settle(limited, s.WorkerID(), batch)
		cancel()
		if err == nil {
			s.writeLog.Recovered()
			s.size.Through(len(batch))
			s.OnWritten(batch, result)
			if len(result.Lost) > 0 && !repeated && try == 0 { // on a repeat, "lost" may mean "written the first time"
				s.Logger.Warn("coppice: claims were lost; their outcomes are not recorded",
					"jobs", len(result.Lost), "first", int64(result.Lost[0].ID))
			}
			return true
		}
		if result != nil {
			batch = s.reportPartial(batch, result)
		}
		if ctx.Err() != nil {
			return false
		}
		if store.IsLockedOut(err) {
			if free := s.findLocks(ctx, batch); len(free) < len(batch) {
				s.lastErr = err
				s.lockedLog.Failed(err, "jobs", len(batch)-len(free))
				if batch = free; len(batch) == 0 {
					return true
				}
				continue
			}
			try = 0 // ordinary lock contention is no reason to back off
		}
		half, rejected, cancelled := len(batch)/2, store.IsRefused(err), store.IsStatementCancelled(err)
		if cancelled {
			cancellations++
			s.size.CutOff(len(batch))
		}
		switch again := repeated || try > 0; {
		case half > 0 && (rejected || cancelled):
			return s.write(ctx, batch[:half], again) && s.write(ctx, batch[half:], again)
		case rejected, cancellations > 1: // one cancellation may just mean that the server was briefly slow
			if ascii, changed := batch[0].ASCII(); changed && store.IsUnencodable(err) {
				return s.write(ctx, []store.Ending{ascii}, again)
			}
			s.deferRejected(batch[0], err)
			return true
		}
		s.lastErr = err
		if store.IsPoolClosed(err) && s.backlog.isClosed() {
			return false
		}
		s.OnError(err)
		s.writeLog.Failed(err, "jobs", len(batch))
		if backoff.Sleep(ctx, s.RetryDelay(try)) != nil {
			return false
		}
	}
}

// reportPartial handles a partly written batch: it reports the written outcomes and returns the others.
func (s *Settler) reportPartial(batch []store.Ending, result *store.Settled) []store.Ending {
	lost := make(map[store.Fence]bool, len(result.Lost))
	for _, f := range result.Lost {
		lost[f] = true
	}
	unwritten, written := partition(batch, func(e *store.Ending) bool { return lost[e.Fence] })
	s.OnWritten(written, result)
	return unwritten
}

func partition(outcomes []store.Ending, match func(*store.Ending) bool) (matching, others []store.Ending) {
	for i := range outcomes {
		if match(&outcomes[i]) {
			matching = append(matching, outcomes[i])
		} else {
			others = append(others, outcomes[i])
		}
	}
	return matching, others
}

// deferRejected keeps an outcome that failed even when sent alone, for requeueRejected.
func (s *Settler) deferRejected(outcome store.Ending, err error) {
	s.lastErr = err
	s.rejectedLog.Failed(err, "job_id", int64(outcome.ID))
	if len(s.rejected) == 0 {
		s.rejectedAt = time.Now().Add(rejectedRetry)
	}
	s.backlog.deferTo(&s.rejected, outcome)
	s.timedOut = s.timedOut || store.IsStatementCancelled(err)
}

// requeueRejected requeues the rejected outcomes if they are due. It returns when to call it again, or nil.
func (s *Settler) requeueRejected() <-chan time.Time {
	if len(s.rejected) == 0 {
		return nil
	}
	if soon := time.Now().Add(lockCheckInterval); s.timedOut && s.rejectedAt.After(soon) && s.backlog.isClosed() {
		s.rejectedAt = soon // the worker is stopping and cannot wait
	}
	if left := time.Until(s.rejectedAt); left > 0 {
		return time.After(left)
	}
	s.backlog.requeue(s.rejected)
	s.rejected, s.timedOut = nil, false
	return nil
}

// findLocks finds the locks of open transactions that block a batch, and returns the outcomes that are not blocked.
func (s *Settler) findLocks(ctx context.Context, batch []store.Ending) []store.Ending {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout(0))
	defer cancel()
	locks, err := s.Store.OpenLocks(ctx, batch)
	if err != nil || len(locks) == 0 {
		return batch
	}
	if len(s.locks) == 0 {
		s.locks, s.lockedAt = store.Locks{}, time.Now().Add(lockCheckInterval)
	}
	maps.Copy(s.locks, locks)
	return s.deferBlocked(batch)
}

// deferBlocked defers the outcomes blocked by known locks and returns the others.
func (s *Settler) deferBlocked(batch []store.Ending) []store.Ending {
	if len(s.locks) == 0 {
		return batch
	}
	blocked, free := partition(batch, s.locks.Block)
	for _, outcome := range blocked {
		s.backlog.deferTo(&s.locked, outcome)
	}
	return free
}

// requeueUnlocked checks the known locks if that is due, and requeues the outcomes whose locks have been released. It
// returns when to call it again, or nil.
func (s *Settler) requeueUnlocked(ctx context.Context) <-chan time.Time {
	if len(s.locks) == 0 {
		return nil
	}
	if time.Until(s.lockedAt) <= 0 {
		ctx, cancel := context.WithTimeout(ctx, s.Timeout(0))
		defer cancel()
		if locks, err := s.Store.StillLocked(ctx, s.locks); err == nil {
			blocked, free := partition(s.locked, locks.Block)
			s.locks, s.locked = locks, blocked
			s.backlog.requeue(free)
		}
		s.lockedAt = time.Now().Add(lockCheckInterval)
	}
	return time.After(time.Until(s.lockedAt))
}
