package consolebench_test

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const consoles = 50

// crowd simulates open consoles, by the rules of admin/console/web/src/data/query.ts. Their event streams are real.
type crowd struct {
	*bench
	t        *testing.T
	running  sync.WaitGroup
	requests atomic.Int64
	shared   atomic.Int64 // requests that got another's answer
	events   atomic.Int64
}

// openConsoles opens the event streams. The pages count as loaded: refresh starts their refreshes, and stop closes everything.
// Each read starts at a random point of its pause, so that on average a short period sees as many as a long one.
func (b *bench) openConsoles(t *testing.T) (c *crowd, refresh, stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	c, start := &crowd{bench: b, t: t}, make(chan struct{})
	var shown []page
	var streams []*atomic.Int64
	for _, p := range pages() {
		for range p.open {
			streams = append(streams, c.listen(ctx))
		}
		if p.open > 0 {
			shown = append(shown, p)
		}
	}
	require.Len(t, streams, consoles)
	for _, p := range shown {
		for _, read := range p.reads {
			if read.every == 0 {
				continue
			}
			r := b.request(t, read.request).WithContext(ctx)
			pause, _ := c.load(r, read.every, 0)
			first := b.random.Float64()
			for i, changedAt := range streams[:p.open] {
				phase := first + float64(i)/float64(p.open)
				c.running.Go(func() {
					<-start
					c.refresh(r, read.every, changedAt, pause, time.Duration(phase*float64(pause)))
				})
			}
		}
		streams = streams[p.open:]
	}
	c.requests.Store(0)
	refresh = sync.OnceFunc(func() { close(start) })
	return c, refresh, func() {
		cancel()
		refresh()
		c.running.Wait()
	}
}

// listen follows an event stream, and returns where it records the time of the latest event.
func (c *crowd) listen(ctx context.Context) *atomic.Int64 {
	response, err := c.server.Client().Do(c.request(c.t, "/events").WithContext(ctx)) //nolint:bodyclose // by the goroutine
	require.NoError(c.t, err)
	require.Equal(c.t, http.StatusOK, response.StatusCode)
	changedAt := new(atomic.Int64)
	c.running.Go(func() {
		defer func() { _ = response.Body.Close() }()
		for lines := bufio.NewScanner(response.Body); lines.Scan(); {
			if strings.HasPrefix(lines.Text(), "data:") {
				changedAt.Store(time.Now().UnixNano())
				c.events.Add(1)
			}
		}
	})
	return changedAt
}

// refresh repeats a read after each pause, if something has changed since its answer.
func (c *crowd) refresh(r *http.Request, every int, changedAt *atomic.Int64, pause, wait time.Duration) {
	var asOf time.Time
	for {
		select {
		case <-r.Context().Done():
			return
		case <-time.After(wait):
		}
		if wait = 100 * time.Millisecond; time.Unix(0, changedAt.Load()).After(asOf) {
			pause, asOf = c.load(r, every, pause)
			wait = pause
		}
	}
}

// load sends a read, and returns the pause after it and the time of its answer.
func (c *crowd) load(r *http.Request, every int, maxAge time.Duration) (pause time.Duration, asOf time.Time) {
	r = r.Clone(r.Context())
	r.Header.Set("Cache-Control", fmt.Sprintf("max-age=%d", maxAge/time.Second))
	began := time.Now()
	header, _, err := c.send(r)
	if err != nil && r.Context().Err() == nil {
		c.t.Error(err)
	}
	age, _ := strconv.Atoi(header.Get("Age"))
	asked, _ := strconv.Atoi(header.Get("Coppice-Refresh-After"))
	if c.requests.Add(1); age > 0 {
		c.shared.Add(1)
	}
	return max(time.Duration(max(every, asked))*time.Second, 5*time.Since(began)), began.Add(-time.Duration(age) * time.Second)
}
