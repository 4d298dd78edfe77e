package engine

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/engine/internal/batcher"
	"github.com/coppicehq/coppice/engine/internal/settler"
	"github.com/coppicehq/coppice/internal/store/enqueue"
	"github.com/coppicehq/coppice/internal/store/failure"
	"github.com/coppicehq/coppice/internal/store/joberr"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/internal/store/settle"
	"github.com/coppicehq/coppice/tree"
)

// fanOutWriter writes the children that handlers return with [FanOut].
type fanOutWriter struct {
	*workerEnv
	handlers handlerSet
	settler  *settler.Settler
	rejected func(*jobAttempt) // settles an attempt whose fan-out has failed
	batches  batcher.Batcher[enqueue.FanOutRequest, *enqueue.FanOutResult]

	background      sync.WaitGroup // fan-outs that have left their slots
	backgroundBytes atomic.Int64   // an estimate of their memory

	ctx       context.Context //nolint:containedctx // of every write; ends when a stopping worker has had no response for a lease
	abandon   context.CancelFunc
	abandoned atomic.Int64 // fan-outs that were given up
}

func newFanOutWriter(env *workerEnv, handlers handlerSet, outcomes *settler.Settler, rejected func(*jobAttempt)) *fanOutWriter {
	w := &fanOutWriter{workerEnv: env, handlers: handlers, settler: outcomes, rejected: rejected}
	w.batches = batcher.Batcher[enqueue.FanOutRequest, *enqueue.FanOutResult]{
		Name: "fan out", MaxRows: enqueue.MaxBatchJobs, MaxBytes: enqueue.MaxBatchBytes, MaxWait: batcher.DefaultMaxWait,
		Size: enqueue.FanOutRequest.Size,
		Exec: func(ctx context.Context, requests []enqueue.FanOutRequest) ([]*enqueue.FanOutResult, error) {
			return env.store.FanOutBatch(ctx, env.ID(), requests)
		},
	}
	w.ctx, w.abandon = context.WithCancel(context.Background())
	return w
}

// The fan-outs that have left their slots may take maxBackgroundBytes. Each counts as its children's text, plus these amounts.
const (
	maxBackgroundBytes = 16 << 20
	bytesPerFanOut     = 8 << 10 // its goroutine and attempt
	bytesPerChild      = 1 << 10
)

// settle takes over an attempt that has returned a fan-out. If it returns false, the caller must settle the attempt, and
// a.err says why any fan-out was refused. Small fan-outs are written in the background while there is room. Others keep
// their slots, so the number of slots limits them.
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
	batched := enqueue.CanBatch(plan, a.claim.Round > 0)
	finish := func() {
		if err := w.write(a, plan, call, batched); err != nil {
			call.end(nil, Streamed{ID: a.claim.ID}, err)
			a.err = err
			w.rejected(a)
		}
		a.endLog()
	}
	size := int64(bytesPerFanOut + len(a.claim.Args) + len(plan.Specs)*bytesPerChild + bytesOf(plan))
	if !batched || !w.reserve(size) {
		finish()
		return true
	}
	w.background.Go(func() {
		defer w.backgroundBytes.Add(-size)
		finish()
	})
	return true
}

// reserve counts a fan-out as being in the background, if there is room for it.
func (w *fanOutWriter) reserve(size int64) bool {
	if w.backgroundBytes.Add(size) > maxBackgroundBytes {
		w.backgroundBytes.Add(-size)
		return false
	}
	return true
}

// wait returns when no fan-out is in the background. No handler may be running.
func (w *fanOutWriter) wait() { w.background.Wait() }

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
func (w *fanOutWriter) write(a *jobAttempt, plan *tree.Plan, call *insertCall, batched bool) error {
	claimed := a.claim
	deadline := w.sinceStart() + w.config.Lease
	failAt := deadline // a lease after the database was last unavailable
	forSize := time.Duration(len(plan.Specs))*fanOutPerJob + time.Duration(bytesOf(plan))*fanOutPerByte
	for try := 0; ; try++ {
		ctx, cancel := context.WithTimeout(w.ctx, w.config.callTimeout(try)+forSize)
		// Later tries are alone, because any fan-out of the batch may have caused the failure.
		got, err := w.send(ctx, enqueue.FanOutRequest{Fence: claimed.Fence, Plan: plan}, batched && try == 0)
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
		time.Sleep(retryDelay(try)) // back off
	}
}

// send tries once to write a fan-out.
func (w *fanOutWriter) send(ctx context.Context, r enqueue.FanOutRequest, batched bool) (*enqueue.FanOutResult, error) {
	if batched {
		if got, err := w.batches.Do(ctx, r); got != nil || err != nil {
			return got, err
		}
	}
	return w.store.FanOut(ctx, w.ID(), r.Fence, r.Plan)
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
