package engine

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/engine/internal/settler"
	"github.com/coppicehq/coppice/internal/joberr"
	"github.com/coppicehq/coppice/internal/store/enqueue"
	"github.com/coppicehq/coppice/internal/store/failure"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// fanOutWriter writes the children that handlers return with [FanOut].
type fanOutWriter struct {
	*workerEnv
	handlers handlerSet
	settler  *settler.Settler

	ctx       context.Context //nolint:containedctx // of every write; ends when a stopping worker has had no response for a lease
	abandon   context.CancelFunc
	abandoned atomic.Int64 // fan-outs that were given up
}

func newFanOutWriter(env *workerEnv, handlers handlerSet, outcomes *settler.Settler) *fanOutWriter {
	w := &fanOutWriter{workerEnv: env, handlers: handlers, settler: outcomes}
	w.ctx, w.abandon = context.WithCancel(context.Background())
	return w
}

// settle writes the attempt's fan-out, if any, and reports whether that settled the attempt. It runs in the
// handler's slot, so the number of slots limits concurrent fan-outs. A rejection becomes the attempt's error.
func (w *fanOutWriter) settle(a *jobAttempt) bool {
	c := find[controlError](a.err)
	if a.panicked || c == nil || c.action != actFanOut {
		return false
	}
	plan, err := tree.NewFanOut(c.nodes...)
	if c.open {
		plan, err = tree.NewOpenFanOut(c.delay, c.nodes...)
	}
	if err != nil {
		a.err = &badFanOutError{Err: w.client.db.Cipher().RedactPlanError(err)}
		return false
	}
	call, err := w.beginFanOut(a, plan)
	if err != nil {
		a.err = err
		return false
	}
	if err := w.write(a, plan, call); err != nil {
		call.end(nil, Streamed{ID: a.claim.ID}, err)
		a.err = err
		return false
	}
	return true
}

type badFanOutError = joberr.BadFanOut

// A fan-out's timeout grows by these amounts, many times what is normally needed. With less, a fan-out of a million jobs
// or of a gigabyte on a slow database would time out and be retried forever.
const (
	fanOutPerJob  = time.Millisecond      // per job
	fanOutPerByte = 250 * time.Nanosecond // of args, metadata and tags
)

// write writes a fan-out. Like a settle, it retries until the database is available or, if the worker is
// stopping, for the length of a lease. The fence makes this safe: repeating a committed fan-out reports a lost claim.
// If tries keep failing for a lease although the database is available, it returns the error.
func (w *fanOutWriter) write(a *jobAttempt, plan *tree.Plan, call *insertCall) error {
	claimed := a.claim
	deadline := w.sinceStart() + w.config.Lease
	failAt := deadline // a lease after the database was last unavailable
	forSize := time.Duration(len(plan.Specs))*fanOutPerJob + time.Duration(bytesOf(plan))*fanOutPerByte
	for try := 0; ; try++ {
		ctx, cancel := context.WithTimeout(w.ctx, w.config.callTimeout(try)+forSize)
		got, err := w.store.FanOut(ctx, w.ID(), claimed.Fence, plan)
		if err != nil && (ctx.Err() != nil || unavailable(err)) {
			failAt = w.sinceStart() + w.config.Lease
		}
		cancel()
		refusal := failure.OfFanOut(claimed.ID, err)
		switch {
		case err == nil:
			w.report(a, call, got, try > 0)
			w.written(a, plan, got, try > 0)
			return nil
		case refusal != nil:
			return refusal // nothing was written
		case w.sinceStart() > deadline && pgdb.IsStatementCancelled(err):
			return err // not written because it exceeds statement_timeout, which the user needs to know
		case (w.sinceStart() > deadline || w.ctx.Err() != nil || pgdb.IsPoolClosed(err)) && w.stopping.Load():
			// The fan-out may or may not have committed. If not, the job returns to its queue when the next heartbeat
			// finds the unknown claim or the lease expires.
			w.held.forget(claimed.Fence)
			w.doubtClaims()
			w.abandoned.Add(1)
			call.end(nil, Streamed{ID: claimed.ID}, err)
			w.reports.report(a, StatusUnknown)
			w.logs.job(slog.LevelWarn, "coppice: fan-out given up", claimed, slog.String("error", err.Error()))
			return nil
		case w.sinceStart() > failAt:
			return err // for example a missing privilege, or a server without enough memory
		}
		w.client.db.ResetAfterTimeout(err)
		w.logs.fanOutFailures.Failed(err, "job_id", int64(claimed.ID), "kind", claimed.Kind)
		<-time.After(retryDelay(try))
	}
}

// report tells hooks the result of a fan-out.
func (w *fanOutWriter) report(a *jobAttempt, call *insertCall, got *enqueue.FanOutResult, repeated bool) {
	children := Streamed{ID: a.claim.ID, Made: got.Made, Found: got.Found}
	switch {
	case got.Stopped:
		call.end(nil, children, errFanOutStopped)
	case got.Lost && repeated:
		call.end(nil, children, ErrClaimLost)
		w.reports.report(a, StatusUnknown)
	case got.Lost:
		call.end(nil, children, ErrClaimLost)
		w.reports.report(a, StatusLost)
	default:
		call.end(nil, children, nil)
		w.reports.report(a, StatusFannedOut)
	}
}

var errFanOutStopped = errors.New("coppice: the fan-out was discarded because the job was asked to stop")

// written handles the result of a fan-out. If it was repeated, a lost claim may mean that an earlier try committed.
func (w *fanOutWriter) written(a *jobAttempt, plan *tree.Plan, got *enqueue.FanOutResult, repeated bool) {
	claimed := a.claim
	if got.Stopped {
		w.settler.Add(w.reports.observed(a, failure.OutcomeOf(claimed, settle.Stopped)))
		return
	}
	w.held.forget(claimed.Fence)
	switch {
	case !got.Lost:
		w.logs.job(slog.LevelDebug, "coppice: job fanned out", claimed, slog.Int("round", claimed.Round), slog.Int("children", got.Made))
		if w.handlers.finalize[claimed.Kind] == nil {
			// The monitor detects if no worker has the handler, but only after the children finish, which may take hours.
			w.logs.warnOnce(a.info, "coppice: a job has fanned out and this worker has no Finalize handler for its kind; "+
				"it cannot finish unless another worker has one")
		}
		if plan.SealBy > 0 && got.Made == 0 && plan.Roots > 0 {
			// For example, each round gives the producing child the same key, or a live job holds its dedup key.
			w.logs.job(slog.LevelWarn, "coppice: an open fan-out created no children because their keys are taken; "+
				"the job will be dead-lettered unless something else seals it", claimed)
		}
	case !repeated:
		w.logs.job(slog.LevelWarn, "coppice: the claim was lost; its fan-out is discarded", claimed)
	}
	if a.fetcher.freesCapacity() {
		got.Woken = append(got.Woken, claimed.Queue)
	}
	w.client.Wake(got.Woken...)
	if repeated {
		w.logs.fanOutFailures.Recovered()
	}
}

// unavailable reports whether err means that the database cannot take a write at the moment, whatever it contains.
func unavailable(err error) bool {
	return pgdb.IsConnectionError(err) || pgdb.IsReadOnly(err) || pgdb.IsLockTimeout(err) || pgdb.IsPoolClosed(err)
}
