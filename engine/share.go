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
	// maxActive is how many calls are on their way at a time: while one waits for the disk, the next is worked on.
	maxActive = 2
	// gatherFor is how long a caller waits for the calls under way before those that have gathered go all
	// the same: the ones under way may hang on a connection that has gone dark, while all others work.
	gatherFor = time.Second
	// together is how long a call that was shared keeps its turn after its end. Callers that ask for one thing
	// after the other come back within that time, and so go together again.
	together = 100 * time.Microsecond
	// crowdSize is from how many callers on a transaction has no other started beside it, for at most crowdFor. Two turns would
	// split a crowd in halves, and each half pays for a statement, a commit, and the claim and settle that follow. The limit
	// in time keeps both turns in use where the database is far away, or a connection hangs.
	crowdSize = 16
	crowdFor  = 10 * time.Millisecond
	// regroupFor is together for a crowd, whose callers take longer to come back. It ends early once they all have.
	regroupFor = time.Millisecond
)

// sharing combines small calls of many goroutines into shared transactions. A call that comes while fewer
// than maxActive are under way goes at once, in its caller's goroutine; those that come meanwhile are
// gathered and go together. So a single call never waits, and a hundred goroutines wait for a few
// transactions, on as few connections, instead of a hundred.
type sharing[Q, A any] struct {
	what     string                                                // it does, for errors
	do       func(ctx context.Context, questions []Q) ([]A, error) // in one transaction; an answer for each question, in order
	weigh    func(Q) (rows, bytes int)
	maxRows  int // of those that share a transaction
	maxBytes int
	size     store.BatchSize // of one that is shared, in rows
	patience time.Duration   // gatherFor, but for tests
	prepared bool            // the pool prepares connections for who asks: nothing is shared

	mu      sync.Mutex // protects following fields
	active  int        // calls on their way
	waiting []*sharer[Q, A]
	watched bool          // a timer will call hurry
	crowd   *shared[Q, A] // the transaction beside which no other starts; nil: none
}

// sharer is a call that waits for a shared transaction.
type sharer[Q, A any] struct {
	question Q
	since    time.Time
	in       *shared[Q, A] // nil until it is on its way
	done     chan struct{} // closed when the following fields are set
	answer   A
	err      error
	// apart: the shared transaction was refused or cancelled, perhaps because of another call in it. This
	// one is to be repeated alone.
	apart bool
}

// shared is a transaction of several callers. It is cancelled when none of them waits for it any more.
type shared[Q, A any] struct {
	callers []*sharer[Q, A]
	rows    int // of all
	through int // so many go through, if these do; 0: as many as came say nothing of it
	left    int // guarded by sharing.mu
	cancel  context.CancelFunc
	// Of a crowd that has ended: how many callers are still expected back (guarded by sharing.mu), and a channel that is closed when none is.
	away      int
	regrouped chan struct{}
}

// ask asks one question, alone or with others; a failure of one does not affect the others. If ctx ends
// meanwhile, it is unknown whether it was done.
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

// hurry starts the gathered calls that have waited too long, although others are still under way. They still
// go in shared transactions: if it is a lock on the table that holds everything up, they must not use up the
// pool.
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

// next follows the end of a call: it starts the next shared transaction if any callers wait.
func (s *sharing[Q, A]) next() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting) == 0 || s.crowd != nil {
		s.active--
		return
	}
	s.startLocked()
}

// disperse lets other transactions start beside a crowd.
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
	if full { // the next did not fit: it had as many as it might
		batch.through = max(rows, most)
	}
	for _, one := range batch.callers {
		one.in = batch
	}
	if n >= crowdSize && len(s.waiting) == 0 { // one that is full gains nothing by it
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

// expectBack is called before the callers of a transaction get their answers. It returns how long to keep the turn for their next calls.
func (s *sharing[Q, A]) expectBack(batch *shared[Q, A]) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.crowd != batch {
		return together
	}
	batch.away, batch.regrouped = batch.left, make(chan struct{})
	return regroupFor
}
