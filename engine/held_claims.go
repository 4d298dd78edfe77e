package engine

import (
	"context"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/claim"
	"github.com/coppicehq/coppice/internal/store/control"
	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// heldClaims are the jobs that this worker holds: from the commit of a claim until its outcome is written, or
// until the claim is known to be lost.
type heldClaims struct {
	health claimHealth

	mu   sync.Mutex // protects following fields
	jobs map[tree.ID]heldClaim
	// superseded holds claims whose handlers are still running although this worker has claimed their jobs again.
	superseded map[jobsql.Fence]heldClaim
	grouped    map[string]*int // how many of jobs have a group, by queue
}

type heldClaim struct {
	seq     int64
	count   *int                    // its entry in grouped, if it has a group
	cancel  context.CancelCauseFunc // nil: no handler runs
	ctx     context.Context         //nolint:containedctx // the handler's, to detect one that ignores cancellation
	overdue uint8                   // how many times it was seen running after ctx ended
	ended   bool                    // the handler has ended; the outcome is not yet written
	// What to do with the job if it has not started yet.
	stop    bool // settle it as stopped
	release bool // release it
}

func newHeldClaims() *heldClaims {
	return &heldClaims{jobs: map[tree.ID]heldClaim{}, superseded: map[jobsql.Fence]heldClaim{}, grouped: map[string]*int{}}
}

// findLocked returns a claim, unless the worker holds its job under another number or not at all.
func (c *heldClaims) findLocked(f jobsql.Fence) (heldClaim, bool) {
	h, ok := c.jobs[f.ID]
	return h, ok && h.seq == f.Seq
}

func (c *heldClaims) deleteLocked(id tree.ID) {
	if len(c.grouped) > 0 && c.jobs[id].count != nil {
		*c.jobs[id].count--
	}
	delete(c.jobs, id)
}

// groupedIn returns the number of claims in a queue that have a group.
func (c *heldClaims) groupedIn(queue string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if count := c.grouped[queue]; count != nil {
		return *count
	}
	return 0
}

// take records claims and returns those that are new to this worker. Claims commit asynchronously, so a server crash
// can lose one. If this worker then claims the job again under the same number, it keeps the existing claim. A higher
// number means that the old claim was lost, so its handler is cancelled.
func (c *heldClaims) take(jobs []claim.Claim) []claim.Claim {
	c.mu.Lock()
	defer c.mu.Unlock()
	fresh := jobs[:0]
	for i := range jobs {
		j := &jobs[i]
		old, ok := c.jobs[j.ID]
		if ok && old.seq == j.Seq {
			continue
		}
		if ok && old.cancel != nil {
			old.cancel(ErrClaimLost)
			c.superseded[jobsql.Fence{ID: j.ID, Seq: old.seq}] = old
		}
		if ok {
			c.deleteLocked(j.ID)
		}
		h := heldClaim{seq: j.Seq}
		if j.Keys.Group != "" {
			if c.grouped[j.Queue] == nil {
				c.grouped[j.Queue] = new(int)
			}
			h.count = c.grouped[j.Queue]
			*h.count++
		}
		c.jobs[j.ID] = h
		fresh = append(fresh, *j)
	}
	return fresh
}

// disposition tells a slot what to do with a claim.
type disposition uint8

const (
	claimIgnore  disposition = iota // nothing: the claim is lost, or has run
	claimRun                        // run the handler
	claimStop                       // settle it as stopped
	claimRelease                    // release it
)

// start records that a slot has taken a claim and returns what the slot must do. The claim may already have been lost,
// or may already have run: it is handed out twice if it was presumed lost and then made again under the same number.
func (c *heldClaims) start(ctx context.Context, f jobsql.Fence, cancel context.CancelCauseFunc) disposition {
	c.mu.Lock()
	defer c.mu.Unlock()
	h, ok := c.findLocked(f)
	if !ok || h.cancel != nil || h.ended {
		return claimIgnore
	}
	next := claimRun
	switch {
	case h.stop:
		next, h.ended = claimStop, true
	case h.release:
		next, h.ended = claimRelease, true
	default:
		h.cancel, h.ctx = cancel, ctx
	}
	c.jobs[f.ID] = h
	return next
}

// begin records the context of the handler that is about to run. It returns false if the job was put on hold or the
// claim was lost since start; the job must then be released.
func (c *heldClaims) begin(ctx context.Context, f jobsql.Fence) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	h, ok := c.findLocked(f)
	if !ok || h.release {
		return false
	}
	h.ctx = ctx
	c.jobs[f.ID] = h
	return true
}

