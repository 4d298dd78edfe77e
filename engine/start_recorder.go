package engine

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/backoff"
	"github.com/coppicehq/coppice/store"
)

// startRecorder records the start of those jobs for which a rescue must know whether they had started
// (docs/internals/leases.md, Rescue). Like outcomes, concurrent starts share a commit.
type startRecorder struct {
	*workerEnv
	ctx     context.Context //nolint:containedctx // the parent of all handlers' contexts: once it ends, no caller is waiting
	size    store.BatchSize // starts per transaction
	writers sync.WaitGroup

	mu      sync.Mutex // protects following fields
	waiting []pendingStart
	active  bool // write is running
}

// pendingStart is a job that waits, in its slot, until its start is recorded.
type pendingStart struct {
	fence  store.Fence
	locked int              // how many times the job was found locked
	result chan disposition // cap 1, written once
}

const (
	// maxStartBatch bounds the starts of one transaction.
	maxStartBatch = 1_000
	// lockedStartDelay is the delay before another try to record the start of a job that was locked.
	lockedStartDelay = 50 * time.Millisecond
	// lockedStartTries is how many times a job may be found locked before it gives up its slot.
	lockedStartTries = 20
)

// record returns claimRun once the start is on disk and claimDefer if the database rejects it. It returns claimRelease if
// the job stays locked, the claim is lost, or ctx ends. ctx must be the handler's context.
func (r *startRecorder) record(ctx context.Context, f store.Fence) disposition {
	start := pendingStart{fence: f, result: make(chan disposition, 1)}
	r.add(start)
	select {
	case result := <-start.result:
		return result
	case <-ctx.Done():
		return claimRelease
	}
}

func (r *startRecorder) add(starts ...pendingStart) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waiting = append(r.waiting, starts...)
	if !r.active {
		r.active = true
		r.writers.Go(r.write)
	}
}

// retryLater requeues the given starts after lockedStartDelay.
func (r *startRecorder) retryLater(starts []pendingStart) {
	if len(starts) == 0 {
		return
	}
	r.writers.Go(func() {
		if backoff.Sleep(r.ctx, lockedStartDelay) == nil {
			r.add(starts...)
		}
	})
}

// take returns the next batch, at most n. Its jobs stay in waiting until drop is called.
func (r *startRecorder) take(n int) []pendingStart {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() != nil || len(r.waiting) == 0 {
		r.waiting = nil // no caller is waiting
	}
	batch := slices.Clone(r.waiting[:min(len(r.waiting), n)])
	r.active = len(batch) > 0
	return batch
}

func (r *startRecorder) drop(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waiting = r.waiting[n:] // more may have been appended since take
}

// write records starts until none are waiting. If the database rejects or cancels a batch, it halves the batch size, so
// that one bad job does not keep the others from starting.
func (r *startRecorder) write() {
	cancelled := false // the first job was cancelled once on its own; it is retried in case the server was briefly slow
	for try, limit := 0, maxStartBatch; ; {
		batch := r.take(r.size.Of(limit))
		if len(batch) == 0 {
			return
		}
		fences := make([]store.Fence, len(batch))
		for i, start := range batch {
			fences[i] = start.fence
		}
		ctx, cancel := context.WithTimeout(r.ctx, r.config.callTimeout(try))
		results, err := r.client.store.Begin(ctx, r.ID(), fences)
		cancel()
		if r.ctx.Err() != nil { // the callers have stopped waiting
			continue
		}
		if store.IsRefused(err) || store.IsStatementCancelled(err) {
			limit = max(len(batch)/2, 1)
			if store.IsStatementCancelled(err) {
				r.size.CutOff(len(batch))
			}
			if len(batch) > 1 {
				continue
			}
			if cancelled = !cancelled && store.IsStatementCancelled(err); !cancelled {
				r.logs.rejectedClaims.Failed(err, "first", int64(batch[0].fence.ID))
				r.drop(1)
				batch[0].result <- claimDefer
			}
			continue
		}
		if err != nil {
			r.client.resetOnTimeout(err)
			r.logs.claimFailures.Failed(err)
			_ = backoff.Sleep(r.ctx, retryDelay(try))
			try++
			continue
		}
		try, limit, cancelled = 0, min(2*limit, maxStartBatch), false
		r.size.Through(len(batch))
		r.drop(len(batch))
		var locked []pendingStart
		for _, start := range batch {
			recorded, held := results[start.fence]
			if held && !recorded {
				start.locked++
			}
			switch {
			case recorded:
				start.result <- claimRun
			case held && start.locked < lockedStartTries:
				locked = append(locked, start)
			default:
				start.result <- claimRelease
			}
		}
		r.retryLater(locked)
	}
}
