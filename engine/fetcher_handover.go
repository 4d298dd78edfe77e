package engine

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/settle"
)

// handoverState divides a fetcher's free slots between claims and handovers (docs/internals/claim.md, Handovers).
//
// In a handover, a settle or an insert claims a job in its own transaction, which saves a round trip. It first reserves a slot,
// with [fetcher.reserveAfter] or [fetcher.reserve], and passes the job to [fetcher.receive] when the transaction has ended.
type handoverState struct {
	// inFlight is a lock like [fetcher.claiming]. A handover holds it from its reservation until receive returns, so there is at
	// most one at a time. Only the reconciler waits for it: a handover that finds it taken reserves nothing.
	inFlight chan struct{}
	// claimDue is set if the claimer had a reason to claim when it last chose its state, even if it could not. The claimer writes it.
	claimDue atomic.Bool

	mu sync.Mutex // protects following fields; taken before the locks of the pool and the budget
	// allowed is set if the last claim left no job waiting for a slot, so that a handover overtakes none. Only a successful claim
	// sets it. A failed claim or handover clears it.
	allowed bool
	// claimSlots is how many free slots the claim in flight may fill. It is 0 between claims, and -1 if no slot was free. Only the
	// claimer writes it, and so may read it without the lock.
	claimSlots int
	// closed is set when the claimer stops, and never cleared. From then on, no job is added to the pool.
	closed bool
}

// beginClaim precedes a claim. A handover may have reserved slots since the request was built, so it reduces the request to the
// room that is left. It then records how many slots the claim may fill, so that later handovers can leave them free.
func (f *fetcher) beginClaim(r *claim.Request) {
	f.handover.mu.Lock()
	defer f.handover.mu.Unlock()
	r.FreeSlots = f.freeSlots()
	r.Limit = min(r.Limit, max(f.ownSlots()+f.prefetchLimit()-int(f.held.Load()), 1))
	f.handover.claimSlots = min(r.Limit, r.FreeSlots)
}

// endClaim follows beginClaim, once the claim's jobs count in [fetcher.held].
func (f *fetcher) endClaim(allowHandovers bool) {
	f.handover.mu.Lock()
	defer f.handover.mu.Unlock()
	f.handover.allowed, f.handover.claimSlots = allowHandovers, 0
}

// closeHandovers makes the fetcher release the jobs that are handed over from now on. It must be called before the last prefetched
// jobs are released and the pool is closed, or such a job could be left in the pool.
func (f *fetcher) closeHandovers() {
	f.handover.mu.Lock()
	defer f.handover.mu.Unlock()
	f.handover.closed = true
}

// reserve sets aside up to n free slots for jobs that an insert claims, and returns their number. Unless that is 0, the caller must
// call receive. One slot stays free, so that an ordinary claim can find out whether other jobs are waiting.
func (f *fetcher) reserve(n int) int {
	if f.lastClaim.queueLimited.Load() { // only a claim can tell whether the queue's limit allows another job
		return 0
	}
	return f.reserveSlots(n, false)
}

// handsOver reports whether a settle may claim a successor for a job with these keys. The job must hold either the capacity of its
// keys or that of a limited queue, not both. A fair queue's capacity is not handed over, because the shares decide which job is
// next. It returns false for a nil fetcher.
func (f *fetcher) handsOver(keys jobsql.Keys) bool {
	if f == nil {
		return false
	}
	if f.lastClaim.queueLimited.Load() {
		return !jobsql.HasKeys(keys) && !f.pool.Fair.Load()
	}
	return jobsql.HasKeys(keys)
}

// reserveAfter sets aside up to n slots for jobs that a settle claims in place of those it completes. Its result is as for reserve.
//
// One slot normally stays free, so that an ordinary claim can find other jobs. For very short jobs that would prevent most
// handovers, so it stays free only when a claim is about to start. Such jobs may also take the slots of a claim in flight, which
// will probably not fill them.
func (f *fetcher) reserveAfter(n int) int {
	mean := time.Duration(f.prefetch.meanRun.Load())
	return f.reserveSlots(n, mean > 0 && mean <= prefetchWork)
}

