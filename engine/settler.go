package engine

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/faultlog"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const (
	// maxSettle bounds one batch: larger ones are no faster and hold locks for longer.
	maxSettle = 1_000
	// maxSettleBytes bounds the results and texts of one batch. It travels in one message, and the server
	// ends a connection that sends one of more than a gigabyte.
	maxSettleBytes = 32 << 20
	// maxSpare is the number of batch slices kept for reuse.
	maxSpare = 4
	// asideFor is how long an outcome that the database refuses waits until it is sent again.
	asideFor = 30 * time.Second
	// lockedFor is the interval between checks of rows locked by other open transactions.
	lockedFor = time.Second
)

// settler writes outcomes. One batch is in flight at a time, and the outcomes that accumulate meanwhile form the next.
// Thus the first outcome after a quiet interval is written immediately, and under load outcomes share commits. Some
// also wait for a larger batch: see [Worker.mayLinger].
type settler struct {
	store     *store.Store
	linger    *linger
	worker    func() tree.WorkerID
	limit     func(try int) time.Duration                    // timeout of one settle
	failed    func(error)                                    // called when a settle got no response
	written   func(batch []store.Ending, got *store.Settled) // called after each commit
	shorter   func()                                         // called when outcomes leave gathered, written or not
	away      *faultlog.Log                                  // no outcomes can be written
	refused   *faultlog.Log                                  // the database refuses one outcome
	blocked   *faultlog.Log                                  // an outcome's rows are locked by another transaction
	kick      chan struct{}                                  // cap 1; add sends, loop receives
	done      chan struct{}                                  // closed by loop
	left      int                                            // outcomes that loop gave up on; read after done is closed
	lastError error                                          // the latest write error; read after done is closed

	mu       sync.Mutex       // protects following fields
	gathered [][]store.Ending // in batches
	newest   int              // bytes in the last batch
	bytes    int              // bytes in all batches and in outcomes set aside
	spare    [][]store.Ending // slices of written batches, for reuse
	urgent   bool             // something gathered must not linger
	closing  bool             // loop ends when nothing is gathered

	logger  *slog.Logger
	size    store.BatchSize // outcomes per settle
	aside   []store.Ending  // outcomes refused or cancelled even when sent alone; used only by loop
	asideAt time.Time       // when they are retried
	cutOff  bool            // some were cancelled, so the server may just be slow

	locks    store.Locks    // held by other open transactions; used only by loop
	locked   []store.Ending // outcomes waiting for those locks
	lockedAt time.Time      // when the locks are checked again
}

func newSettler(st *store.Store, worker func() tree.WorkerID, limit func(int) time.Duration, logger *slog.Logger) *settler {
	return &settler{
		store: st, worker: worker, limit: limit, logger: logger, kick: make(chan struct{}, 1), done: make(chan struct{}),
		away:    faultlog.New(logger, slog.LevelWarn, "coppice: outcomes not written yet; trying again", "coppice: outcomes are written again"),
		blocked: faultlog.New(logger, slog.LevelWarn, "coppice: an open transaction keeps jobs locked; their outcomes wait for it, others are written. coppice doctor names it", ""),
		refused: faultlog.New(logger, slog.LevelError,
			"coppice: the database refuses an outcome, which is kept and tried again; others are written. Run coppice doctor",
			"coppice: no outcome is refused any more"),
	}
}

// add queues outcomes to be written as soon as possible.
func (s *settler) add(endings ...store.Ending) {
	s.mu.Lock()
	s.addLocked(endings)
	s.urgent = true
	s.mu.Unlock()
	s.nudge()
}

// addLazily queues an outcome that may linger.
func (s *settler) addLazily(ending store.Ending) {
	s.mu.Lock()
	first := len(s.gathered) == 0
	s.addLocked([]store.Ending{ending})
	full := s.fullLocked()
	s.mu.Unlock()
	if first || full {
		s.nudge()
	}
}

// fullLocked reports whether the first batch can take no more outcomes.
func (s *settler) fullLocked() bool {
	return len(s.gathered) > 1 || len(s.gathered) == 1 && (len(s.gathered[0]) == maxSettle || s.newest >= maxSettleBytes)
}

// due reports whether the next batch must be written without lingering.
func (s *settler) due() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.urgent || s.closing || s.fullLocked()
}

func (s *settler) addLocked(endings []store.Ending) {
	for i := range endings {
		size := sizeOf(&endings[i])
		last := len(s.gathered) - 1
		if last < 0 || len(s.gathered[last]) == maxSettle || s.newest+size > maxSettleBytes {
			var batch []store.Ending
			if n := len(s.spare) - 1; n >= 0 {
				batch, s.spare = s.spare[n], s.spare[:n]
			}
			s.gathered, s.newest = append(s.gathered, batch), 0
			last++
		}
		s.gathered[last] = append(s.gathered[last], endings[i])
		s.newest += size
		s.bytes += size
	}
}

