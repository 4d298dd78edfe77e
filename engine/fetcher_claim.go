package engine

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/util/backoff"
	"github.com/coppicehq/coppice/tree"
)

const (
	// maxClaim bounds the jobs of one claim.
	maxClaim = 1_000
	// The delay after a failed claim doubles from minClaimBackoff to maxClaimBackoff.
	minClaimBackoff = 100 * time.Millisecond
	maxClaimBackoff = 3 * time.Second
	// minStreamBatch is the smallest claim after which the next one waits for more jobs to arrive.
	minStreamBatch = 16
	// briefJob is the longest mean run time at which claims keep to a [claim.Window].
	briefJob = time.Millisecond
)

// claimer is a fetcher as its claiming goroutine sees it. Only that goroutine uses these fields and calls the methods of this
// type, so they need no lock.
type claimer struct {
	*fetcher
	assigned *assignment  // as of its last step
	memory   claim.State  // what package claim remembers from one claim to the next
	excluded exclusions   // the jobs that claims skip
	window   claim.Window // bounds the grouped jobs held, but only while [claimer.windowLeft] is positive

	// drained is set if another claim is pointless until a wake-up or a poll: the last one took all that it could, or failed.
	drained bool
	// promote is set if the next claim must also make due jobs ready. Only a claim that has done so clears it.
	promote bool
	// competes is set if the fetcher would claim if those of other nodes left it a slot. It is never set on a single server.
	competes bool

	size      pgdb.BatchSize // how many rows a statement of a claim may change; shrinks when the server cancels one
	failures  int            // failed claims since the last success, apart from those that shrank size
	claimedAt time.Duration  // the end of the last claim, successful or not
	notBefore time.Duration  // no claim starts earlier; equal to claimedAt unless the fetcher backs off or lingers
	busyUntil time.Duration  // until then, the queue counts as busy (fetcher_recheck.go)
}

// claimSummary is what the last successful claim learned about the queue. The claimer writes it before that claim's jobs
// reach their slots.
type claimSummary struct {
	// contended is set if the claim encountered limits or took all runnable keyed jobs. Other workers may then be waiting for
	// what this one holds, so it does not prefetch.
	contended atomic.Bool
	// queueLimited is set if the queue had a limit on its running jobs.
	queueLimited atomic.Bool
}

// freesCapacity reports whether the queue may be limited, so that ending a claim could let another of its jobs start on
// any worker. It returns false for a nil fetcher.
func (f *fetcher) freesCapacity() bool { return f != nil && f.lastClaim.contended.Load() }

// claim claims up to want jobs, within the size limit of one claim, and hands them to the slots.
func (c *claimer) claim(ctx context.Context, want int) {
	set := c.set
	c.busySince.Store(0)
	select {
	case set.claimLimit <- struct{}{}:
		defer func() { <-set.claimLimit }()
	case <-ctx.Done():
		return
	}
	began := set.sinceStart()
	c.busySince.Store(int64(began))
	expectsJobs := c.consumeWakeups(began)
	request := c.request(want, began)
	c.claiming <- struct{}{}
	defer func() { <-c.claiming }()
	c.beginClaim(&request)
	// Stop does not interrupt a claim, because it might still commit without the worker knowing. A claim that times out
	// may also have committed; the reconciler finds its jobs.
	claimCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), set.config.callTimeout(c.failures))
	defer cancel()
	// Stop waits only for the initial timeout, not for one extended by failures.
	defer context.AfterFunc(ctx, func() { time.AfterFunc(set.config.callTimeout(0), cancel) })()
	got, polledAt, err := c.pollOrSend(claimCtx, &request, expectsJobs)
	c.claimedAt = set.sinceStart()
	if got != nil && len(got.Woken) > 0 { // a fair claim can fail after unparking jobs
		set.client.Wake(got.Woken...)
	}
	if err != nil {
		c.failed(claimCtx, &request, err)
		c.endTurn(&request, nil)
	} else {
		c.succeeded(&request, got, cmp.Or(polledAt, c.claimedAt))
		c.endTurn(&request, got)
		c.timeClaim(c.claimedAt - began)
		c.notBefore = c.claimedAt + c.linger(got, c.claimedAt-began)
		clear(got.Jobs) // c.memory reuses this slice, which must not keep the args alive
	}
	switch { // in a cluster, the fetchers of other nodes are next in line for free slots
	case c.part == nil:
	case err == nil:
		c.part.Claimed(c.claimedAt - began)
	default:
		c.part.Claimed(0)
		set.renewSoon() // a heartbeat shows whether the node is down
	}
	c.search.usesCursor.Store(c.search.cursor.Active())
	c.wakeups.empty.Store(err == nil && c.drained && len(got.Jobs) == 0 && request.Ranges == nil && len(request.Exclude) == 0)
	// Handovers may follow if the claim left no job that lacks only a slot: any that remain wait for a group or a limit.
	c.endClaim(err == nil && (c.drained || (got.NoneWaiting || got.QueueLimited) && !c.promote))
	c.startHeadScan(ctx)
}

// pollOrSend makes a claim, unless a poll shows that an empty queue still is. It then also returns the time of that poll.
func (c *claimer) pollOrSend(
	ctx context.Context, r *claim.Request, expectsJobs bool,
) (got *claim.Result, polledAt time.Duration, err error) {
	if !expectsJobs && c.wakeups.empty.Load() && r.Ranges == nil {
		if got, polledAt, err = c.poll(ctx, r); got != nil || err != nil {
			return got, polledAt, err
		}
	}
	got, err = c.sendInOrder(ctx, r)
	return got, 0, err
}

