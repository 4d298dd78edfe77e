package work

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// ClaimRequest is the content of a claim.
type ClaimRequest struct {
	Cursor string        // of the last response that the worker received
	Limit  int           // how many jobs it can start
	Wait   time.Duration // how long to wait for one

	// DeferStart means that the worker reports the start of the jobs that a crash would dead-letter.
	DeferStart bool
	// StillAllowed reports whether the caller may have jobs that were found after a wait.
	StillAllowed func(context.Context) bool
}

// outlook says when a search that found nothing should be repeated.
type outlook struct {
	again    bool          // look at all queues again without waiting for a wake-up
	advanced bool          // it completed groups or released jobs, so the next need not back off
	due      time.Duration // until a job may be due; negative: unknown
}

func (o *outlook) dueIn(d time.Duration) {
	if d >= 0 && (o.due < 0 || d < o.due) {
		o.due = d
	}
}

// search is a claim request in progress.
type search struct {
	*Router
	outlook // of the last round
	request ClaimRequest
	cursors cursors
	waiters map[*Service]*waiter
	signal  chan struct{} // of all waiters
	idle    bool          // the next round of all queues is only a poll: no job is known to be due by then
}

// Claim returns the jobs of the worker's last claim unless the cursor acknowledges it, and otherwise new ones, from one node.
// It waits for them without a connection, until the wait is over, ctx ends or the server shuts down. Errors: [remote.ErrGone],
// [ErrLeaseExpired].
func (r *Router) Claim(ctx context.Context, c Caller, request ClaimRequest) (view.Claimed, error) {
	writing := cluster.Writing(ctx)
	rows, w, err := r.rows(writing, c)
	if err != nil {
		return view.Claimed{}, err
	}
	s := &search{
		Router: r, request: request, cursors: parseCursors(request.Cursor), waiters: map[*Service]*waiter{}, signal: make(chan struct{}, 1),
	}
	defer func() {
		for service, waiter := range s.waiters {
			service.wakeups.remove(waiter)
		}
	}()
	end, interval := time.Now().Add(request.Wait), max(r.PollInterval, time.Duration(len(w.Queues))*pollPerQueue)
	var pollAt time.Time
	for rounds, hurried := 0, 0; ; rounds++ {
		all := !time.Now().Before(pollAt)
		if all {
			pollAt = time.Now().Add(interval)
		}
		switch found, err := s.round(writing, rows, all); {
		case err != nil:
			return view.Claimed{}, err
		case found != nil && rounds > 0:
			return s.respondIfAllowed(ctx, c, found)
		case found != nil:
			return view.Claimed{Cursor: s.cursors.String(), Jobs: found.jobs}, nil
		}
		s.idle = s.idle || all
		if s.advanced && time.Since(end) < r.PollInterval {
			hurried = 0
		}
		if s.again {
			s.dueIn(backoff.Delay(minRetryDelay, maxRetryDelay, hurried))
			hurried++
		} else {
			hurried = 0
		}
		if at := time.Now().Add(s.due); s.due >= 0 && at.Before(pollAt) {
			pollAt, s.idle = at, false
		}
		// Even without a wait, report an empty queue only if it is.
		if !s.sleep(ctx, pollAt, end, s.again && hurried < maxPasses) {
			return view.Claimed{Cursor: s.cursors.String(), Jobs: []view.ClaimedJob{}}, nil
		}
		if rows, _, err = r.rows(context.WithoutCancel(writing), Caller{Name: Name{w.ID, w.CreatedAt, c.Nodes}}); err != nil {
			return view.Claimed{}, err
		}
	}
}

