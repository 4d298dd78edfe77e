package engine

import (
	"context"
	"crypto/rand"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// notifyEvery bounds how often one client sends wake-ups: the first of a burst goes at once, the rest together
// after this long. NOTIFY takes a lock on the whole database at commit, so it is neither sent from the
// transactions that insert and settle nor once for each of them.
const notifyEvery = 10 * time.Millisecond

// notifier sends the names of queues that got work, coalesced (docs/internals/claim.md, Wake-ups).
type notifier struct {
	store  *store.Store
	sender string // lets the client's workers ignore its wake-ups, which would each cause an empty claim
	logger *slog.Logger
	failed func(error) // called when a wake-up was not sent

	mu        sync.Mutex // protects following fields
	dirty     map[string]struct{}
	ended     map[tree.ID]struct{}
	active    bool          // a sender runs
	marks     uint64        // number of calls to mark and markEnded
	sent      uint64        // how many of those have been sent
	broken    error         // error from sending the latest wake-up, or nil
	announced chan struct{} // closed and replaced when sent increases
}

func newNotifier(st *store.Store, logger *slog.Logger, failed func(error)) *notifier {
	return &notifier{store: st, sender: rand.Text(), logger: logger, failed: failed, dirty: map[string]struct{}{}, ended: map[tree.ID]struct{}{}, announced: make(chan struct{})}
}

// mark schedules wake-ups for queues without blocking. It returns the error from the latest send, if any. A goroutine
// runs as long as there is something to send.
func (n *notifier) mark(queues []string) error {
	if len(queues) == 0 {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, q := range queues {
		n.dirty[q] = struct{}{}
	}
	n.markedLocked()
	return n.broken
}

// markEnded schedules notifications that the jobs have ended.
func (n *notifier) markEnded(ids []tree.ID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, id := range ids {
		n.ended[id] = struct{}{}
	}
	n.markedLocked()
}

func (n *notifier) markedLocked() {
	n.marks++
	if !n.active {
		n.active = true
		go n.send()
	}
}

func (n *notifier) send() {
	for {
		n.mu.Lock()
		if len(n.dirty)+len(n.ended) == 0 {
			n.active = false
			n.mu.Unlock()
			return
		}
		upTo := n.marks
		queues := make([]string, 0, len(n.dirty))
		for q := range n.dirty {
			queues = append(queues, q)
		}
		clear(n.dirty)
		ended := slices.Sorted(maps.Keys(n.ended))
		clear(n.ended)
		n.mu.Unlock()
		slices.Sort(queues)
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		var broken error
		if len(queues) > 0 {
			if broken = n.store.NotifyOthers(ctx, n.sender, queues); broken != nil {
				n.failed(broken)
				n.logger.Debug("coppice: wake-up not sent; polling will find the jobs", "error", broken)
			}
		}
		if len(ended) > 0 {
			if err := n.store.NotifyEnded(ctx, ended); err != nil {
				n.logger.Debug("coppice: could not send notifications of finished jobs; polling will find them", "error", err)
			}
		}
		cancel()
		n.mu.Lock()
		n.sent = upTo
		if len(queues) > 0 {
			n.broken = broken
		}
		close(n.announced)
		n.announced = make(chan struct{})
		n.mu.Unlock()
		<-time.After(notifyEvery)
	}
}

// flush waits until everything marked before the call has been sent. It does not wait for later marks.
func (n *notifier) flush(ctx context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for upTo := n.marks; n.sent < upTo; {
		told := n.announced
		n.mu.Unlock()
		var err error
		select {
		case <-told:
		case <-ctx.Done():
			err = whyEnded(ctx)
		}
		n.mu.Lock()
		if err != nil {
			return err
		}
	}
	return nil
}