// close lets loop end once everything gathered is settled.
func (s *settler) close() {
	s.mu.Lock()
	s.closing = true
	s.mu.Unlock()
	s.nudge()
}

func (s *settler) isClosing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closing
}

func (s *settler) nudge() {
	select {
	case s.kick <- struct{}{}:
	default: // a kick is pending
	}
}

func (s *settler) take() (batch []store.Ending, last bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.gathered) > 0 {
		batch = s.gathered[0]
		s.gathered = slices.Delete(s.gathered, 0, 1)
	}
	s.urgent = s.urgent && len(s.gathered) > 0
	for i := range batch {
		s.bytes -= sizeOf(&batch[i])
	}
	return batch, s.closing
}

// putAside appends an outcome to among for a later try. Its size still counts toward the backlog, to bound memory use.
func (s *settler) putAside(among *[]store.Ending, e store.Ending) {
	*among = append(*among, e)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bytes += sizeOf(&e)
}

// goOn requeues outcomes that were set aside. They get separate batches, so that isolating those that are refused again
// does not delay other outcomes.
func (s *settler) goOn(some []store.Ending) {
	s.mu.Lock()
	for i := range some {
		s.bytes -= sizeOf(&some[i])
	}
	s.newest = maxSettleBytes
	s.addLocked(some)
	s.urgent = s.urgent || len(some) > 0
	s.newest = maxSettleBytes
	s.mu.Unlock()
	s.nudge()
}

// reuse keeps the slice of a batch that is no longer in use.
func (s *settler) reuse(batch []store.Ending) {
	clear(batch) // frees the results
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.spare) < maxSpare {
		s.spare = append(s.spare, batch[:0])
	}
}

// bareOutcome is the approximate size in bytes of an outcome and its claim, excluding the result and texts.
const bareOutcome = 512

func sizeOf(e *store.Ending) int { return bareOutcome + len(e.Result) + len(e.Error) + len(e.Stack) }

// behind reports whether the unwritten outcomes are so large that the worker must stop claiming.
func (s *settler) behind() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bytes > maxBacklogBytes
}

// waiting returns the number of outcomes queued for writing, excluding those set aside.
func (s *settler) waiting() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, batch := range s.gathered {
		n += len(batch)
	}
	return n
}

// loop writes outcomes until ctx ends, or until the settler is closed and only refused outcomes remain. The jobs of
// unwritten outcomes are rescued when the lease expires.
func (s *settler) loop(ctx context.Context) {
	defer close(s.done)
	for {
		var again, unlocked <-chan time.Time
		if soon := time.Now().Add(lockedFor); s.cutOff && s.asideAt.After(soon) && s.isClosing() {
			s.asideAt = soon // the worker is stopping and cannot wait
		}
		if len(s.aside) > 0 {
			if left := time.Until(s.asideAt); left <= 0 {
				s.goOn(s.aside)
				s.aside, s.cutOff = nil, false
			} else {
				again = time.After(left)
			}
		}
		if len(s.locks) > 0 {
			if time.Until(s.lockedAt) <= 0 {
				s.lookAtLocks(ctx)
			}
			unlocked = time.After(time.Until(s.lockedAt))
		}
		taken, last := s.take()
		batch := s.free(taken)
		if len(taken) > 0 {
			s.shorter()
		}
		if len(batch) == 0 && len(taken) > 0 {
			continue
		}
		if len(batch) == 0 {
			if last && len(s.locked) == 0 && !s.cutOff {
				s.left = len(s.aside)
				return
			}
			select {
			case <-s.kick:
			case <-again:
			case <-unlocked:
			case <-ctx.Done():
				s.left = len(s.aside) + len(s.locked)
				return
			}
			continue
		}
		began := time.Now()
		if !s.flush(ctx, batch, false) {
			s.left = len(batch) + s.waiting() + len(s.aside) + len(s.locked)
			return
		}
		s.reuse(batch)
		if len(s.aside) == 0 && s.waiting() == 0 {
			s.refused.Recovered()
		}
		s.linger.wait(ctx, began, s.kick, s.due)
	}
}