// apply applies directives atomically. It cancels running handlers that were asked to stop, and prevents stopped or
// held jobs from starting.
func (c *heldClaims) apply(directives []control.Directive) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range directives {
		h, ok := c.findLocked(d.Fence)
		if !ok {
			continue
		}
		switch {
		case d.Closing == "":
			h.release = d.Held
		case h.cancel != nil:
			h.cancel(stopError(d))
		default:
			h.stop = true
		}
		c.jobs[d.ID] = h
	}
}

// finish records that the handler has ended; the claim is held until its outcome is written.
func (c *heldClaims) finish(f jobsql.Fence) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h, ok := c.findLocked(f)
	if !ok {
		delete(c.superseded, f)
		return
	}
	h.cancel, h.ctx, h.ended = nil, nil, true
	c.jobs[f.ID] = h
}

// forget drops a claim for which no outcome will be written.
func (c *heldClaims) forget(f jobsql.Fence) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.findLocked(f); ok {
		c.deleteLocked(f.ID)
	}
}

// drop forgets claims whose outcomes are written.
func (c *heldClaims) drop(outcomes []settle.Outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range outcomes {
		if _, ok := c.findLocked(outcomes[i].Fence); ok {
			c.deleteLocked(outcomes[i].ID)
		}
	}
}

// loseAll gives up every claim, because other workers have taken the jobs or will. Jobs that have not started never
// will. A running job stays in the map until its handler returns, even if the handler ignores its context: if the lease
// turns out to be valid, the job must not be released and run twice at once. A finished job stays until the database
// has accepted or rejected its outcome.
func (c *heldClaims) loseAll(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, h := range c.jobs {
		switch {
		case h.cancel != nil:
			h.cancel(cause)
		case !h.ended:
			c.deleteLocked(id)
		}
	}
}

// open lists the claims whose handlers run, or have yet to start.
func (c *heldClaims) open() []jobsql.Fence {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []jobsql.Fence
	for id, h := range c.jobs {
		if !h.ended {
			out = append(out, jobsql.Fence{ID: id, Seq: h.seq})
		}
	}
	return out
}

// lose gives up claims that no longer exist in the database, because a restore made the finalizer wait again or the job
// was taken from this worker. Their handlers are cancelled, and jobs that have not started never will.
func (c *heldClaims) lose(gone ...jobsql.Fence) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range gone {
		h, ok := c.findLocked(f)
		if !ok || h.ended {
			continue
		}
		if h.cancel != nil {
			h.cancel(ErrClaimLost)
		} else {
			c.deleteLocked(f.ID)
		}
	}
}

// unwritten returns the number of finished jobs whose outcomes are not yet written.
func (c *heldClaims) unwritten() (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range c.jobs {
		if h.ended {
			n++
		}
	}
	return n
}

// holds reports whether the worker knows of this claim.
func (c *heldClaims) holds(f jobsql.Fence) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.findLocked(f)
	return ok
}

// ignoringCancellation returns the contexts that had already ended at the previous call and whose handlers are still running. Each
// is returned only once.
func (c *heldClaims) ignoringCancellation() (out []context.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	check := func(h heldClaim) heldClaim {
		if h.cancel == nil || h.overdue > 1 || h.ctx.Err() == nil {
			return h
		}
		if h.overdue++; h.overdue > 1 {
			out = append(out, h.ctx)
		}
		return h
	}
	for id, h := range c.jobs {
		c.jobs[id] = check(h)
	}
	for f, h := range c.superseded {
		c.superseded[f] = check(h)
	}
	return out
}

// running returns the job id of each running handler, in ascending order. An id can appear more than once.
func (c *heldClaims) running() []tree.ID {
	c.mu.Lock()
	defer c.mu.Unlock()
	var ids []tree.ID
	for id, h := range c.jobs {
		if h.cancel != nil {
			ids = append(ids, id)
		}
	}
	for f := range c.superseded {
		ids = append(ids, f.ID)
	}
	slices.Sort(ids)
	return ids
}
