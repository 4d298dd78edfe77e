package engine

import "time"

// BeatSoon has the worker renew its lease now, and do what is due with every beat: no test need have a lease so short that a busy machine loses it.
func (w *Worker) BeatSoon() { w.renewSoon() }

// DoubtClaims does what a failed claim does for the worker's next comparison of its claims with the database's.
func (w *Worker) DoubtClaims() { w.doubtClaims() }

// RestComparisons pretends that the last such comparison took an hour. The worker must not have started.
func (w *Worker) RestComparisons() { w.comparisons.began = -time.Hour }

// Lapse cancels the handlers as a lease does that could not be renewed.
func (w *Worker) Lapse() { w.held.loseAll(errLapsed) }

// AdvanceClock moves the worker's monotonic clock forward. None of its goroutines may be running yet.
func (w *Worker) AdvanceClock(d time.Duration) { w.born = w.born.Add(-d) }

// FetchAhead has the worker take the jobs of a queue for short ones, and keep what it claims ahead however long its slots are busy. It may hold no job yet.
func (w *Worker) FetchAhead(queue string) {
	w.shedAfter = time.Hour
	w.lanes[queue].meanRun.Store(int64(time.Microsecond))
}

// Telling reports whether a goroutine sends wake-ups.
func (c *Client) Telling() bool {
	c.notes.mu.Lock()
	defer c.notes.mu.Unlock()
	return c.notes.active
}

// GatherFor sets how long a caller waits for inserts on their way before he goes beside them.
func (c *Client) GatherFor(d time.Duration) { c.shares.patience = d }

// Gathered is how many callers wait to share an insert.
func (c *Client) Gathered() int { return c.shares.gathered() }

// GatherReadsFor is [Client.GatherFor] for finalizers that read results; no finalizer may read at the moment.
func (w *Worker) GatherReadsFor(d time.Duration) { w.results.patience = d }

// GatheredReads is how many finalizers wait to share a read of their children's results.
func (w *Worker) GatheredReads() int { return w.results.gathered() }

func (s *sharing[Q, A]) gathered() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.waiting)
}

// LingerFor sets the linger beyond what the configuration allows. The worker must not have started.
func (w *Worker) LingerFor(d time.Duration) { w.linger.interval = d }

// LingerWasPaused reports whether the worker has ever paused its lingering.
func (w *Worker) LingerWasPaused() bool { return w.linger.resumeAt.Load() != nil }