// flush writes one batch and retries until the database responds; the fence makes a repeated settle harmless. A batch
// that is refused, or cancelled for taking too long, is split in half, so that one bad outcome does not block the
// others. After a cancellation, later batches are split to the size that succeeded. An outcome with characters missing
// from the database's encoding is written in ASCII. again means that an earlier try may have committed.
func (s *settler) flush(ctx context.Context, batch []store.Ending, again bool) bool {
	for n := s.size.Of(len(batch)); n < len(batch); n = s.size.Of(len(batch)) {
		if !s.flush(ctx, batch[:n], again) {
			return false
		}
		batch = batch[n:]
	}
	cuts := 0
	for try := 0; ; try++ {
		limited, cancel := context.WithTimeout(ctx, s.limit(try))
		settled, err := s.store.Settle(limited, s.worker(), batch)
		cancel()
		if err != nil && settled != nil {
			batch = s.part(batch, settled)
		}
		if err == nil {
			s.away.Recovered()
			s.size.Through(len(batch))
			s.settled(batch, settled, again || try > 0)
			return true
		}
		if ctx.Err() != nil {
			return false
		}
		half, refused, cut := len(batch)/2, store.IsRefused(err), store.IsStatementCancelled(err)
		if store.IsLockedOut(err) {
			if rest := s.unblocked(ctx, batch); len(rest) < len(batch) {
				s.lastError = err
				s.blocked.Failed(err, "jobs", len(batch)-len(rest))
				if batch = rest; len(batch) == 0 {
					return true
				}
				continue
			}
			try = 0 // ordinary lock contention is no reason to back off
		}
		if cut {
			cuts++
			s.size.CutOff(len(batch))
		}
		switch {
		case half > 0 && (refused || cut):
			return s.flush(ctx, batch[:half], again || try > 0) && s.flush(ctx, batch[half:], again || try > 0)
		case refused, cuts > 1: // one cancellation may just mean that the server was briefly slow
			if plain, changed := batch[0].ASCII(); changed && store.IsUnencodable(err) {
				return s.flush(ctx, []store.Ending{plain}, again || try > 0)
			}
			s.lastError = err
			s.refused.Failed(err, "job_id", int64(batch[0].ID))
			if len(s.aside) == 0 {
				s.asideAt = time.Now().Add(asideFor)
			}
			s.putAside(&s.aside, batch[0])
			s.cutOff = s.cutOff || cut
			return true
		}
		s.lastError = err
		if store.IsPoolClosed(err) && s.isClosing() {
			return false
		}
		s.failed(err)
		s.away.Failed(err, "jobs", len(batch))
		select {
		case <-ctx.Done():
			return false
		case <-time.After(retryIn(try)):
		}
	}
}

// part handles a partly written batch: it reports the written outcomes and returns the rest.
func (s *settler) part(batch []store.Ending, settled *store.Settled) []store.Ending {
	left := make(map[store.Fence]struct{}, len(settled.Lost))
	for _, f := range settled.Lost {
		left[f] = struct{}{}
	}
	var done, rest []store.Ending
	for _, e := range batch {
		if _, is := left[e.Fence]; is {
			rest = append(rest, e)
		} else {
			done = append(done, e)
		}
	}
	s.written(done, settled)
	return rest
}

// unblocked finds the locks of open transactions that block a batch, and returns the outcomes that are not blocked.
func (s *settler) unblocked(ctx context.Context, batch []store.Ending) []store.Ending {
	limited, cancel := context.WithTimeout(ctx, s.limit(0))
	defer cancel()
	locks, err := s.store.OpenLocks(limited, batch)
	if err != nil || len(locks) == 0 {
		return batch
	}
	if len(s.locks) == 0 {
		s.locks, s.lockedAt = store.Locks{}, time.Now().Add(lockedFor)
	}
	maps.Copy(s.locks, locks)
	return s.free(batch)
}

// free sets aside the outcomes blocked by known locks and returns the rest.
func (s *settler) free(batch []store.Ending) []store.Ending {
	if len(s.locks) == 0 {
		return batch
	}
	var free []store.Ending
	for _, e := range batch {
		if s.locks.Block(&e) {
			s.putAside(&s.locked, e)
		} else {
			free = append(free, e)
		}
	}
	return free
}

// lookAtLocks forgets locks that have been released and requeues the outcomes that were waiting for them.
func (s *settler) lookAtLocks(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, s.limit(0))
	defer cancel()
	if still, err := s.store.StillLocked(limited, s.locks); err == nil {
		s.locks = still
		var free []store.Ending
		s.locked = slices.DeleteFunc(s.locked, func(e store.Ending) bool {
			blocked := still.Block(&e)
			if !blocked {
				free = append(free, e)
			}
			return !blocked
		})
		s.goOn(free)
	}
	s.lockedAt = time.Now().Add(lockedFor)
}

func (s *settler) settled(batch []store.Ending, got *store.Settled, again bool) {
	s.written(batch, got)
	if len(got.Lost) > 0 && !again { // after an unknown outcome, "lost" may mean "written the first time"
		s.logger.Warn("coppice: claims were lost; their outcomes are not recorded", "jobs", len(got.Lost), "first", int64(got.Lost[0].ID))
	}
}
