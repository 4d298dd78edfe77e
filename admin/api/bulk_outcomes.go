package api

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/bulk"
)

// How long a request waits for a count of outcomes, and how long the count may continue without it.
const (
	outcomesWait    = 300 * time.Millisecond
	outcomesTimeout = 5 * time.Minute
)

// outcomeCounter lets one count of outcomes run at a time.
type outcomeCounter struct {
	mu   sync.Mutex
	done chan struct{} // closed when the count ends; nil: none is running
}

// countOutcomes counts the outcomes that are due, as a reaper would, if one of the operations is a retry without final ones.
// It reports whether the count ended within outcomesWait. Otherwise a later request sees the result.
func (s *server) countOutcomes(ctx context.Context, bulks ...bulk.Bulk) bool {
	provisional := func(b bulk.Bulk) bool { return b.Kind == dlq.BulkRetry && (b.Outcomes == nil || !b.Outcomes.Final) }
	if !slices.ContainsFunc(bulks, provisional) {
		return false
	}
	select {
	case <-s.startCount():
		return true
	case <-time.After(outcomesWait):
	case <-ctx.Done():
	}
	return false
}

// startCount starts a count, unless one is running, and returns a channel that is closed when it ends.
func (s *server) startCount() <-chan struct{} {
	c := &s.outcomes
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done != nil {
		return c.done
	}
	c.done = make(chan struct{})
	go func() {
		ctx, cancel := context.WithTimeout(s.config.Context, outcomesTimeout)
		defer cancel()
		_, err := ops.Each(ctx, &ops.Session{Store: s.config.Store}, func(node *ops.Session) (struct{}, error) {
			return struct{}{}, bulk.CountDueOutcomes(ctx, pgdb.Of(node.Store))
		})
		if err != nil && s.config.Context.Err() == nil && !pgdb.IsPoolClosed(err) && !pgdb.IsReadOnly(err) && !pgdb.IsPermissionDenied(err) {
			s.config.Logger.WarnContext(ctx, "cannot count the outcomes of bulk retries", "error", err)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		close(c.done)
		c.done = nil
	}()
	return c.done
}
