package engine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

const (
	// claimRetry is how long a lane waits after a failed claim. It doubles with each further failure.
	claimRetry = 100 * time.Millisecond
	// maxClaimRetry caps that delay.
	maxClaimRetry = 5 * time.Second
	// maxPreview bounds a claim whose jobs are read before they are claimed.
	maxPreview = 100
	// maxUnreadable bounds the unreadable jobs that claims skip. With more, the lane does not claim.
	maxUnreadable = 1_000
	// defaultPrefetchTimeout is how long prefetched jobs may wait while no slot starts a job.
	defaultPrefetchTimeout = time.Second
	// passEvery is the minimum interval at which wake-ups make a full lane pass on capacity. If pollIntervalPerQueue times the
	// number of lanes is longer, that applies instead.
	passEvery = 50 * time.Millisecond
)

// claimer is the state of a lane's claiming goroutine.
type claimer struct {
	*fetcher
	dry        bool // the last claim returned fewer jobs than requested
	promote    bool // look for due jobs with the next claim
	keyed      bool // the last claim found jobs with keys
	flowing    bool // it also returned as many jobs as requested
	cursor     cursor
	polled     time.Duration   // since the worker's start: the last claim
	promoted   time.Duration   // since the worker's start: the last check for due jobs
	passed     time.Duration   // since the worker's start: the last check for capacity to pass on
	failures   int             // claims that failed in a row
	restTill   time.Duration   // since the worker's start: the end of the backoff after a failure
	size       store.BatchSize // how many rows a statement of a claim may change
	begun      int64           // the last observed value of lane.started
	begunAt    time.Duration   // since the worker's start: when begun was set
	except     []tree.ID       // jobs that cannot be claimed or read
	preview    bool            // read jobs before claiming them, until a claim returns jobs
	unreadable bool            // except has jobs that cannot be read
	asideTill  time.Duration   // since the worker's start: claims skip those jobs until then
}

// passOn lets jobs of other queues use the group and limit capacity that this queue's jobs have freed. Claims normally
// consume a queue's marks, but a lane that is full or paused may not claim for hours.
func (c *claimer) passOn(ctx context.Context) {
	now := c.set.sinceStart()
	if c.passIn(now) > 0 || now < c.restTill {
		return
	}
	c.mayUnpark.Store(false)
	limited, cancel := context.WithTimeout(ctx, c.set.config.callTimeout(0))
	defer cancel()
	woken, err := c.set.client.store.PassOnCapacity(limited, c.queue)
	if c.passed = c.set.sinceStart(); err != nil {
		return // the next check catches up
	}
	if len(woken) > 0 {
		c.set.client.Wake(woken...)
	}
}

// claim claims up to want jobs, within the size limit of one claim, and hands them to the slots.
func (c *claimer) claim(ctx context.Context, want int) {
	w := c.set
	c.busySince.Store(0)
	select {
	case w.claimLimit <- struct{}{}:
		defer func() { <-w.claimLimit }()
	case <-ctx.Done():
		return
	}
	c.busySince.Store(int64(w.sinceStart()))
	due := c.isDue()
	c.woken.Store(false) // before reading scheduled, because wake sets scheduled first
	if c.scheduled.Swap(false) || due {
		c.promote = true
	}
	started := w.sinceStart()
	if started >= c.asideTill {
		c.except, c.preview, c.unreadable = nil, c.preview || c.unreadable, false
	}
	most := c.size.Of(maxClaim)
	n := min(want, most)
	if c.preview {
		n = min(n, maxPreview)
	}
	request := store.ClaimRequest{
		WorkerID: w.ID(), Queue: c.queue, Limit: n, Most: most, Free: c.free(), Keyed: c.keyed, Flowing: c.flowing, Except: c.except,
		WorkKinds: w.workKinds, FinalizeKinds: w.finalizeKinds, Within: c.cursor.ranges(started, &c.known), Promote: c.promote,
		UnparkedFor: c.cursor.unparkedFor(started), PastBlocked: c.cursor.blocked(started),
		MaxBytes: maxPrefetchBytes + c.slots*tree.MaxArgsBytes, // the number to prefetch assumes jobs as small as the last ones
	}
	c.cursor.due.apply(&request)
	if c.promote = request.Promote; c.promote {
		c.dueAt.Store(0) // the claim returns the next due time
	}
	c.claiming <- struct{}{}
	defer func() { <-c.claiming }()
	// Stop does not interrupt a claim, because it might still commit without the worker knowing. A claim that times out
	// may also have committed; the reconciler finds its jobs.
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), w.config.callTimeout(c.failures))
	defer cancel()
	// Stop waits only for the initial timeout, not for one extended by failures.
	defer context.AfterFunc(ctx, func() { time.AfterFunc(w.config.callTimeout(0), cancel) })()
	got, err := c.send(limited, request)
	c.polled = w.sinceStart()
	defer c.sendScout(ctx)
	if err != nil {
		c.known.add(c.cursor.told)
		c.cursor.failed(store.IsStatementCancelled(err) || errors.Is(err, context.DeadlineExceeded), c.polled, c.polled-started)
		c.failed(err, n)
		if store.IsRefused(err) || store.IsStatementCancelled(err) && most == 1 && c.failures > 1 {
			// A single cancellation is not enough, because the server may have been briefly slow.
			c.putAside(limited, request, err)
		}
		return
	}
	if len(got.Jobs) > 0 || got.Due > 0 || got.More { // a claim that changed no rows does not test the batch size
		c.size.Through(most)
	}
	c.cursor.due.took(&request, got)
	c.claimed(got, n, started)
}