// sendInOrder makes a claim in the queue's order, which in a fair queue is by share.
func (c *claimer) sendInOrder(ctx context.Context, request *claim.Request) (*claim.Result, error) {
	if c.pool.Fair.Load() {
		c.pool.Shares.SetSlots(max(c.ownSlots(), 1))
		return c.pool.Shares.Claim(ctx, c.set.client.db, request, c.send)
	}
	return c.send(ctx, *request)
}

// consumeWakeups clears the reasons for the next claim, and decides whether it checks for due jobs. It reports whether there was
// any reason besides a poll.
func (c *claimer) consumeWakeups(now time.Duration) (expectsJobs bool) {
	woken := c.wakeups.woken.Swap(false) // before reading scheduled, because wake sets scheduled first
	scheduled, pollDue := c.wakeups.scheduled.Swap(false), c.wakeups.pollDue.Swap(false)
	if scheduled || pollDue || c.promoteIn(now) <= 0 {
		c.promote = true
	}
	expectsJobs = woken || scheduled || c.turn.ExpectsJobs(now)
	c.promote = c.turn.Begin(now, c.wakeups.promotedAt, c.set.config.PollInterval, c.promote)
	if c.promote && c.wakeups.dueAt.Swap(0) != 0 { // a claim returns the next due time, but a shared poll may predate the job
		return true
	}
	return expectsJobs
}

// request builds the next claim's request.
func (c *claimer) request(want int, now time.Duration) claim.Request {
	c.finishHeadScan() // after the wake-up is consumed, because a scan sends its result first
	c.excluded.expire(now)
	maxRows := c.size.Limit(maxClaim)
	limit := min(want, maxRows)
	if c.excluded.preview {
		limit = min(limit, maxPreview)
	}
	mean := time.Duration(c.prefetch.meanRun.Load())
	id := c.set.ID()
	assigned := c.set.assigned.Load()
	return claim.Request{
		WorkerID: id, Queue: c.queue, WorkKinds: assigned.claimWork, FinalizeKinds: assigned.claimFinalize, KindsOf: assigned.kindsOf(id),
		Limit: limit, MaxRows: maxRows, Promote: c.promote, Ranges: c.search.cursor.Ranges(),
		Exclude: c.avoided.appendTo(c.excluded.ids, now),
		Brief:   mean > 0 && mean <= briefJob && !c.pool.Fair.Load(), InWindow: c.windowLeft(now) > 0,
		MaxBytes: maxPrefetchBytes + c.slotCount()*tree.MaxArgsBytes, // the number to prefetch assumes jobs as small as the last ones
	}
}

// succeeded records the result of a claim and hands its jobs to the slots. The next poll interval counts from readAt.
func (c *claimer) succeeded(request *claim.Request, got *claim.Result, readAt time.Duration) {
	set := c.set
	set.logs.claimFailures.Recovered()
	set.held.Health.Succeeded(c.queue, len(got.Jobs))
	c.failures = 0
	if len(got.Jobs) > 0 || got.Promoted > 0 || got.More { // a claim that changed no rows does not test the batch size
		c.size.Grow(request.MaxRows)
	}
	if c.promote {
		c.wakeups.promotedAt = readAt
		if got.NoLease {
			set.renewSoon()
		}
		c.promote = got.Promoted >= request.Limit // a full batch was due, so there may be more
	}
	c.lastClaim.contended.Store(got.Contended)
	c.lastClaim.queueLimited.Store(got.QueueLimited)
	c.shareDueJobs(got)
	set.stats.Claimed(c.queue, got.Jobs)
	c.busyUntil = extendBusy(c.busyUntil, c.claimedAt, len(got.Jobs))
	c.dispatch(got.Jobs)
	if !request.InWindow {
		c.window = 0
	}
	c.window = c.window.After(request, got, set.held.GroupedIn(c.queue), c.slotCount())
	again := c.search.cursor.Claimed(got)
	c.drained = len(got.Jobs) < got.Asked && !c.promote && !got.More && !again
	if c.prefetch.burst += len(got.Jobs); c.drained {
		c.prefetch.burst = 0
	}
}

// linger returns how long the next claim waits. A fetcher that keeps up with a fast stream of inserts would otherwise
// make a small claim for each of them. It waits for as long as the last claim took, so a producer that waits for its
// jobs loses little: they have to be settled and replaced in that time.
func (c *claimer) linger(got *claim.Result, took time.Duration) time.Duration {
	if !c.drained || got.Contended || len(got.Jobs) < minStreamBatch {
		return 0
	}
	return max(0, min(took, c.set.config.Linger))
}

// failed backs off after a failed claim, so that an outage floods neither the database nor the log. The claim may have
// committed.
func (c *claimer) failed(ctx context.Context, request *claim.Request, err error) {
	set, cancelled := c.set, pgdb.IsStatementCancelled(err)
	c.search.cursor.Failed(claim.TimedOut(err))
	set.client.db.ResetAfterTimeout(err)
	set.requestReconcile()
	set.held.Health.Failed(c.queue, err)
	set.logs.claimFailures.Failed(err, "queue", c.queue)
	c.drained, c.promote = true, true // the retry must serve the wake-ups that this claim consumed
	delay := backoff.Jitter(backoff.Delay(minClaimBackoff, maxClaimBackoff, c.failures))
	if cancelled && request.MaxRows > 1 { // the server is up; make the next claim smaller
		c.size.Shrink(request.Limit)
	} else {
		c.failures++
	}
	c.notBefore = c.claimedAt + delay
	c.dueIn(delay)
	// A single cancellation is not enough, because the server may have been briefly slow.
	if pgdb.IsRejected(err) || cancelled && request.MaxRows == 1 && c.failures > 1 {
		c.excludeRejected(ctx, request, err)
	}
}
