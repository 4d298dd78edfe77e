package engine

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const (
	// claimRetry is how long a lane waits after a claim failed, twice as long with every further failure.
	claimRetry = 100 * time.Millisecond
	// maxClaimRetry bounds that.
	maxClaimRetry = 5 * time.Second
	// stuckAfter is how long what was claimed ahead may wait with no slot beginning anything.
	stuckAfter = time.Second
	// passEvery is how often a lane that claims nothing passes on room at most; askEvery, for each lane, if that is longer.
	passEvery = 50 * time.Millisecond
)

// claimer is the state of a lane's claiming goroutine.
type claimer struct {
	*lane
	dry       bool // the last claim brought less than asked for
	promote   bool // look for due jobs with the next claim
	keyed     bool // the last claim found jobs with keys
	flowing   bool // and as many as it wanted
	cursor    cursor
	buffer    []store.Claim   // the memory of the last claim, for the next
	polled    time.Duration   // since the worker's start: the last claim
	promoted  time.Duration   // since the worker's start: the last look for due jobs
	passed    time.Duration   // since the worker's start: the last look for room to pass on
	failures  int             // claims that failed in a row
	restTill  time.Duration   // since the worker's start: the database is left alone until then
	size      store.BatchSize // how many rows a statement of a claim may change
	begun     int64           // jobs begun when that number last changed
	begunAt   time.Duration   // since the worker's start: when it did
	except    []tree.ID       // jobs that the database does not let be claimed
	asideTill time.Duration   // since the worker's start: until then claims pass them by
}

// isDue reports whether a scheduled job is due by what is known, or the poll interval is over. A lane that is
// never dry looks for due jobs all the same, once an interval.
func (c *claimer) isDue() bool {
	now := c.worker.sinceStart()
	due := time.Duration(c.dueAt.Load())
	return (due != 0 && due <= now) || now-c.promoted >= c.worker.config.PollInterval
}

// wait sleeps until something changes: a wake-up, a free slot, a due job, the poll interval.
func (c *claimer) wait(ctx context.Context, full bool) {
	now := c.worker.sinceStart()
	d := c.promoted + c.worker.config.PollInterval - now
	if due := time.Duration(c.dueAt.Load()); due != 0 {
		d = min(d, due-now)
	}
	if full {
		d = c.passIn(now)
	}
	if len(c.work) > 0 {
		d = min(d, stuckAfter)
	}
	if !full {
		d = min(d, c.cursor.overIn(now))
	}
	if c.restTill > now {
		d = c.restTill - now
	}
	t := time.NewTimer(max(d, 0))
	defer t.Stop()
	c.busySince.Store(0)
	select {
	case <-ctx.Done():
	case <-c.signal:
	case <-t.C:
	}
}

// passIn is how long a full lane waits until it looks for room to pass on: a claim does that too.
func (c *claimer) passIn(now time.Duration) time.Duration {
	every := c.worker.config.PollInterval
	if c.mayPassOn.Load() {
		every = min(every, max(passEvery, time.Duration(len(c.worker.lanes))*askEvery)) // every insert tells, also while all slots are taken
	}
	return max(c.polled, c.passed) + every - now
}

// passOn lets jobs of other queues have the room in groups and limits that jobs of this one have left. Those who look at the marks of a queue are
// its claims, and a lane whose slots are taken, or whose queue is paused, makes none, for hours perhaps.
func (c *claimer) passOn(ctx context.Context) {
	now := c.worker.sinceStart()
	if c.passIn(now) > 0 || now < c.restTill {
		return
	}
	c.mayPassOn.Store(false)
	limited, cancel := context.WithTimeout(ctx, c.worker.config.patience(0))
	defer cancel()
	woken, err := c.worker.client.store.PassOnCapacity(limited, c.queue)
	if c.passed = c.worker.sinceStart(); err != nil {
		return // the next look finds what there is
	}
	if len(woken) > 0 {
		c.worker.client.Wake(woken...)
	}
}

// claim takes as many jobs as are wanted, or as one claim may take, and hands them to the slots.
func (c *claimer) claim(ctx context.Context, want int) {
	w := c.worker
	c.busySince.Store(0)
	select {
	case w.turns <- struct{}{}:
		defer func() { <-w.turns }()
	case <-ctx.Done():
		return
	}
	c.busySince.Store(int64(w.sinceStart()))
	due := c.isDue()
	c.woken.Store(false) // before scheduled is read, which wake sets first
	if c.scheduled.Swap(false) || due {
		c.promote = true
	}
	if c.promote {
		c.dueAt.Store(0) // the claim answers what comes next
	}
	started := w.sinceStart()
	if started >= c.asideTill {
		c.except = nil
	}
	most := c.size.Of(maxClaim)
	n := min(want, most)
	request := store.ClaimRequest{
		WorkerID: w.ID(), Queue: c.queue, Limit: n, Most: most, Free: c.free(), Keyed: c.keyed, Flowing: c.flowing, Buffer: c.buffer, Except: c.except,
		WorkKinds: w.workKinds, FinalizeKinds: w.finalizeKinds, Within: c.cursor.ranges(started, &c.known), Promote: c.promote,
	}
	c.claiming <- struct{}{}
	defer func() { <-c.claiming }()
	// A claim is never cut short by Stop: its commit might land all the same, with nobody to know of it. One that takes too long may
	// have been made too; giveBackUnknown finds its jobs.
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), w.config.patience(c.failures))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(w.config.patience(0), cancel) })() // Stop does not wait for what failures have made of it
	got, err := w.client.store.Claim(limited, request)
	c.polled, c.buffer = w.sinceStart(), nil
	defer c.sendScout(ctx)
	if err != nil {
		c.known.add(c.cursor.told)
		c.cursor.failed(store.IsStatementCancelled(err) || errors.Is(err, context.DeadlineExceeded), c.polled, c.polled-started)
		c.failed(err, n)
		if store.IsRefused(err) || store.IsStatementCancelled(err) && most == 1 && c.failures > 1 { // the server may have been slow for a moment
			c.putAside(limited, request, err)
		}
		return
	}
	if len(got.Jobs) > 0 || got.Due > 0 || got.More { // one that changes nothing says nothing of how long rows take
		c.size.Through(most)
	}
	c.claimed(got, n, started)
	if len(got.Jobs) > 0 || !due { // a lane whose poll finds nothing keeps no memory
		clear(got.Jobs) // lets go of args
		c.buffer = got.Jobs
	}
}