// reserveSlots implements reserve and reserveAfter. short selects the rule for very short jobs.
func (f *fetcher) reserveSlots(n int, short bool) int {
	if f.total != nil { // it may be another queue's turn
		return 0
	}
	h := &f.handover
	h.mu.Lock()
	defer h.mu.Unlock()
	leave := max(h.claimSlots, 1)
	if short && (h.claimSlots > 0 || !h.claimDue.Load() && !f.wakeups.woken.Load()) {
		leave = 0
	}
	slots := f.slotCount()
	if f.part != nil {
		slots = f.part.Spare()
	}
	n = min(n, slots-int(f.held.Load())-leave)
	if n <= 0 || !h.allowed || h.closed || f.suspended() || f.set.stopping.Load() {
		return 0
	}
	select {
	case h.inFlight <- struct{}{}:
		f.held.Add(int64(n))
		return n
	default: // another handover is in flight, or the reconciler is looking for unknown claims
		return 0
	}
}

// receive ends a handover: it starts the jobs in the reserved slots, and frees the slots that are left over. err is the error of the
// handover's transaction. That may have committed nevertheless, so after an error the reconciler looks for its jobs.
func (f *fetcher) receive(reserved int, jobs []claim.Claim, err error) {
	h, set := &f.handover, f.set
	defer func() { <-h.inFlight }()
	if len(jobs) > 0 {
		set.held.Health.Succeeded(f.queue, len(jobs))
	}
	set.stats.Claimed(f.queue, jobs)
	var started []*claim.Claim
	now := time.Now()
	for _, job := range set.held.Take(jobs) {
		job.TakenAt = now
		started = append(started, &job)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.allowed = false // until a claim succeeds
		set.requestReconcile()
	}
	if h.closed {
		for _, job := range started {
			f.release(job)
		}
		started = nil
	} else {
		f.pool.Add(started)
	}
	// The claimer can fill the unused slots. It must also wake up if a claim has filled the reserved ones meanwhile: these jobs
	// then wait for a slot, and it is the claimer that releases jobs that wait too long.
	if unused := reserved - len(started); unused > 0 || f.pool.Prefetched() > 0 {
		f.held.Add(int64(-unused))
		f.nudge()
	}
}

// Reserve implements [settler.Receiver]. A large batch gets no handovers: they only save round trips, and a worker that settles so
// many jobs at once is not limited by those.
func (s *fetcherSet) Reserve(batch []settle.Outcome) (handovers []*claim.Handover) {
	if len(batch) >= settle.MinLocated {
		return nil
	}
	all := s.byQueue()
	ended := map[string][]*settle.Outcome{}
	for i := range batch {
		if o := &batch[i]; settle.MayHandOver(o) && all[o.Queue].handsOver(o.Keys) {
			ended[o.Queue] = append(ended[o.Queue], o)
		}
	}
	if len(ended) == 0 || s.settlerFull() {
		return nil
	}
	assigned := s.assigned.Load()
	for queue, outcomes := range ended {
		if n := all[queue].reserveAfter(len(outcomes)); n > 0 {
			h := settle.NewHandover(outcomes[:n], assigned.claimWork, assigned.claimFinalize)
			h.KindsOf = assigned.kindsOf(s.ID())
			handovers = append(handovers, h)
		}
	}
	return handovers
}

// Receive implements [settler.Receiver].
func (s *fetcherSet) Receive(handovers []*claim.Handover, err error, within time.Duration) (quick int) {
	for _, h := range handovers {
		f := s.byQueue()[h.Queue]
		if time.Duration(f.prefetch.meanRun.Load()) < within {
			quick += len(h.Jobs)
		}
		f.receive(len(h.Ended), h.Jobs, err)
	}
	return quick
}
