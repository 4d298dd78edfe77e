package engine

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/coppicehq/coppice/internal/store/live/lease"
)

// monitor warns about problems that leave jobs stuck without any error.
type monitor struct {
	*workerEnv

	unrescued int // consecutive heartbeats that saw dead workers; owned by checkReaper

	// The following fields are owned by checkUnhandled.
	nextScan  time.Duration           // since the worker's start
	unhandled map[missingHandler]bool // at the last check; true if logged

	unserved []string // the queues that had no worker at the last check; owned by checkOtherQueues
}

type missingHandler struct{ handler, kind string }

// checkCancelledHandlers logs handlers that are still running long after their context ended. Each occupies a slot, and
// a queue with no slots left makes no progress.
func (m *monitor) checkCancelledHandlers() {
	for _, ctx := range m.held.IgnoringCancellation() {
		cause := context.Cause(ctx)
		text := "coppice: a handler is still running after its context ended; it keeps its slot until it returns"
		if !errors.Is(cause, ErrClaimLost) { // otherwise a rescue would take the job from its new owner
			text += "; \"coppice job rescue\" takes the job from it"
		}
		m.config.Logger.LogAttrs(ctx, slog.LevelWarn, text, append(JobFrom(ctx).LogAttrs(), slog.String("cause", cause.Error()))...)
	}
}

// unrescuedHeartbeats is how many consecutive heartbeats must see dead workers before a warning is logged. A reaper
// needs some time after an outage.
const unrescuedHeartbeats = 5

var errNoReaper = errors.New("check that a reaper is running; see package reaper")

// checkReaper warns if dead workers are not being rescued. Without a reaper, their jobs stay running forever.
func (m *monitor) checkReaper(ctx context.Context) {
	n, err := lease.CountUnrescued(ctx, m.client.db)
	switch {
	case err != nil:
		m.config.Logger.Debug("coppice: could not count dead workers", "error", err)
	case n == 0:
		m.unrescued = 0
		m.logs.noReaper.Recovered()
	default:
		if m.unrescued++; m.unrescued >= unrescuedHeartbeats {
			m.logs.noReaper.Failed(errNoReaper, "workers", n)
		}
	}
}

// checkUnhandled warns about kinds for which no worker has a handler, for example because it was never registered.
// Their jobs stay ready forever, and nothing else would log that. A warning at insertion would come sooner but would
// often be wrong, since other processes may have the handler or be about to start.
func (m *monitor) checkUnhandled(ctx context.Context) {
	began := m.sinceStart()
	if began < m.nextScan || m.stopping.Load() { // the handlers of a stopping worker do not count
		return
	}
	ctx, cancel := context.WithTimeout(ctx, m.config.callTimeout(0))
	defer cancel()
	found, err := lease.FindUnhandled(ctx, m.client.db, sortedKeys(m.assigned.Load().queues))
	m.nextScan = nextScanAt(began, m.sinceStart())
	if err != nil {
		m.config.Logger.Debug("coppice: could not check for jobs without a handler", "error", err)
		return
	}
	before := m.unhandled
	m.unhandled = make(map[missingHandler]bool, len(found))
	for _, u := range found {
		missing := missingHandler{"Work", u.Kind}
		if u.Finalizes {
			missing.handler = "Finalize"
		}
		// Warn only the second time: the handler's worker may have been restarting, or the database down.
		logged, seen := before[missing]
		m.unhandled[missing] = seen
		if seen && !logged {
			m.config.Logger.Warn("coppice: jobs are ready, and no worker of their queue has the handler that they need; "+
				"they wait until one has",
				"handler", missing.handler, "kind", u.Kind, "queue", u.Queue, "job_id", int64(u.First))
		}
	}
}
