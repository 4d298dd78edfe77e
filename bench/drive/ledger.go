package drive

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// chunkBits is the number of jobs per chunk of a ledger.
const chunkBits = 1 << 20

// ledger records which jobs have run, in a bitmap that grows as needed.
type ledger struct {
	ran     atomic.Int64              // jobs
	repeats atomic.Int64              // repeated runs of jobs
	wrong   atomic.Int64              // parents that have not read exactly their children's results
	slept   atomic.Int64              // nanoseconds, in all handlers
	first   atomic.Pointer[time.Time] // when the first job ran
	target  atomic.Int64
	reached chan struct{} // has a value when target was reached

	mu     sync.RWMutex // protects the following field, not what is in the chunks
	chunks []*[chunkBits / 32]atomic.Uint32
}

func newLedger() *ledger { return &ledger{reached: make(chan struct{}, 1)} }

// mark records that job n ran.
func (l *ledger) mark(n int) {
	bit := uint32(1) << (n % 32)
	if l.chunk(n / chunkBits)[n%chunkBits/32].Or(bit)&bit != 0 {
		l.repeats.Add(1)
		return
	}
	ran := l.ran.Add(1)
	if ran == 1 {
		l.first.Store(new(time.Now()))
	}
	if ran == l.target.Load() {
		l.signal()
	}
}

// startClock is called when a worker has started. It returns the time, or that of the first job if one has already run.
func (l *ledger) startClock() time.Time {
	if first := l.first.Load(); first != nil {
		return *first
	}
	return time.Now()
}

func (l *ledger) chunk(i int) *[chunkBits / 32]atomic.Uint32 {
	l.mu.RLock()
	if i < len(l.chunks) {
		defer l.mu.RUnlock()
		return l.chunks[i]
	}
	l.mu.RUnlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	for i >= len(l.chunks) {
		l.chunks = append(l.chunks, new([chunkBits / 32]atomic.Uint32))
	}
	return l.chunks[i]
}

func (l *ledger) signal() {
	select {
	case l.reached <- struct{}{}:
	default:
	}
}

// checkResults fails unless every parent read exactly its children's results.
func (l *ledger) checkResults() error {
	if wrong := l.wrong.Load(); wrong > 0 {
		return fmt.Errorf("%d parents have not read exactly their children's results", wrong)
	}
	return nil
}

// await returns when the given number of jobs have run. It fails after a minute without progress.
func (l *ledger) await(ctx context.Context, jobs int64) error {
	l.target.Store(jobs)
	if l.ran.Load() >= jobs {
		return nil
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	last, moved := l.ran.Load(), time.Now()
	for {
		select {
		case <-l.reached:
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		ran := l.ran.Load()
		switch {
		case ran >= jobs:
			return nil
		case ran != last:
			last, moved = ran, time.Now()
		case time.Since(moved) > stuckAfter:
			return fmt.Errorf("%d of %d jobs have run, and none for a minute", ran, jobs)
		}
	}
}