// round tries the nodes in turn, with all queues or those that were woken. It returns the first pass that has jobs, or nil.
func (s *search) round(ctx context.Context, rows []row, all bool) (*poll, error) {
	s.outlook = outlook{due: -1}
	turns := slices.SortedStableFunc(slices.Values(rows), func(a, b row) int { return s.rank(a) - s.rank(b) })
	for i, w := range turns {
		if w.Err != nil {
			continue
		}
		p := &poll{
			Service: s.On(w.Node), worker: w.Value, cursor: s.cursors.byNode[w.Node.Number], limit: s.request.Limit,
			deferStart: s.request.DeferStart, interval: s.PollInterval,
			shared: len(rows) > 1, busyElsewhere: s.busyElsewhere(ctx, w, rows),
		}
		queues := s.woken(p)
		if all {
			p.idle = s.idle && len(queues) == 0
			queues = w.Value.Queues
		}
		jobs, err := cluster.Call(context.WithoutCancel(ctx), w.Node, func() ([]view.ClaimedJob, error) { return p.pass(ctx, queues) })
		if err != nil && !errors.Is(err, errDraining) {
			turns[i].Err = err
			continue
		}
		s.again, s.advanced = s.again || p.again, s.advanced || p.advanced
		if err != nil {
			s.due = claim.ReservedPoll
			break
		}
		s.dueIn(p.due)
		s.cursors.set(w.Node.Number, p.cursor)
		if len(jobs) > 0 {
			s.cursors.last, p.jobs = w.Node.Number, jobs
			return p, nil
		}
		if p.reserved {
			break
		}
	}
	return nil, verdict(s.Router, turns)
}

// rank orders the nodes: one that has reserved the worker, one whose last response was lost, and then by turns.
func (s *search) rank(w row) int {
	switch {
	case w.Err != nil, w.Value.Reserved:
		return 0
	case w.Value.Unacked && w.Value.Cursor != s.cursors.byNode[w.Node.Number]:
		return 1
	case w.Node.Number > s.cursors.last:
		return 2
	}
	return 3
}

// woken returns the queues that were woken on a node since its last pass. The first call begins to listen, so that no insert is
// missed.
func (s *search) woken(p *poll) []string {
	if waiter := s.waiters[p.Service]; waiter != nil {
		return p.wakeups.take(waiter)
	}
	if s.request.Wait > 0 {
		s.waiters[p.Service] = p.wakeups.add(p.worker.Queues, s.signal)
	}
	return p.worker.Queues
}

// busyElsewhere reports whether a job that has reserved the worker on one node must wait for its jobs on the others.
func (s *search) busyElsewhere(ctx context.Context, reserved row, rows []row) bool {
	if len(rows) == 1 || !reserved.Value.Reserved {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, rowTimeout)
	defer cancel()
	if waits, err := claim.MayDrain(ctx, reserved.Node.DB, reserved.Value.ID); err != nil || !waits {
		return false
	}
	held := onRows(ctx, s.Router, rows, func(node *Service, w row) ([]jobsql.Fence, error) { return node.held(ctx, w.Value) })
	return slices.ContainsFunc(held, func(h cluster.Result[[]jobsql.Fence]) bool {
		return h.Node.Number != reserved.Node.Number && len(h.Value) > 0
	})
}

// respondIfAllowed returns the jobs, unless the caller has lost its rights during the wait. Its next request learns why.
func (s *search) respondIfAllowed(request context.Context, c Caller, p *poll) (view.Claimed, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(request), s.timeout)
	defer cancel()
	if s.request.StillAllowed(ctx) && c.Check(ctx, p.db, p.worker) == nil {
		return view.Claimed{Cursor: s.cursors.String(), Jobs: p.jobs}, nil
	}
	var err error
	if p.cursor != p.worker.Cursor { // else they are being sent again, and may be running
		fence := func(j view.ClaimedJob) jobsql.Fence { return jobsql.Fence{ID: j.ID, Seq: j.Claim} }
		err = p.release(ctx, p.worker, pgdb.Column(p.jobs, fence))
	}
	return view.Claimed{Cursor: s.request.Cursor, Jobs: []view.ClaimedJob{}}, err
}

// sleep waits for a wake-up or until pollAt, and reports whether to search again. Unless insist is set, it gives up at end.
func (s *search) sleep(ctx context.Context, pollAt, end time.Time, insist bool) bool {
	s.sleeping.Add(1)
	defer s.sleeping.Add(-1)
	signal := s.signal
	if insist {
		signal = nil
	} else if end.Before(pollAt) {
		pollAt = end
	}
	select {
	case <-signal:
	case <-time.After(time.Until(pollAt)):
	case <-ctx.Done():
		return false
	case <-s.life.Done():
		return false
	}
	return insist || time.Now().Before(end)
}
