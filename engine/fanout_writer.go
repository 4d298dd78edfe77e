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
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/enqueue"
	"github.com/coppicehq/coppice/internal/store/live/failure"
	"github.com/coppicehq/coppice/internal/store/live/settle"
	"github.com/coppicehq/coppice/tree"
)

// fanOutWriter writes the children that handlers return with [FanOut]. It batches and retries the writes
// (docs/internals/settle.md, Fan-outs).
type fanOutWriter struct {
	*workerEnv
	settler  *settler.Settler
	rejected func(*jobAttempt) // settles an attempt whose fan-out has failed
	batches  *fanOutBatcher

	background      sync.WaitGroup // fan-outs that have left their slots
	backgroundBytes atomic.Int64   // an estimate of their memory

	ctx       context.Context //nolint:containedctx // of every write; ends when a stopping worker has had no response for a lease
	abandon   context.CancelFunc
	abandoned atomic.Int64 // fan-outs that were given up
}

func newFanOutWriter(env *workerEnv, outcomes *settler.Settler, rejected func(*jobAttempt)) *fanOutWriter {
	w := &fanOutWriter{workerEnv: env, settler: outcomes, rejected: rejected, batches: newFanOutBatcher(env)}
	w.ctx, w.abandon = context.WithCancel(context.Background())
	return w
}

// settle takes over an attempt that has returned a fan-out. If it returns false, the caller must settle the attempt, and
// a.err says why any fan-out was refused.
func (w *fanOutWriter) settle(a *jobAttempt) bool {
	c := controlOf(a.err)
	if a.panicked || c == nil || c.action != actFanOut {
		return false
	}
	plan, err := a.planFanOut(c)
	if err != nil {
		a.err = &badFanOutError{Err: w.client.db.Cipher().RedactPlanError(err)}
		return false
	}
	progress, err := a.fanOutProgress(c)
	if err != nil {
		a.err = err
		return false
	}
	call, err := w.client.beginFanOut(a.ctx, a.info, plan, false)
	if err != nil {
		a.err = err
		return false
	}
	r := enqueue.FanOutRequest{Fence: a.claim.Fence, Plan: plan, Progress: progress}
	if c.position != nil {
		r.Page = &enqueue.Page{Last: c.position.Last}
	}
	w.start(r, len(a.claim.Args), func() {
		a.expectLog(w.ctx)
		w.write(a, r, call)
		a.expectLog(w.ctx)
		a.endLog()
	})
	return true
}

// plannedFanOut is a fan-out whose children have been encoded.
type plannedFanOut struct {
	of   *controlError
	plan *tree.Plan
	err  error
}

// planFanOut encodes the children of c, unless the attempt's batch call has done so.
func (a *jobAttempt) planFanOut(c *controlError) (*tree.Plan, error) {
	switch {
	case a.batch != nil && a.batch.fanOut.of == c:
		return a.batch.fanOut.plan, a.batch.fanOut.err
	case c.open:
		return tree.NewOpenFanOut(c.delay, c.nodes...)
	}
	plan, err := tree.NewFanOut(c.nodes...)
	if err == nil && c.position != nil {
		err = checkPage(plan)
	}
	return plan, err
}

// wait returns when no fan-out is in the background. No handler may be running.
func (w *fanOutWriter) wait() { w.background.Wait() }

type badFanOutError = jobsql.BadFanOut

