package engine

import (
	"time"

	"github.com/coppicehq/coppice/engine/internal/settler"
)

// newTestFetcherSet returns a set without fetchers, a client or handlers.
func newTestFetcherSet(config WorkerConfig) *fetcherSet {
	return &fetcherSet{workerEnv: newWorkerEnv(nil, config), lanes: map[string]*lane{}, settler: settler.New(settler.Config{})}
}

// BeatSoon triggers a heartbeat and its tasks, so that no test needs a lease so short that a busy machine loses it.
func (w *Worker) BeatSoon() { w.env.renewSoon() }

// DoubtClaims schedules a reconciliation, as a failed claim does.
func (w *Worker) DoubtClaims() { w.env.doubtClaims() }

// RestComparisons pretends that the last reconciliation took an hour. The worker must not have started.
func (w *Worker) RestComparisons() { w.reconciler.began = -time.Hour }

// Lapse cancels the handlers as if the lease had expired.
func (w *Worker) Lapse() { w.env.held.loseAll(errLapsed) }

// AdvanceClock moves the worker's monotonic clock forward. None of its goroutines may be running yet.
func (w *Worker) AdvanceClock(d time.Duration) { w.env.created = w.env.created.Add(-d) }

// FetchAhead makes the worker prefetch a queue's jobs, and keep them however long its slots are busy. It must not hold
// any job yet.
func (w *Worker) FetchAhead(queue string) {
	w.fetchers.shedAfter = time.Hour
	w.fetchers.lanes[queue].meanRun.Store(int64(time.Microsecond))
}

// GatherFor sets how long a queued insert waits for those in flight.
func (c *Client) GatherFor(d time.Duration) { c.inserts.MaxWait = d }

// Gathered returns the number of inserts that wait for a batch.
func (c *Client) Gathered() int { return c.inserts.Queued() }

// GatherReadsFor sets how long a queued read of results waits for those in flight. No finalizer may be reading.
func (w *Worker) GatherReadsFor(d time.Duration) { w.runner.results.MaxWait = d }

// GatheredReads returns the number of reads of results that wait for a batch.
func (w *Worker) GatheredReads() int { return w.runner.results.Queued() }

// LingerFor sets the linger beyond what the configuration allows. The worker must not have started.
func (w *Worker) LingerFor(d time.Duration) { w.settler.Linger = d }

// LingerWasPaused reports whether lingering is paused.
func (w *Worker) LingerWasPaused() bool { return w.settler.LingerPaused() }
