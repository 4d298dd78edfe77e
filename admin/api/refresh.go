package api

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Two things bound the load of clients that keep their reads current. Every response suggests a pause that grows with its cost and
// with the number of event streams, and clients that accept a response of that age share one.
const (
	refreshAfterHeader = "Coppice-Refresh-After"

	pausePerStream = 100 * time.Millisecond
	pausePerCost   = 20              // times the duration of the read, for each stream
	maxRefreshAge  = 5 * time.Minute // the longest pause, and the oldest shared response
	maxSharedReads = 500
)

// sharedReads holds the responses to recent refreshes.
type sharedReads struct {
	mu    sync.Mutex
	reads map[string]*sharedRead
}

// sharedRead is one execution of a read. The fields after done are valid once it is closed.
type sharedRead struct {
	began time.Time
	done  chan struct{}
	ok    bool
	body  any
	took  time.Duration
}

// read returns the body of the response to a reader's GET. If the request accepts an earlier response, that may be one given to a
// caller with the same rights. Nothing may modify it.
func (c *call) read(ctx context.Context, respond func() (any, error)) (body any, err error) {
	var key string
	maxAge := acceptedAge(c.request)
	if maxAge > 0 {
		hidden, err := c.ops.HiddenQueues(ctx) // hiding a queue takes effect at once
		if err != nil {
			return nil, err
		}
		key = fmt.Sprintf("%q %q %q", c.request.URL.RequestURI(), c.Role, hidden)
		if c.limited() { // such a caller sees only its own bulk operations
			key += fmt.Sprintf(" %q %q", c.Queues, c.owner())
		}
	}
	r, shared, err := c.server.shared.do(ctx, key, maxAge, respond)
	if err != nil {
		return nil, err
	}
	if shared {
		c.writer.Header().Set("Age", strconv.Itoa(int(math.Ceil(time.Since(r.began).Seconds()))))
	}
	pause := min(time.Duration(c.server.events.count())*(pausePerStream+pausePerCost*r.took), maxRefreshAge)
	c.writer.Header().Set(refreshAfterHeader, strconv.Itoa(int(pause.Seconds())))
	return r.body, nil
}

// acceptedAge returns the request's Cache-Control: max-age, or zero.
func acceptedAge(r *http.Request) time.Duration {
	text, found := strings.CutPrefix(r.Header.Get("Cache-Control"), "max-age=")
	seconds, err := strconv.ParseUint(text, 10, 31)
	if !found || err != nil {
		return 0
	}
	return min(time.Duration(seconds)*time.Second, maxRefreshAge)
}

// do returns a read of key that began within maxAge, or else a new one. A failure is never shared, because it may be
// that of the other caller alone, who may have left.
func (s *sharedReads) do(ctx context.Context, key string, maxAge time.Duration, respond func() (any, error)) (*sharedRead, bool, error) {
	r, shared := s.join(key, maxAge)
	for ; shared; r, shared = s.join(key, maxAge) {
		select {
		case <-ctx.Done():
			return nil, false, ctx.Err()
		case <-r.done:
		}
		if r.ok {
			return r, true, nil
		}
	}
	defer func() { // also after a panic
		if !r.ok {
			s.expire(key, r.began)
		}
		close(r.done)
	}()
	body, err := respond()
	r.body, r.ok, r.took = body, err == nil, time.Since(r.began)
	return r, false, err
}

// join returns another caller's read, or a new one that the caller must execute.
func (s *sharedReads) join(key string, maxAge time.Duration) (r *sharedRead, shared bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	earlier := s.reads[key]
	if earlier != nil && time.Since(earlier.began) < maxAge {
		return earlier, true
	}
	r = &sharedRead{began: time.Now(), done: make(chan struct{})}
	if maxAge > 0 && (earlier != nil || len(s.reads) < maxSharedReads) {
		if s.reads == nil {
			s.reads = map[string]*sharedRead{}
		}
		s.reads[key] = r
		began := r.began // the timer must not keep a replaced response in memory
		time.AfterFunc(maxRefreshAge, func() { s.expire(key, began) })
	}
	return r, false
}

// expire removes the read of key, unless a later one has replaced it.
func (s *sharedReads) expire(key string, began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.reads[key]; r != nil && r.began.Equal(began) {
		delete(s.reads, key)
	}
}
