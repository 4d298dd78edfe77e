// Package batcher combines small requests from many goroutines into shared transactions.
//
// While fewer than two transactions are in flight, a request runs immediately in its caller's goroutine; otherwise it
// is queued and batched with others. Thus a single request never waits, and 100 goroutines need only a few transactions
// and connections.
package batcher

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/engine/internal/ctxerr"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// DefaultMaxWait is the usual value of [Batcher.MaxWait].
const DefaultMaxWait = time.Second

const (
	// maxActive is the number of concurrent transactions: while one waits for the disk, the next is executed.
	maxActive = 2
	// linger is how long a batch still counts as active after it ends. Callers in a loop make their next request within
	// that time, and so are batched again.
	linger = 100 * time.Microsecond
	// largeBatch is the number of requests from which a batch is exclusive: no other transaction starts alongside it,
	// for at most maxExclusive. Two transactions would split its callers in half, and each half would pay for a
	// statement, a commit, and the claim and settle that follow. The time limit keeps both in use if latency is high or
	// a connection hangs.
	largeBatch   = 16
	maxExclusive = 10 * time.Millisecond
	// exclusiveLinger replaces linger for an exclusive batch, whose callers take longer to return. The wait ends once
	// all have.
	exclusiveLinger = time.Millisecond
)

// Batcher batches requests of type Q, whose responses have type R. Set the exported fields before the first request. It
// is safe for concurrent use.
type Batcher[Q, R any] struct {
	Name     string                                               // of the operation, for errors
	Exec     func(ctx context.Context, requests []Q) ([]R, error) // one transaction; responses in request order
	Size     func(Q) (rows, bytes int)
	MaxRows  int // per batch
	MaxBytes int // per batch
	// MaxWait is how long queued requests wait for active transactions before starting anyway. Those may be stuck on
	// dead connections while all others work.
	MaxWait time.Duration
	// Disabled makes every request run alone, as is required if the pool prepares connections per caller.
	Disabled bool

	size pgdb.BatchSize // rows per batch

	mu        sync.Mutex // protects following fields
	active    int        // transactions in flight
	queue     []*call[Q, R]
	timerSet  bool         // a timer will call startOverdue
	exclusive *batch[Q, R] // while this is set, no other transaction starts; nil: none
}

// call is a queued request.
type call[Q, R any] struct {
	request   Q
	queuedAt  time.Time
	ofHandler bool          // see [pgdb.ForHandler]
	batch     *batch[Q, R]  // nil until the transaction starts
	done      chan struct{} // closed when the following fields are set
	response  R
	err       error
	// retryAlone means that the batch was rejected or cancelled, perhaps because of another request in it.
	retryAlone bool
}

// batch is a transaction of several calls. It is cancelled when none of their callers waits for it any more.
type batch[Q, R any] struct {
	calls    []*call[Q, R]
	rows     int // total over all calls
	confirms int // the batch size confirmed by a success; 0: the batch was not full, so it confirms nothing
	waiters  int // guarded by Batcher.mu
	cancel   context.CancelFunc
	// For an exclusive batch that has ended: the number of callers still expected to return (guarded by Batcher.mu),
	// and a channel that is closed when it reaches zero.
	expected int
	returned chan struct{}
}

// Do runs one request, alone or batched with others; the failure of one does not affect the others. If ctx ends first,
// it is unknown whether the request took effect.
func (b *Batcher[Q, R]) Do(ctx context.Context, request Q) (response R, err error) {
	if b.Disabled {
		return b.DoAlone(ctx, request)
	}
	b.mu.Lock()
	if b.active < maxActive && b.exclusive == nil {
		b.active++
		b.mu.Unlock()
		defer b.next()
		return b.DoAlone(ctx, request)
	}
	c := &call[Q, R]{request: request, queuedAt: time.Now(), ofHandler: pgdb.IsForHandler(ctx), done: make(chan struct{})}
	b.queue = append(b.queue, c)
	if last := b.exclusive; last != nil && last.expected > 0 {
		if last.expected--; last.expected == 0 {
			close(last.returned)
		}
	}
	if !b.timerSet {
		b.timerSet = true
		time.AfterFunc(b.MaxWait, b.startOverdue)
	}
	b.mu.Unlock()
	select {
	case <-c.done:
		if c.retryAlone {
			return b.DoAlone(ctx, request)
		}
		return c.response, c.err
	case <-ctx.Done():
		b.abandon(c)
		return response, fmt.Errorf("%s: %w", b.Name, ctxerr.Of(ctx))
	}
}

