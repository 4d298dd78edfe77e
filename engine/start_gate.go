package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/engine/internal/holding"
	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// otherWorkerTime is how long a worker does not claim a job that it has left to others.
const otherWorkerTime = 10 * time.Second

var errNotAdmitted = errors.New("coppice: the job may not start now")

// startGate belongs to the attempt of a job that has no other, and whose handler says when its program starts
// (docs/internals/programs.md, Steps with one attempt).
type startGate struct {
	runner   *runner
	attempt  *jobAttempt
	recorded bool // the database has the start
	passed   bool // the program may have started
}

// addGate gives an attempt its gate, and returns the context for its handler.
func (r *runner) addGate(ctx context.Context, a *jobAttempt) context.Context {
	a.gate = &startGate{runner: r, attempt: a}
	return startgate.With(ctx, a.gate)
}

// defersStart reports whether the start is recorded at the gate, rather than before the handler. A job that has lost several
// workers before its gate may be what crashes them, for example with a huge file of rows, so its next loss must count.
func (g *startGate) defersStart() bool {
	if g == nil {
		return false
	}
	g.recorded = claim.Losses(g.attempt.claim) >= lease.SuspectAfter
	return !g.recorded
}

// Pass implements [startgate.Gate]. A stopping worker starts no program, since it might have to interrupt it.
func (g *startGate) Pass(ctx context.Context) error {
	if g.passed {
		return nil
	}
	delay := g.record(ctx)
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if !g.recorded || g.runner.stopping.Load() || !g.runner.held.Begin(ctx, g.attempt.claim.Fence) {
		g.attempt.declined = holding.Release
		g.attempt.delay = delay
		return errNotAdmitted
	}
	g.passed = true
	return nil
}

// Started implements [startgate.Gate].
func (g *startGate) Started() { g.runner.circuits.StartSucceeded(g.attempt.claim.Kind) }

// record tries to record the start. If that fails, it returns the delay for the job's release.
func (g *startGate) record(ctx context.Context) time.Duration {
	if g.recorded {
		return 0
	}
	how, delay := g.runner.starts.record(ctx, g.attempt.fetcher, g.attempt.claim.Fence)
	g.recorded = how == holding.Run
	return delay
}

// concludeGated corrects the end of an attempt whose handler has [startgate.Settings]. ctx is the handler's.
func (r *runner) concludeGated(ctx context.Context, a *jobAttempt) {
	switch g := a.gate; {
	case errors.Is(a.err, startgate.ErrOtherWorker):
		a.declined = holding.Release
		if !a.fetcher.avoided.add(a.claim.ID, r.sinceStart()+otherWorkerTime) {
			a.delay = backoff.Jitter(otherWorkerTime)
		}
	case a.declined != holding.Ignore, find[StopError](a.cause) != nil:
	case g == nil && a.handler.options.Gate.Root:
		r.concludeRoot(ctx, a)
	case g == nil:
	case g.workerFailed():
		g.putBack(ctx)
	case g.passed:
		g.noteInterruption()
	default: // the handler needed no program, or has refused the job
		g.Started()
		if c := controlOf(a.err); c == nil || (c.action != actFanOut && c.action != actSnooze) {
			g.record(ctx) // an ended job without a start looks as if it never had its turn
		}
	}
}

// concludeRoot leaves the root of a run to a worker that has its key.
func (r *runner) concludeRoot(ctx context.Context, a *jobAttempt) {
	g := startGate{runner: r, attempt: a}
	if a.err != nil && !a.panicked && isDecryptError(a.err) {
		g.putBack(ctx)
	} else {
		g.Started()
	}
}

// workerFailed reports whether the attempt has failed without starting its program, and through no fault of the job.
func (g *startGate) workerFailed() bool {
	switch a := g.attempt; {
	case a.err == nil, a.panicked:
		return false
	case g.passed:
		return find[startgate.WorkerError](a.err) != nil
	case isDecryptError(a.err): // another worker may have the key
		return true
	default:
		return controlOf(a.err) == nil && find[startgate.JobError](a.err) == nil &&
			find[badResultError](a.err) == nil && find[undecodableError](a.err) == nil
	}
}

// putBack returns the job to its queue with its attempt.
func (g *startGate) putBack(ctx context.Context) {
	r := g.runner
	a := g.attempt
	if a.cause != nil && !errors.Is(a.cause, ErrTimeout) { // a shutdown or a lost lease
		a.declined = holding.Release
		return
	}
	p, lasting := r.circuits.StartFailed(a.claim.Kind, a.claim.Queue, a.err)
	switch {
	case !lasting:
	case !a.handler.options.Gate.Local: // this worker knows when the job is due, and would always beat a healthy one to it
		a.fetcher.avoided.add(a.claim.ID, r.sinceStart()+p.Delay+r.config.PollInterval)
	case !pgdb.IsConnectionError(a.err):
		g.record(ctx)
		return
	}
	r.logs.startFailures.Failed(a.err, "job_id", int64(a.claim.ID), "kind", a.claim.Kind)
	a.err = &controlError{action: actPostpone, circuit: p.Circuit, minDelay: p.MinDelay, delay: p.Delay, err: p.Err}
}

// spentByShutdown reports whether the attempt counts even if the worker is shut down. It returns false for a nil gate.
func (g *startGate) spentByShutdown() bool {
	return g != nil && g.passed && !g.attempt.handler.options.Gate.Local
}

// noteInterruption makes a program that the worker has stopped use its attempt, which another handler would get back.
func (g *startGate) noteInterruption() {
	var why string
	switch a := g.attempt; {
	case a.finished(), find[badFanOutError](a.err) != nil:
		return
	case errors.Is(a.cause, ErrShutdown) && g.spentByShutdown():
		why = "the shutdown of its worker"
	case errors.Is(a.cause, errLeaseExpired):
		why = "its worker, which could not reach the database to renew its lease"
	default:
		return
	}
	g.attempt.interrupted = true
	g.attempt.err = fmt.Errorf("interrupted by %s, and may be partly done: %w", why, g.attempt.err)
}

// gatedKinds returns the kinds whose handlers have [startgate.Settings].
func (s handlerSet) gatedKinds() (kinds []string) {
	for kind, h := range s.work {
		if h.options.Gate != nil {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// pipelineParams returns the value of [lease.WorkerInfo.Params].
func (s handlerSet) pipelineParams() map[string][]string {
	params := map[string][]string{}
	for _, h := range s.work {
		if gate := h.options.Gate; gate != nil && !gate.Local && len(gate.Params) > 0 {
			params[gate.Pipeline] = gate.Params
		}
	}
	return params
}
