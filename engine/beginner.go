package engine

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/store"
)

// beginner records the start of those jobs for which a rescue must know whether they had started ([store.Store.Begin]).
// Like outcomes, concurrent starts share a commit.
type beginner struct {
	worker *Worker
	size   store.BatchSize // starts per transaction

	mu      sync.Mutex // protects following fields
	waiting []beginning
	active  bool // write is running
}

// beginning is a job that waits, in its slot, until its start is recorded.
type beginning struct {
	fence  store.Fence
	locked int          // how many times the job was found locked
	answer chan goAhead // cap 1, written once
}

const (
	// beginAgain is the delay before another try to record the start of a job that was locked.
	beginAgain = 50 * time.Millisecond
	// beginTries is how many times a job may be found locked before it gives up its slot.
	beginTries = 20
)

// begin returns goRun once the start is on disk and goLater if the database refuses to record it. It returns goBack if
// the job stays locked, the claim is lost, or ctx ends. ctx must be the handler's context.
func (b *beginner) begin(ctx context.Context, f store.Fence) goAhead {
	one := beginning{fence: f, answer: make(chan goAhead, 1)}
	b.add(one)
	select {
	case answer := <-one.answer:
		return answer
	case <-ctx.Done():
		return goBack
	}
}

func (b *beginner) add(some ...beginning) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = append(b.waiting, some...)
	if !b.active {
		b.active = true
		b.worker.upkeep.Go(b.write)
	}
}

// again requeues the given starts after beginAgain.
func (b *beginner) again(some []beginning) {
	if len(some) == 0 {
		return
	}
	b.worker.upkeep.Go(func() {
		select {
		case <-b.worker.handlers.Done():
		case <-time.After(beginAgain):
			b.add(some...)
		}
	})
}

// take returns the next batch, at most n. Its jobs stay in waiting until drop is called.
func (b *beginner) take(n int) []beginning {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.worker.handlers.Err() != nil || len(b.waiting) == 0 {
		b.waiting = nil // no caller is waiting
	}
	batch := slices.Clone(b.waiting[:min(len(b.waiting), n)])
	b.active = len(batch) > 0
	return batch
}

func (b *beginner) drop(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = b.waiting[n:] // more may have been appended since take
}

// write records starts until none are waiting. If the database refuses or cancels a batch, it halves the batch size, so
// that one bad job does not keep the others from starting.
func (b *beginner) write() {
	cut := false // the first job was cancelled once on its own; it is retried in case the server was briefly slow
	for try, most := 0, maxSettle; ; {
		batch := b.take(b.size.Of(most))
		if len(batch) == 0 {
			return
		}
		fences := make([]store.Fence, len(batch))
		for i, one := range batch {
			fences[i] = one.fence
		}
		ctx, cancel := context.WithTimeout(b.worker.handlers, b.worker.config.patience(try))
		holds, err := b.worker.client.store.Begin(ctx, b.worker.ID(), fences)
		cancel()
		if b.worker.handlers.Err() != nil { // the callers have stopped waiting
			continue
		}
		if store.IsRefused(err) || store.IsStatementCancelled(err) {
			most = max(len(batch)/2, 1)
			if store.IsStatementCancelled(err) {
				b.size.CutOff(len(batch))
			}
			if len(batch) > 1 {
				continue
			}
			if cut = !cut && store.IsStatementCancelled(err); !cut {
				b.worker.refusedClaims.Failed(err, "first", int64(batch[0].fence.ID))
				b.drop(1)
				batch[0].answer <- goLater
			}
			continue
		}
		if err != nil {
			b.worker.client.unanswered(err)
			b.worker.claimFailures.Failed(err)
			select {
			case <-b.worker.handlers.Done():
			case <-time.After(retryIn(try)):
			}
			try++
			continue
		}
		try, most, cut = 0, min(2*most, maxSettle), false
		b.size.Through(len(batch))
		b.drop(len(batch))
		var locked []beginning
		for _, one := range batch {
			begun, there := holds[one.fence]
			if there && !begun {
				one.locked++
			}
			switch {
			case begun:
				one.answer <- goRun
			case there && one.locked < beginTries:
				locked = append(locked, one)
			default:
				one.answer <- goBack
			}
		}
		b.again(locked)
	}
}