// DoAlone runs one request immediately, in a transaction of its own.
func (b *Batcher[Q, R]) DoAlone(ctx context.Context, request Q) (response R, err error) {
	responses, err := b.Exec(ctx, []Q{request})
	if err != nil {
		return response, err
	}
	return responses[0], nil
}

// Queued returns the number of requests that wait for a transaction.
func (b *Batcher[Q, R]) Queued() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.queue)
}

// abandon removes a call whose context has ended.
func (b *Batcher[Q, R]) abandon(c *call[Q, R]) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.batch == nil {
		b.queue = slices.DeleteFunc(b.queue, func(other *call[Q, R]) bool { return other == c })
		return
	}
	if c.batch.waiters--; c.batch.waiters == 0 {
		c.batch.cancel()
	}
}

// startOverdue starts calls that have waited too long, although others are still in flight. They are still batched, so
// that they do not exhaust the pool if a table lock is blocking everything.
func (b *Batcher[Q, R]) startOverdue() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.queue) > 0 {
		if left := b.MaxWait - time.Since(b.queue[0].queuedAt); left > 0 {
			time.AfterFunc(left, b.startOverdue)
			return
		}
		b.active++
		b.startLocked()
	}
	b.timerSet = false
}

// next runs when a transaction ends. It starts the next batch if any calls are queued.
func (b *Batcher[Q, R]) next() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.queue) == 0 || b.exclusive != nil {
		b.active--
		return
	}
	b.startLocked()
}

// endExclusive lets other transactions start alongside tx.
func (b *Batcher[Q, R]) endExclusive(tx *batch[Q, R]) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.exclusive != tx {
		return
	}
	b.exclusive = nil
	if len(b.queue) > 0 && b.active < maxActive {
		b.active++
		b.startLocked()
	}
}

// startLocked starts a batch of the first queued calls. It must already be counted as active.
func (b *Batcher[Q, R]) startLocked() {
	n, rows, bytes, maxRows, full := 0, 0, 0, b.size.Limit(b.MaxRows), false
	for n < len(b.queue) {
		moreRows, moreBytes := b.Size(b.queue[n].request)
		if full = rows+moreRows > maxRows; n > 0 && (full || bytes+moreBytes > b.MaxBytes) {
			break
		}
		n, rows, bytes = n+1, rows+moreRows, bytes+moreBytes
	}
	ctx, cancel := context.WithCancel(context.Background()) //nolint:gosec // run calls it in the end
	tx := &batch[Q, R]{calls: slices.Clone(b.queue[:n]), rows: rows, waiters: n, cancel: cancel}
	b.queue = slices.Delete(b.queue, 0, n)
	if full { // the next call did not fit, so the batch is at its size limit
		tx.confirms = max(rows, maxRows)
	}
	for _, c := range tx.calls {
		c.batch = tx
		if c.ofHandler {
			ctx = pgdb.ForHandler(ctx)
		}
	}
	if n >= largeBatch && len(b.queue) == 0 { // a full batch gains nothing from being exclusive
		b.exclusive = tx
	}
	go b.run(ctx, tx)
}

func (b *Batcher[Q, R]) run(ctx context.Context, tx *batch[Q, R]) {
	defer b.next()
	defer tx.cancel()
	if len(tx.calls) >= largeBatch {
		defer b.endExclusive(tx)
		defer time.AfterFunc(maxExclusive, func() { b.endExclusive(tx) }).Stop()
	}
	requests := make([]Q, len(tx.calls))
	for i, c := range tx.calls {
		requests[i] = c.request
	}
	responses, err := b.Exec(ctx, requests)
	switch {
	case err == nil:
		b.size.Grow(tx.confirms)
	case pgdb.IsStatementCancelled(err):
		b.size.Shrink(tx.rows)
	}
	retryAlone := len(requests) > 1 && (pgdb.IsRejected(err) || pgdb.IsStatementCancelled(err) || errors.Is(err, payload.ErrEncrypt))
	wait := b.expectCallers(tx)
	for i, c := range tx.calls {
		if c.err, c.retryAlone = err, retryAlone; err == nil {
			c.response = responses[i]
		}
		close(c.done)
	}
	if len(tx.calls) > 1 {
		select {
		case <-time.After(wait):
		case <-tx.returned:
		}
	}
}

// expectCallers is called before the callers of a batch get their responses. It returns how long to wait for their next
// requests.
func (b *Batcher[Q, R]) expectCallers(tx *batch[Q, R]) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.exclusive != tx {
		return linger
	}
	tx.expected, tx.returned = tx.waiters, make(chan struct{})
	return exclusiveLinger
}
