package telemetry

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
)

// hiddenTimeout is how long the end of a failed span may wait for the list of hidden queues. No job or insert waits with it.
const hiddenTimeout = 2 * time.Second

// hiddenQueues is the last reading of the hidden queues of a database.
//
// A queue may be hidden at any time, so a failure needs a reading that began after it. The failures that arrive during one reading
// all share the next, which keeps an outage from costing a query for each job.
type hiddenQueues struct {
	mu     sync.Mutex // protects following fields, and is held during a reading
	began  time.Time
	names  []string
	failed bool
}

// mayShowErrors reports whether some queues are known not to have been hidden at the time of a failure.
func mayShowErrors(db *pgdb.DB, failedAt time.Time, queues ...string) bool {
	h := pgdb.StateOf[hiddenQueues](db)
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.began.After(failedAt) {
		h.read(db)
	}
	return !h.failed && !slices.ContainsFunc(queues, func(queue string) bool { return slices.Contains(h.names, queue) })
}

func (h *hiddenQueues) read(db *pgdb.DB) {
	ctx, cancel := context.WithTimeout(context.Background(), hiddenTimeout)
	defer cancel()
	h.began, h.names = time.Now(), nil
	nodes, err := cluster.CallAll(ctx, db, browse.HiddenQueues)
	h.failed = err != nil
	for _, node := range nodes {
		h.names = append(h.names, node.Value...)
		h.failed = h.failed || node.Err != nil
	}
}
