package engine

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/engine/internal/batcher"
	"github.com/coppicehq/coppice/engine/internal/holding"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/store/periods/once"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

const (
	// maxStartBatch bounds the starts of one transaction.
	maxStartBatch = 1_000
	// lockedStartDelay is the delay before another try to record the start of a job that was locked.
	lockedStartDelay = 50 * time.Millisecond
	// lockedStartTries is how many times a job may be found locked before it gives up its slot.
	lockedStartTries = 20
)

// startRecorder records the start of those jobs for which a rescue must know whether they had started
// (docs/internals/leases.md, Rescue). Concurrent starts share a commit.
type startRecorder struct {
	*workerEnv
	batcher batcher.Batcher[startRequest, startResult]
}

type startRequest struct {
	fence    jobsql.Fence
	failures int           // earlier tries without a response, which lengthen the timeout
	once     *once.Request // nil: the job needs no such check
}

type startResult struct {
	claim.Admission

	answer once.Answer
}

func newStartRecorder(env *workerEnv) *startRecorder {
	r := &startRecorder{workerEnv: env}
	r.batcher = batcher.Batcher[startRequest, startResult]{
		Name: "record starts", MaxRows: maxStartBatch, MaxWait: batcher.DefaultMaxWait, Exec: r.write,
		Size: func(startRequest) (rows, bytes int) { return 1, 0 },
	}
	return r
}

// record returns holding.Run once the start is on disk. Otherwise it returns holding.Release, with a delay if the database rejects the
// start or the job is a suspect that cannot run now. A job that must run alone waits here for the worker's other jobs.
func (r *startRecorder) record(handlerCtx context.Context, from *fetcher, f jobsql.Fence) (holding.Disposition, time.Duration) {
	result := r.ask(handlerCtx, from, startRequest{fence: f})
	if result.Verdict == claim.Started {
		return holding.Run, 0
	}
	return holding.Release, result.Delay
}

// recordOnce is record for a once-only job. If the database has not answered, the start may be on disk all the same.
func (r *startRecorder) recordOnce(handlerCtx context.Context, from *fetcher, request once.Request) (_ once.Answer, answered bool) {
	result := r.ask(handlerCtx, from, startRequest{fence: request.Fence, once: &request})
	if result.Verdict == claim.Started {
		return result.answer, true
	}
	return once.Answer{Verdict: once.Release, Delay: result.Delay}, false
}

// ask repeats a request until the job has started or must be released.
func (r *startRecorder) ask(handlerCtx context.Context, from *fetcher, request startRequest) startResult {
	ctx, cancel := context.WithCancel(context.Background()) // the pool's hooks must not see the handler's values
	defer cancel()
	defer context.AfterFunc(handlerCtx, cancel)()
	for cancellations, locked := 0, 0; ctx.Err() == nil; {
		result, err := r.batcher.Do(ctx, request)
		if result.Alone && (!r.reserveFor(request.fence) || !r.awaitOtherNodes(ctx)) {
			return startResult{}
		}
		switch {
		case ctx.Err() != nil:
		case pgdb.IsStatementCancelled(err) && cancellations == 0: // the server may have been briefly slow
			cancellations++
		case pgdb.IsRejected(err), pgdb.IsStatementCancelled(err):
			r.logs.rejectedClaims.Failed(err, "first", int64(request.fence.ID))
			return startResult{Admission: claim.Admission{Delay: rejectedRetry}}
		case err != nil:
			r.client.db.ResetAfterTimeout(err)
			r.logs.claimFailures.Failed(err)
			if r.siblings != nil && request.failures > 0 { // other nodes can use the slot
				return startResult{}
			}
			_ = backoff.Sleep(ctx, retryDelay(request.failures))
			request.failures++
		case result.Verdict == claim.Started, result.Verdict == claim.Refused:
			return result
		case result.Verdict == claim.Draining:
			_ = backoff.Sleep(ctx, claim.ReservedPoll)
			if r.stopping.Load() || from.settings.paused.Load() {
				return startResult{}
			}
		default:
			if locked++; locked == lockedStartTries {
				return startResult{}
			}
			_ = backoff.Sleep(ctx, lockedStartDelay)
		}
	}
	return startResult{}
}

// write records a batch of starts, in one transaction for the once-only jobs and one for the others. Any answer about a once-only job counts
// as [claim.Started] here, unless it is to ask again.
func (r *startRecorder) write(ctx context.Context, requests []startRequest) (_ []startResult, err error) {
	var fences []jobsql.Fence
	var checks []once.Request
	failures := 0
	for _, request := range requests {
		failures = max(failures, request.failures)
		if request.once != nil {
			checks = append(checks, *request.once)
		} else {
			fences = append(fences, request.fence)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, r.config.callTimeout(failures))
	defer cancel()
	var admissions map[jobsql.Fence]claim.Admission
	var answers map[jobsql.Fence]once.Answer
	if len(checks) > 0 {
		answers, err = once.Start(ctx, r.client.db, r.ID(), checks)
	}
	if len(fences) > 0 && err == nil {
		admissions, err = claim.Start(ctx, r.client.db, r.ID(), fences)
	}
	return pgdb.Column(requests, func(request startRequest) startResult {
		result := startResult{admissions[request.fence], answers[request.fence]}
		switch {
		case request.once == nil:
		case result.answer.Verdict == once.Locked:
			result.Verdict = claim.Locked
		default:
			result.Verdict = claim.Started
		}
		return result
	}), err
}
