package engine

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/coppicehq/coppice/internal/faultlog"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// keepLease renews the worker's lease every RenewInterval. If it fails for a whole lease, by the worker's monotonic
// clock, it must assume that the jobs are being rescued, and cancels the handlers. Every heartbeat also refreshes the
// queue settings. See docs/internals/leases.md, Heartbeats, for the protocol.
func (w *Worker) keepLease(ctx context.Context) {
	if w.sinceStart()-w.renewed > w.config.RenewInterval { // a heartbeat is already due
		w.renewSoon()
	}
	ticker := time.NewTicker(w.config.RenewInterval)
	defer ticker.Stop()
	fence := time.NewTimer(w.renewed + w.config.Lease - w.sinceStart())
	defer fence.Stop()
	over := false              // the lease has expired and the handlers are cancelled
	var again <-chan time.Time // fires when a failed heartbeat is to be retried
	failures := 0              // in a row
	failed := func(err error) {
		w.leaseFailures.Failed(err)
		w.doubtClaims() // a standby without the latest settles may take over
		wait := retryIn(failures)
		if !over { // the lease can still be saved
			wait = min(wait, w.config.Lease/20)
		}
		again, failures = time.After(wait), failures+1
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-fence.C:
			w.held.loseAll(errLapsed)
			w.doubtClaims()
			if !over {
				w.config.Logger.Warn("coppice: the lease could not be renewed in time; handlers are cancelled")
			}
			over = true
			// A reaper may extend the lease, and jobs may start, before the next heartbeat fails.
			fence.Reset(w.config.Lease / 3)
			continue
		case <-ticker.C:
		case <-w.lapsed:
		case <-again:
		}
		asked := w.sinceStart() // conservative, because the database counts from a later moment
		limit := w.config.beatWithin()
		if !over { // the heartbeat must not outlast the lease that it renews
			limit = min(limit, max(w.renewed+w.config.Lease-asked, minBeat))
		}
		held, err := w.beat(ctx, limit)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil && held:
			w.renewed = asked
			w.leaseFailures.Recovered()
		case err == nil:
			w.leaseTill.Store(int64(w.sinceStart()))
			w.held.loseAll(ErrClaimLost)
			w.config.Logger.Warn("coppice: the lease was lost; handlers are cancelled and the worker re-registers")
			limited, cancel := context.WithTimeout(ctx, min(w.config.Lease, w.config.patience(maxPatience)))
			err := w.register(limited)
			cancel()
			if err != nil {
				failed(err)
				continue
			}
			w.wake(w.queueNames()) // without a lease nothing was claimed
		default:
			w.client.unanswered(err)
			failed(err)
			if w.releasing.Load() && w.sinceStart() > w.renewed+w.config.Lease {
				w.endFanOuts() // a large fan-out could delay the shutdown for many leases
			}
			continue
		}
		over, again, failures = false, nil, 0
		w.leaseTill.Store(int64(w.renewed + w.config.Lease))
		fence.Reset(w.renewed + w.config.Lease - w.sinceStart())
	}
}

// renewSoon requests an early heartbeat, for example because a claim found that the lease had expired.
func (w *Worker) renewSoon() {
	select {
	case w.lapsed <- struct{}{}:
	default:
	}
}

// minBeat is the timeout of a heartbeat when the lease has almost expired.
const minBeat = 100 * time.Millisecond

// tellUnheeding logs handlers that are still running long after their context ended. Each occupies a slot, and a queue
// with no slots left makes no progress.
func (w *Worker) tellUnheeding() {
	for _, ctx := range w.held.unheeding() {
		cause := context.Cause(ctx)
		text := "coppice: a handler is still running after its context ended; it keeps its slot until it returns"
		if !errors.Is(cause, ErrClaimLost) { // otherwise a rescue would take the job from its new owner
			text += "; \"coppice job rescue\" takes the job from it"
		}
		w.config.Logger.LogAttrs(ctx, slog.LevelWarn, text, append(JobFrom(ctx).LogAttrs(), slog.String("cause", cause.Error()))...)
	}
}

