package engine

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/store"
)

const (
	// maxActive is the number of concurrent calls: while one waits for the disk, the next is executed.
	maxActive = 2
	// gatherFor is how long queued calls wait for active ones before starting anyway. The active calls may be stuck on
	// dead connections while all others work.
	gatherFor = time.Second
	// together is how long a shared call keeps its turn after it ends. Callers in a loop make their next call within
	// that time, and so are batched again.
	together = 100 * time.Microsecond
	// crowdSize is the number of callers that makes a transaction a crowd: no other transaction starts alongside it,
	// for at most crowdFor. Two turns would split a crowd in half, and each half would pay for a statement, a commit,
	// and the claim and settle that follow. The time limit keeps both turns in use if latency is high or a connection
	// hangs.
	crowdSize = 16
	crowdFor  = 10 * time.Millisecond
	// regroupFor replaces together for a crowd, whose callers take longer to call again. The wait ends once all have.
	regroupFor = time.Millisecond
)

// sharing combines small calls from many goroutines into shared transactions. While fewer than maxActive are in flight,
// a call runs immediately in its caller's goroutine; otherwise it is queued and batched with others. Thus a single call
// never waits, and 100 goroutines need only a few transactions and connections.
type sharing[Q, A any] struct {
	what     string                                                // name of the operation, for errors
	do       func(ctx context.Context, questions []Q) ([]A, error) // one transaction; answers in question order
	weigh    func(Q) (rows, bytes int)
	maxRows  int // per shared transaction
	maxBytes int
	size     store.BatchSize // rows per shared transaction
	patience time.Duration   // gatherFor, except in tests
	prepared bool            // the pool prepares connections per caller, so nothing is shared

	mu      sync.Mutex // protects following fields
	active  int        // calls in flight
	waiting []*sharer[Q, A]
	watched bool          // a timer will call hurry
	crowd   *shared[Q, A] // while this transaction is set, no other starts; nil: none
}

// sharer is a call that waits for a shared transaction.
type sharer[Q, A any] struct {
	question Q
	since    time.Time
	in       *shared[Q, A] // nil until the transaction starts
	done     chan struct{} // closed when the following fields are set
	answer   A
	err      error
	// apart means that the shared transaction was refused or cancelled, perhaps because of another call in it. This
	// call must be repeated alone.
	apart bool
}

// shared is a transaction of several callers. It is cancelled when none of them waits for it any more.
type shared[Q, A any] struct {
	callers []*sharer[Q, A]
	rows    int // total over all callers
	through int // the batch size confirmed by a success; 0: the batch was not full, so it confirms nothing
	left    int // guarded by sharing.mu
	cancel  context.CancelFunc
	// For a crowd that has ended: the number of callers still expected to call again (guarded by sharing.mu), and a
	// channel that is closed when it reaches zero.
	away      int
	regrouped chan struct{}
}

// ask runs one call, alone or batched with others; the failure of one does not affect the others. If ctx ends first, it
// is unknown whether the call took effect.
func (s *sharing[Q, A]) ask(ctx context.Context, question Q) (answer A, err error) {
	if s.prepared {
		return s.alone(ctx, question)
	}
	s.mu.Lock()
	if s.active < maxActive && s.crowd == nil {
		s.active++
		s.mu.Unlock()
		defer s.next()
		return s.alone(ctx, question)
	}
	one := &sharer[Q, A]{question: question, since: time.Now(), done: make(chan struct{})}
	s.waiting = append(s.waiting, one)
	if c := s.crowd; c != nil && c.away > 0 {
		if c.away--; c.away == 0 {
			close(c.regrouped)
		}
	}
	if !s.watched {
		s.watched = true
		time.AfterFunc(s.patience, s.hurry)
	}
	s.mu.Unlock()
	select {
	case <-one.done:
		if one.apart {
			return s.alone(ctx, question)
		}
		return one.answer, one.err
	case <-ctx.Done():
		s.leave(one)
		return answer, fmt.Errorf("%s: %w", s.what, whyEnded(ctx))
	}
}