// send makes a claim. A claim that cannot be read still commits and keeps its jobs from other workers, so after one the
// lane checks that it can read the next jobs, and skips those that it cannot.
func (c *claimer) send(ctx context.Context, r store.ClaimRequest) (*store.Claimed, error) {
	s := c.set.client.store
	if c.preview {
		found, err := s.Unreadable(ctx, r)
		if err != nil && !store.IsUnencodable(err) { // which rolls a claim back, and putAside handles it
			return nil, err
		}
		if len(found) > 0 {
			c.skipUnreadable(found...)
			return nil, fmt.Errorf("claim from queue %q: %w", c.queue, found[0])
		}
	}
	got, err := s.Claim(ctx, r)
	if unreadable := (*store.UnreadableError)(nil); errors.As(err, &unreadable) {
		c.skipUnreadable(unreadable)
	} else if err == nil && len(got.Jobs) > 0 {
		c.preview = false
	}
	return got, err
}

func (c *claimer) skipUnreadable(jobs ...*store.UnreadableError) {
	c.preview, c.unreadable = true, true
	if len(c.except) == 0 {
		c.asideTill = c.set.sinceStart() + rejectedRetry
	}
	for _, job := range jobs {
		if job.ID != 0 && len(c.except) < maxUnreadable {
			c.except = append(c.except, job.ID)
		}
	}
}

// claimed updates the claimer's state after a claim for n jobs and hands the jobs to the slots. started is when the
// claim began, relative to the worker's start.
func (c *claimer) claimed(got *store.Claimed, n int, started time.Duration) {
	w := c.set
	w.logs.claimFailures.Recovered()
	w.held.health.succeeded(c.queue, len(got.Jobs))
	c.failures = 0
	if c.promote {
		c.promoted = c.polled
		if got.NoLease {
			w.renewSoon()
		}
		c.promote = got.Due >= n // a full batch came due: there are more
	}
	if got.NextDue >= 0 { // a rate limit's next token is reported even without a check for due jobs
		c.dueIn(got.NextDue)
	}
	c.keyed, c.flowing = got.Keyed, got.Flowing
	c.exact.Store(got.Careful)
	if len(got.Woken) > 0 {
		w.client.Wake(got.Woken...)
	}
	c.handOut(got.Jobs)
	missed := c.cursor.missed(got)
	moreKnown := len(c.cursor.told) == maxKnown && len(missed) < maxKnown
	c.dry = len(got.Jobs) < got.Asked && !c.promote && !got.More && !moreKnown
	if got.Limited {
		c.dry = c.dry && !c.cursor.behind(started)
		c.cursor.suspend()
		return
	}
	c.known.add(missed)
	c.cursor.took(got, started, c.polled)
	if c.cursor.passed.ID != 0 && !c.cursor.blocked(started) { // the job may hide others until a claim looks past it
		c.dueIn(lateness)
	}
}

// free returns the number of free slots for store.ClaimRequest. It returns -1 for none, because 0 means unlimited.
func (c *claimer) free() int {
	if free := c.slots - int(c.held.Load()); free > 0 {
		return free
	}
	return -1
}

// failed backs off after a failed claim, so that an outage floods neither the database nor the log. The claim's outcome
// is unknown.
func (c *claimer) failed(err error, n int) {
	w := c.set
	w.client.resetOnTimeout(err)
	w.doubtClaims()
	w.held.health.failed(c.queue, err)
	w.logs.claimFailures.Failed(err, "queue", c.queue)
	c.dry, c.promote = true, true
	rest := min(claimRetry<<min(c.failures, 10), maxClaimRetry)
	if store.IsStatementCancelled(err) && c.size.Of(maxClaim) > 1 { // the server is up; make the next claim smaller
		c.size.CutOff(n)
	} else {
		c.failures++
	}
	c.restTill = c.polled + rest/2 + rand.N(rest)
	c.dueIn(c.restTill - c.polled)
}

// putAside finds the jobs that made the database refuse a claim and excludes them from the next claims, as the settler
// does with refused outcomes. They would otherwise block their whole queue.
func (c *claimer) putAside(ctx context.Context, r store.ClaimRequest, why error) {
	ids, err := c.set.client.store.Unclaimable(ctx, r)
	if err != nil || len(ids) == 0 {
		return
	}
	if len(c.except) == 0 {
		c.asideTill = c.polled + rejectedRetry
	}
	c.except = slices.Concat(c.except, ids)
	c.set.logs.rejectedClaims.Failed(why, "queue", c.queue, "jobs", len(ids), "first", int64(ids[0]))
}
