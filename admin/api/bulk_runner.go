package api

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// bulkRetryWait is the pause after a step of a bulk operation has failed.
const bulkRetryWait = 5 * time.Second

// bulkRunner tracks the bulk operations that this handler runs. Reapers run them too; a step excludes other steps.
type bulkRunner struct {
	mu      sync.Mutex
	running map[dlqtype.BulkID]bool // true: it was requested again, so its state must be read once more
}

// runBulk runs a bulk operation in the background until it ends or is paused, so that it does not depend on a reaper.
// Call it after starting or resuming one.
func (c *call) runBulk(id dlqtype.BulkID) {
	s, r := c.server, &c.server.bulks
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running == nil {
		r.running = map[dlqtype.BulkID]bool{}
	}
	_, started := r.running[id]
	if r.running[id] = true; started {
		return
	}
	go func() {
		for r.next(id) {
			s.stepUntilIdle(id)
		}
	}()
}

// next reports whether the operation was requested since the last call, and otherwise forgets it.
func (r *bulkRunner) next(id dlqtype.BulkID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.running[id] {
		delete(r.running, id)
		return false
	}
	r.running[id] = false
	return true
}

func (s *server) stepUntilIdle(id dlqtype.BulkID) {
	ctx, stop := context.WithCancel(s.config.Context)
	defer stop()
	for {
		_, err := bulk.Run(ctx, pgdb.Of(s.config.Store), id, func(b bulk.Bulk) {
			if b.State == dlq.BulkPaused {
				stop()
			}
		})
		if err == nil || ctx.Err() != nil || pgdb.IsPoolClosed(err) || errors.Is(err, dlq.ErrNoBulk) {
			return
		}
		s.config.Logger.WarnContext(ctx, "bulk operation failed; retrying", "bulk", id, "error", err)
		if backoff.Sleep(ctx, bulkRetryWait) != nil {
			return
		}
	}
}

// runs reports whether this handler is running the operation.
func (r *bulkRunner) runs(id dlqtype.BulkID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.running[id]
	return ok
}
