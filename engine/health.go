package engine

import (
	"errors"
	"fmt"
	"time"
)

// Health describes the state of a worker.
type Health struct {
	// Working is true from the end of Start until Stop is called.
	Working bool
	// LeaseLeft is the time until other workers may take this one's jobs if the database stops responding now. If it is
	// zero or negative, they already may.
	LeaseLeft time.Duration
	// Listening is true if wake-ups are being received. Otherwise jobs are found by polling, as with PollOnly.
	Listening bool
	// Stuck lists the queues whose next claim is long overdue, sorted by name. An empty, paused or busy queue is not
	// stuck.
	Stuck []string
	// ClaimErr is why the worker cannot claim jobs from one of its queues, or nil. It is set after three failed claims in
	// a row, and at once if the worker cannot read a job; then it stays until a claim of that queue returns jobs.
	ClaimErr error
	// Running is the number of handlers that run, or are about to.
	Running int
	// Unwritten is the number of jobs that have ended but whose outcomes are not in the database yet.
	Unwritten int
	// Down names the nodes of a cluster on which the worker has no lease, or has just failed to renew it. They do not count for
	// Listening and ClaimErr, and LeaseLeft is the longest of any node, so Err is nil while the worker can serve the others.
	Down []string
}

// Err returns the reason that the worker cannot work, or nil. Use it for readiness probes. For liveness probes, check
// only Stuck, since restarting the process does not fix a database outage.
func (h Health) Err() error {
	if !h.Working {
		return errors.New("coppice: the worker has not started, or is stopping")
	}
	var errs []error
	if h.LeaseLeft <= 0 {
		errs = append(errs, errors.New("coppice: the worker's lease has expired: the database has not responded in time"))
	}
	if len(h.Stuck) > 0 {
		errs = append(errs, fmt.Errorf("coppice: claiming has stalled in the queues %q", h.Stuck))
	}
	return errors.Join(append(errs, h.ClaimErr)...)
}

// Health returns the state of the worker, without a query. It is safe for concurrent use.
func (w *Worker) Health() Health {
	if w.onNodes.Load() {
		h := w.env.nodes.health()
		h.Working = !w.env.stopping.Load()
		return h
	}
	held := w.env.held
	h := Health{
		Listening: w.fetchers.listening.Load(), Stuck: w.fetchers.stuck(),
		Running: len(held.Running()), Unwritten: held.Unwritten(), ClaimErr: held.Health.Err(),
	}
	if h.ClaimErr == nil {
		h.ClaimErr = w.runner.circuits.StartErr()
	}
	if expiry := time.Duration(w.lease.expiresAt.Load()); expiry != 0 {
		h.Working, h.LeaseLeft = !w.env.stopping.Load(), expiry-w.env.sinceStart()
	}
	return h
}

// stuckThreshold returns a duration longer than any claim can take, including its timeout and the waits before it.
func (c *WorkerConfig) stuckThreshold() time.Duration {
	return c.callTimeout(maxTimeoutDoublings) + c.Lease
}
