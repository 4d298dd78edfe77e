package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/changes"
)

const (
	eventInterval  = time.Second      // between the source's queries, at least
	maxEventPause  = 15 * time.Second // and at most: they are paced like a refresh
	eventHeartbeat = 15 * time.Second // keeps proxies from closing a quiet stream, and detects a vanished client
	eventStreamAge = 5 * time.Minute  // then the client reconnects, so a vanished one is dropped in any case
	maxListeners   = 1_000
)

func (s *server) eventRoutes() {
	register(s, operation{ // not scoped: a topic covers all queues
		ID: "streamEvents", Method: http.MethodGet, Path: "/events", Nodes: allNodes, Roles: readers, Stream: []string{"text/event-stream"},
		Summary: "Stream changes as server-sent events",
		Description: `Each event is named change, and its data, such as {"changed": ["jobs", "queues"]}, lists the resources to read ` +
			`again: jobs, trees, dead-letters, queues, limits, workers, bulks, audit, reaper and schedules. The first event lists ` +
			`all of them. There is at most one event a second. The server ends a stream after five minutes; reconnect then.`,
	}, streamEvents)
}

func streamEvents(ctx context.Context, c *call, _ *struct{}) (func(huma.Context), error) {
	s := c.server
	l := s.listen()
	if l == nil {
		return nil, problemTooMany.errorf("the server already has %d event streams", maxListeners)
	}
	return func(huma.Context) {
		defer s.events.remove(l)
		c.writer.Header().Set("Content-Type", "text/event-stream")
		c.writer.Header().Set("X-Accel-Buffering", "no") // for nginx
		control := http.NewResponseController(c.writer)
		heartbeat, end := time.NewTicker(eventHeartbeat), time.After(eventStreamAge)
		defer heartbeat.Stop()
		for text := "retry: 1000\n\n"; ; {
			_ = control.SetWriteDeadline(time.Now().Add(s.config.Timeout)) // not every ResponseWriter has deadlines
			if _, err := fmt.Fprint(c.writer, text); err != nil || control.Flush() != nil {
				return
			}
			_ = control.SetWriteDeadline(time.Time{})
			select {
			case <-ctx.Done():
				return
			case <-l.closed:
				return
			case <-end:
				return
			case <-heartbeat.C:
				text = ":\n\n"
			case <-l.wake:
				text = s.events.next(l)
			}
		}
	}, nil
}

// eventSource polls the database once for all listeners, and only while there are any. It never waits for a listener.
type eventSource struct {
	ticks <-chan time.Time // replaces the pauses in tests

	mu        sync.Mutex
	listeners map[*listener]struct{}
	versions  []string           // of each topic; nil before the first poll
	stop      context.CancelFunc // of the poller; nil if there is none
	closed    <-chan struct{}    // closed when the poller stops
}

// listener is one client. It keeps the versions that it was last told of, so changes that it was too slow for coalesce.
type listener struct {
	wake   chan struct{}
	closed <-chan struct{}
	seen   []string
}

// listen adds a listener, or returns nil if there are too many.
func (s *server) listen() *listener {
	e := &s.events
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.listeners) >= maxListeners {
		return nil
	}
	if e.stop == nil {
		ctx, stop := context.WithCancel(s.config.Context)
		e.listeners, e.versions, e.stop, e.closed = map[*listener]struct{}{}, nil, stop, ctx.Done()
		go func() {
			defer stop()
			s.pollChanges(ctx)
		}()
	}
	l := &listener{wake: make(chan struct{}, 1), closed: e.closed}
	if e.listeners[l] = struct{}{}; e.versions != nil {
		l.wake <- struct{}{}
	}
	return l
}

func (e *eventSource) count() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.listeners)
}

func (e *eventSource) remove(l *listener) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if delete(e.listeners, l); len(e.listeners) == 0 {
		e.stop()
		e.stop = nil
	}
}

func (s *server) pollChanges(ctx context.Context) {
	for failing := false; ; {
		began := time.Now()
		// Cancelling a query would close its connection, so one that has started may finish.
		query, cancel := context.WithTimeout(context.WithoutCancel(ctx), readyTimeout)
		versions, err := versionsOfAll(query, pgdb.Of(s.config.Store))
		cancel()
		switch {
		case err == nil:
			s.events.publish(ctx, versions)
		case pgdb.IsPoolClosed(err), ctx.Err() != nil:
			return
		case !failing:
			s.config.Logger.WarnContext(ctx, "cannot look for changes; retrying", "error", err)
		}
		failing = err != nil
		ticks := s.events.ticks
		if ticks == nil {
			pause := time.Duration(s.events.count()) * pausePerCost * time.Since(began)
			ticks = time.After(min(max(pause, eventInterval), maxEventPause))
		}
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
	}
}

// versionsOfAll joins the versions of the nodes that answer, so every topic changes when a node goes down or returns.
func versionsOfAll(ctx context.Context, db *pgdb.DB) ([]string, error) {
	nodes, err := cluster.CallAll(ctx, db, changes.Versions)
	versions, answered := make([]string, len(changes.Topics())), false
	for _, node := range nodes {
		if node.Err != nil {
			err = node.Err
			continue
		}
		answered = true
		for i, version := range node.Value {
			versions[i] += fmt.Sprintf("%d:%s ", node.Node.Number, version)
		}
	}
	if !answered {
		return nil, err
	}
	return versions, nil
}

func (e *eventSource) publish(ctx context.Context, versions []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if ctx.Err() != nil || slices.Equal(e.versions, versions) { // a stopped poller may have a successor
		return
	}
	e.versions = versions
	for l := range e.listeners {
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

// next returns the event for what has changed since the listener's last one, or "" if nothing has.
func (e *eventSource) next(l *listener) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	var changed []string
	for i, topic := range changes.Topics() {
		if l.seen == nil || l.seen[i] != e.versions[i] {
			changed = append(changed, topic)
		}
	}
	if l.seen = e.versions; changed == nil {
		return ""
	}
	list, _ := json.Marshal(changed) // strings always encode
	return fmt.Sprintf("event: change\ndata: {\"changed\":%s}\n\n", list)
}
