package engine

import (
	"context"
	"log/slog"
	"time"

	"github.com/coppicehq/coppice/store"
)

// warning identifies a message that a worker logs once per kind.
type warning struct{ what, kind string }

const (
	noFinalize = "Finalize" // this worker fans out, and has no Finalize handler
	inOwnWay   = "key"      // a handler inserted a job with its own job's dedup key
)

// warnsFirst records a warning and reports whether this is its first occurrence.
func (w *Worker) warnsFirst(what, kind string) bool {
	_, said := w.warned.LoadOrStore(warning{what, kind}, true)
	return !said
}

// missFinalizer warns if a job that fanned out needs a Finalize handler that this worker lacks. Another worker may have
// it. [Worker.tellUnhandled] detects if none does, but only after the children have finished, which may take hours.
func (w *Worker) missFinalizer(claim *store.Claim) {
	if w.finalize[claim.Kind] == nil && w.warnsFirst(noFinalize, claim.Kind) {
		w.log(slog.LevelWarn, "coppice: a job has fanned out and this worker has no Finalize handler for its kind; it cannot finish unless another worker has one", claim)
	}
}

// tellUnhandled warns about kinds for which no worker has a handler, for example because it was never registered. Their
// jobs stay ready forever, and nothing else would log that. A warning at insertion would come sooner but would often be
// wrong, since other processes may have the handler or be about to start.
func (w *Worker) tellUnhandled(ctx context.Context) {
	began := w.sinceStart()
	if began < w.unhandledAt || w.releasing.Load() { // the handlers of a stopping worker do not count
		return
	}
	found, err := w.client.store.Unhandled(ctx, w.queueNames())
	w.unhandledAt = restAfter(began, w.sinceStart())
	if err != nil {
		w.config.Logger.Debug("coppice: could not check for jobs without a handler", "error", err)
		return
	}
	before := w.unhandled
	w.unhandled = make(map[warning]bool, len(found))
	for _, u := range found {
		missing := warning{"Work", u.Kind}
		if u.Finalizes {
			missing.what = "Finalize"
		}
		// Warn only the second time: the handler's worker may have been restarting, or the database down.
		said, again := before[missing]
		w.unhandled[missing] = again
		if again && !said {
			w.config.Logger.Warn("coppice: jobs are ready, and no worker of their queue has the handler that they need; they wait until one has",
				"handler", missing.what, "kind", u.Kind, "queue", u.Queue, "job_id", int64(u.First))
		}
	}
}

// lookShare limits each scan of jobs that accompanies heartbeats to about 1/lookShare of the time. While an old
// transaction holds its snapshot, each scan reads the index entries of all jobs that have run since.
const lookShare = 50

// restAfter returns when a scan that ran from began to ended may be repeated. Times are relative to the worker's start.
func restAfter(began, ended time.Duration) time.Duration { return ended + lookShare*(ended-began) }