// claimed notes what a claim for n jobs, begun at the given time since the worker's start, says about the next one, and
// hands its jobs to the slots.
func (c *claimer) claimed(got *store.Claimed, n int, started time.Duration) {
	w := c.worker
	w.claimFailures.Recovered()
	c.failures = 0
	if c.promote {
		c.promoted = c.polled
		if got.NoLease {
			w.renewSoon()
		}
		c.promote = got.Due >= n // a full batch came due: there are more
	}
	if got.NextDue >= 0 { // a token comes whether or not due jobs were looked for
		c.dueIn(got.NextDue)
	}
	c.keyed, c.flowing = got.Keyed, got.Flowing
	c.careful.Store(got.Careful)
	if len(got.Woken) > 0 {
		w.client.Wake(got.Woken...)
	}
	c.handOut(got.Jobs)
	c.dry = len(got.Jobs) < got.Asked && !c.promote && !got.More && len(c.cursor.told) < maxKnown
	if got.Keyed {
		c.cursor.till = 0 // a careful claim always looks everywhere
		c.cursor.scout.end()
		return
	}
	c.known.add(c.cursor.missed(got.Jobs, got.Asked))
	c.cursor.took(got.Jobs, got.Asked, c.polled, c.polled-started)
}

// free is how many slots are free, as store.ClaimRequest has it: 0 would mean any number.
func (c *claimer) free() int {
	if free := c.slots - int(c.held.Load()); free > 0 {
		return free
	}
	return -1
}

// failed rests after a claim that the database did not answer, so that neither it nor the log is flooded while it
// is away. What came of the claim is unknown.
func (c *claimer) failed(err error, n int) {
	w := c.worker
	w.client.unanswered(err)
	w.claimFailures.Failed(err, "queue", c.queue)
	c.dry, c.promote = true, true
	rest := min(claimRetry<<min(c.failures, 10), maxClaimRetry)
	if store.IsStatementCancelled(err) && c.size.Of(maxClaim) > 1 { // it does answer, and the next claim is smaller
		c.size.CutOff(n)
	} else {
		c.failures++
	}
	c.restTill = c.polled + rest/2 + rand.N(rest)
	c.dueIn(c.restTill - c.polled)
}

// putAside has the next claims pass by the jobs for which the database refused one, as outcomes are put aside that it refuses: they would keep
// their whole queue from being worked on.
func (c *claimer) putAside(ctx context.Context, r store.ClaimRequest, why error) {
	ids, err := c.worker.client.store.Unclaimable(ctx, r)
	if err != nil || len(ids) == 0 {
		return
	}
	if len(c.except) == 0 {
		c.asideTill = c.polled + asideFor
	}
	c.except = slices.Concat(c.except, ids)
	c.worker.refusedClaims.Failed(why, "queue", c.queue, "jobs", len(ids), "first", int64(ids[0]))
}

// shed gives back what was claimed ahead when no slot has begun a job for a while: the jobs turned out to be longer
// than those before them, and others may have slots free. Until short jobs have run again nothing is claimed ahead.
func (c *claimer) shed() {
	now := c.worker.sinceStart()
	if n := c.started.Load(); n != c.begun || len(c.work) == 0 {
		c.begun, c.begunAt = n, now
		return
	}
	if now-c.begunAt < c.worker.shedAfter {
		return
	}
	c.meanRun.Store(max(c.meanRun.Load(), int64(stuckAfter)))
	c.releaseAhead()
}

func (c *claimer) handOut(jobs []store.Claim) {
	fresh := c.worker.held.take(jobs)
	now, size := time.Now(), 0
	c.held.Add(int64(len(fresh)))
	if len(c.work) == 0 {
		c.begun, c.begunAt = c.started.Load(), c.polled
	}
	for _, claim := range fresh { // each in memory of its own: one that runs for hours would keep that of all
		claim.TakenAt = now
		size += len(claim.Args)
		c.work <- &claim
	}
	if len(fresh) > 0 {
		c.argSize.Store(int64(size / len(fresh)))
	}
}
