package engine

import (
	"context"
	"slices"
	"sync"

	"github.com/coppicehq/coppice/internal/store/live/lease"
)

// maxOtherQueues bounds the memory of a client that makes up queue names.
const maxOtherQueues = 1_000

// otherQueues are the queues that a client has given work, and that none of its own workers serves. Usually another process does.
// But a child does not inherit its parent's queue, so a service that serves only "mail" easily sends children to "default",
// where they wait forever. That queue has no worker that could warn of it, so the sender's worker does.
type otherQueues struct {
	mu        sync.Mutex // protects following fields
	unchecked map[string]bool
	warned    map[string]bool
}

func (o *otherQueues) add(queue string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.warned[queue] || len(o.unchecked)+len(o.warned) >= maxOtherQueues {
		return
	}
	if o.unchecked == nil {
		o.unchecked = map[string]bool{}
	}
	o.unchecked[queue] = true
}

// take returns the queues that have been given work since the last call.
func (o *otherQueues) take() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	defer clear(o.unchecked)
	return sortedKeys(o.unchecked)
}

// firstWarning reports whether none of the client's workers has warned of the queue yet.
func (o *otherQueues) firstWarning(queue string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.warned == nil {
		o.warned = map[string]bool{}
	}
	first := !o.warned[queue]
	o.warned[queue] = true
	return first
}

// checkOtherQueues warns once of each of the client's [otherQueues] that has jobs and no worker at two heartbeats in a row. At the
// first, its worker may have been restarting.
func (m *monitor) checkOtherQueues(ctx context.Context) {
	if m.stopping.Load() {
		return
	}
	other := &m.client.otherQueues
	for _, queue := range m.unserved {
		other.add(queue)
	}
	queues := other.take()
	if len(queues) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, m.config.callTimeout(0))
	defer cancel()
	found, err := lease.FindUnserved(ctx, m.client.db, queues)
	before := m.unserved
	m.unserved = nil
	if err != nil {
		m.config.Logger.Debug("coppice: could not check for queues without a worker", "error", err)
		for _, queue := range queues {
			other.add(queue)
		}
	}
	for _, u := range found {
		if !slices.Contains(before, u.Queue) {
			m.unserved = append(m.unserved, u.Queue)
		} else if other.firstWarning(u.Queue) {
			m.config.Logger.Warn("coppice: this process added jobs to a queue that no worker serves; they wait until one does; "+
				"serve that queue, or give the jobs another one (a child does not inherit its parent's queue)",
				"queue", u.Queue, "kind", u.Kind, "job_id", int64(u.First))
		}
	}
}