// unrescuedBeats is how many consecutive heartbeats must see dead workers before a warning is logged. A reaper needs
// some time after an outage.
const unrescuedBeats = 5

// tellUnrescued warns if dead workers are not being rescued. Without a reaper, their jobs stay running forever.
func (w *Worker) tellUnrescued(ctx context.Context) {
	n, err := w.client.store.CountUnrescued(ctx)
	switch {
	case err != nil:
		w.config.Logger.Debug("coppice: could not count dead workers", "error", err)
	case n == 0:
		w.unrescued = 0
		w.noReaper.Recovered()
	default:
		if w.unrescued++; w.unrescued >= unrescuedBeats {
			w.noReaper.Failed(errNoReaper, "workers", n)
		}
	}
}

var errNoReaper = errors.New("check that a reaper is running; see package reaper")

// beat renews the lease within limit and then runs the tasks that accompany every heartbeat.
func (w *Worker) beat(ctx context.Context, limit time.Duration) (bool, error) {
	limited, cancel := context.WithTimeout(ctx, limit)
	held, err := w.client.store.Beat(limited, w.ID(), w.idBorn, w.config.Lease, w.releasing.Load(), w.openCircuits()...)
	cancel()
	if err != nil || !held {
		return held, err
	}
	ctx, cancel = context.WithTimeout(ctx, w.config.beatWithin())
	defer cancel()
	w.followDirectives(ctx) // first, because the calls below may wait for a connection
	w.tellUnheeding()
	if err := w.refreshQueues(ctx); err != nil {
		w.config.Logger.Debug("coppice: could not read the queues", "error", err)
	}
	w.tellUnrescued(ctx)
	select {
	case w.beaten <- struct{}{}:
	default:
	}
	return true, nil
}

// inspect runs the searches of jobs that follow heartbeats. Under an old snapshot they can take longer than a lease, so
// they have a goroutine of their own.
func (w *Worker) inspect(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.beaten:
		}
		if w.comparisons.due(w.sinceStart(), w.config.Lease) {
			if err := w.giveBackUnknown(ctx); err != nil && ctx.Err() == nil {
				w.config.Logger.Debug("coppice: could not compare claims with the database", "error", err)
			}
		}
		limited, cancel := context.WithTimeout(ctx, w.config.patience(0))
		w.tellUnhandled(limited)
		cancel()
	}
}

// onHint handles a notification by calling do. The timeout can be short, because the next heartbeat does the same work.
func (w *Worker) onHint(ctx context.Context, do func(context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, w.config.patience(0))
	defer cancel()
	do(ctx)
}

// listen receives wake-ups for the lifetime of the worker and reconnects if the connection breaks. If it cannot listen,
// it logs that once, and the worker continues by polling.
func (w *Worker) listen(ctx context.Context) {
	deaf := faultlog.Once(w.config.Logger, slog.LevelWarn,
		"coppice: not listening for wake-ups; polling for jobs and trying again; set PollOnly if LISTEN is unavailable",
		"coppice: listening for wake-ups again")
	for wait := 100 * time.Millisecond; ; wait = min(2*wait, 30*time.Second) {
		err := w.client.store.Listen(ctx, store.Hints{
			Sender: w.client.notes.sender,
			Ready: func() {
				wait = 100 * time.Millisecond
				w.listening.Store(true)
				deaf.Recovered()
				w.wake(w.queueNames()) // catch up on wake-ups missed while not listening
				w.onHint(ctx, w.followDirectives)
			},
			Wake: func(queue string) { w.wake([]string{queue}) },
			Changed: func(string) {
				w.onHint(ctx, func(ctx context.Context) {
					if err := w.refreshQueues(ctx); err != nil {
						w.config.Logger.Debug("coppice: could not read the queues", "error", err)
					}
				})
			},
			Directives: func(worker tree.WorkerID) {
				if worker == w.ID() {
					w.onHint(ctx, w.followDirectives)
				}
			},
		})
		w.listening.Store(false)
		if ctx.Err() != nil {
			return
		}
		deaf.Failed(err)
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}