// write writes a fan-out and ends its attempt.
func (w *fanOutWriter) write(a *jobAttempt, r enqueue.FanOutRequest, call *insertCall) {
	claimed, repeated := a.claim, false
	got, abandoned, err := w.sendWithRetries(r, func(err error) {
		repeated = true
		w.client.db.ResetAfterTimeout(err)
		w.logs.fanOutFailures.Failed(err, "job_id", int64(claimed.ID), "kind", claimed.Kind)
	})
	switch {
	case abandoned:
		// If it has not committed, the job returns to its queue when the next heartbeat finds the unknown claim or the lease
		// expires.
		w.held.Forget(claimed.Fence)
		w.requestReconcile()
		w.abandoned.Add(1)
		call.end(nil, Streamed{ID: claimed.ID}, err)
		w.reports.report(a, StatusUnknown)
		w.logs.job(slog.LevelWarn, "coppice: fan-out given up", claimed, slog.String("error", err.Error()))
	case err != nil:
		call.end(nil, Streamed{ID: claimed.ID}, err)
		a.err = err
		w.rejected(a)
	default:
		w.report(a, call, got, repeated)
		w.written(a, r.Plan, got, repeated)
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
	w.held.Forget(claimed.Fence)
	switch {
	case !got.Lost:
		w.logs.job(slog.LevelDebug, "coppice: job fanned out", claimed, slog.Int("round", claimed.Round), slog.Int("children", got.Made))
		if a.assigned.handlers.finalize[claimed.Kind] == nil {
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

type fanOutBatcher = batcher.Batcher[enqueue.FanOutRequest, *enqueue.FanOutResult]

func newFanOutBatcher(env *workerEnv) *fanOutBatcher {
	return &fanOutBatcher{
		Name: "fan out", MaxRows: enqueue.MaxBatchJobs, MaxBytes: enqueue.MaxBatchBytes, MaxWait: batcher.DefaultMaxWait,
		Size: enqueue.FanOutRequest.Size,
		Exec: func(ctx context.Context, requests []enqueue.FanOutRequest) ([]*enqueue.FanOutResult, error) {
			return env.store.FanOutBatch(ctx, env.ID(), requests)
		},
	}
}

// The fan-outs that have left their slots may take maxBackgroundBytes. Each counts as its text, plus these amounts.
const (
	maxBackgroundBytes = 16 << 20
	bytesPerFanOut     = 7 << 10 // its goroutine and attempt
	bytesPerJob        = 1 << 10
)

// start calls write in the background if the fan-out is small and there is room for it and its parent's args. Others keep their
// slots, so the number of slots limits them.
func (w *fanOutWriter) start(r enqueue.FanOutRequest, argsBytes int, write func()) {
	jobs, bytes := r.Size()
	if size := int64(bytesPerFanOut + argsBytes + jobs*bytesPerJob + bytes); r.IsSmall() {
		if w.backgroundBytes.Add(size) <= maxBackgroundBytes {
			w.background.Go(func() {
				defer w.backgroundBytes.Add(-size)
				write()
			})
			return
		}
		w.backgroundBytes.Add(-size)
	}
	write()
}

// A fan-out's timeout grows by these amounts, many times what is normally needed. With less, a fan-out of a million jobs
// or of a gigabyte on a slow database would time out and be retried forever.
const (
	timePerJob  = time.Millisecond
	timePerByte = 250 * time.Nanosecond
)

// sendWithRetries writes a fan-out. Like a settle, it retries until the database is available, and passes each error to retrying. The
// fence makes this safe: repeating a committed fan-out reports a lost claim. If tries keep failing for a lease although the
// database is available, it returns the error. A stopping worker abandons the fan-out after a lease or when w.ctx ends, and it
// may then have committed.
func (w *fanOutWriter) sendWithRetries(r enqueue.FanOutRequest, retrying func(error)) (_ *enqueue.FanOutResult, abandoned bool, _ error) {
	start := time.Now()
	lastUnavailable := start
	jobs, bytes := r.Size()
	for try := 0; ; try++ {
		limited, cancel := context.WithTimeout(w.ctx, w.config.callTimeout(try)+time.Duration(jobs)*timePerJob+time.Duration(bytes)*timePerByte)
		// Later tries are alone, because any fan-out of the batch may have caused the failure.
		got, err := w.send(limited, r, try == 0 && r.IsSmall())
		if err != nil && (limited.Err() != nil || unavailable(err)) {
			lastUnavailable = time.Now()
		}
		cancel()
		switch refusal, late := failure.OfFanOut(r.Fence.ID, err), time.Since(start) > w.config.Lease; {
		case err == nil, refusal != nil:
			return got, false, refusal
		case late && pgdb.IsStatementCancelled(err):
			return nil, false, err // it exceeds statement_timeout, which the user needs to know
		case (late || w.ctx.Err() != nil || pgdb.IsPoolClosed(err)) && w.stopping.Load():
			return nil, true, err
		case time.Since(lastUnavailable) > w.config.Lease:
			return nil, false, err // for example a missing privilege, or a server without enough memory
		}
		retrying(err)
		time.Sleep(retryDelay(try)) // back off
	}
}

// send tries once to write a fan-out.
func (w *fanOutWriter) send(ctx context.Context, r enqueue.FanOutRequest, batched bool) (*enqueue.FanOutResult, error) {
	if batched {
		if got, err := w.batches.Do(ctx, r); err != nil {
			return nil, err
		} else if got != nil {
			return got, got.Refusal
		}
	}
	return w.store.FanOut(ctx, w.ID(), r)
}

// unavailable reports whether err means that the database cannot take a write at the moment, whatever it contains.
func unavailable(err error) bool {
	return pgdb.IsConnectionError(err) || pgdb.IsReadOnly(err) || pgdb.IsLockTimeout(err) || pgdb.IsPoolClosed(err)
}