func (s *sharing[Q, A]) alone(ctx context.Context, question Q) (answer A, err error) {
	answers, err := s.do(ctx, []Q{question})
	if err != nil {
		return answer, err
	}
	return answers[0], nil
}

// leave removes a caller whose context has ended.
func (s *sharing[Q, A]) leave(one *sharer[Q, A]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if one.in == nil {
		s.waiting = slices.DeleteFunc(s.waiting, func(w *sharer[Q, A]) bool { return w == one })
		return
	}
	if one.in.left--; one.in.left == 0 {
		one.in.cancel()
	}
}

// hurry starts queued calls that have waited too long, although others are still in flight. They are still batched, so
// that they do not exhaust the pool if a table lock is blocking everything.
func (s *sharing[Q, A]) hurry() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.waiting) > 0 {
		if left := s.patience - time.Since(s.waiting[0].since); left > 0 {
			time.AfterFunc(left, s.hurry)
			return
		}
		s.active++
		s.startLocked()
	}
	s.watched = false
}

// next runs when a call ends. It starts the next shared transaction if any callers are waiting.
func (s *sharing[Q, A]) next() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting) == 0 || s.crowd != nil {
		s.active--
		return
	}
	s.startLocked()
}

// disperse lets other transactions start alongside a crowd.
func (s *sharing[Q, A]) disperse(batch *shared[Q, A]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.crowd != batch {
		return
	}
	s.crowd = nil
	if len(s.waiting) > 0 && s.active < maxActive {
		s.active++
		s.startLocked()
	}
}

// startLocked starts a transaction for the first of the waiting callers, in a turn that is already counted as active.
func (s *sharing[Q, A]) startLocked() {
	n, rows, bytes, most, full := 0, 0, 0, s.size.Of(s.maxRows), false
	for n < len(s.waiting) {
		r, b := s.weigh(s.waiting[n].question)
		if full = rows+r > most; n > 0 && (full || bytes+b > s.maxBytes) {
			break
		}
		n, rows, bytes = n+1, rows+r, bytes+b
	}
	ctx, cancel := context.WithCancel(context.Background()) //nolint:gosec // run calls it in the end
	batch := &shared[Q, A]{callers: slices.Clone(s.waiting[:n]), rows: rows, left: n, cancel: cancel}
	s.waiting = slices.Delete(s.waiting, 0, n)
	if full { // the next call did not fit, so the batch is at its size limit
		batch.through = max(rows, most)
	}
	for _, one := range batch.callers {
		one.in = batch
	}
	if n >= crowdSize && len(s.waiting) == 0 { // a full batch gains nothing from being a crowd
		s.crowd = batch
	}
	go s.run(ctx, batch)
}

func (s *sharing[Q, A]) run(ctx context.Context, batch *shared[Q, A]) {
	defer s.next()
	defer batch.cancel()
	if len(batch.callers) >= crowdSize {
		defer s.disperse(batch)
		defer time.AfterFunc(crowdFor, func() { s.disperse(batch) }).Stop()
	}
	questions := make([]Q, len(batch.callers))
	for i, one := range batch.callers {
		questions[i] = one.question
	}
	answers, err := s.do(ctx, questions)
	switch {
	case err == nil:
		s.size.Through(batch.through)
	case store.IsStatementCancelled(err):
		s.size.CutOff(batch.rows)
	}
	apart := err != nil && len(questions) > 1 && (store.IsRefused(err) || store.IsStatementCancelled(err))
	linger := s.expectBack(batch)
	for i, one := range batch.callers {
		switch {
		case apart:
			one.apart = true
		case err != nil:
			one.err = err
		default:
			one.answer = answers[i]
		}
		close(one.done)
	}
	if len(batch.callers) > 1 {
		select {
		case <-time.After(linger):
		case <-batch.regrouped:
		}
	}
}

// expectBack is called before the callers of a transaction get their answers. It returns how long to keep the turn for
// their next calls.
func (s *sharing[Q, A]) expectBack(batch *shared[Q, A]) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.crowd != batch {
		return together
	}
	batch.away, batch.regrouped = batch.left, make(chan struct{})
	return regroupFor
}
