package engine

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// sweepLimit is the timeout for sweeping one tree. A reaper finishes any remaining work.
const sweepLimit = time.Minute

// sweeper finishes the cancellations and failures of trees that this worker's settles found under way
// (docs/internals/settle.md, Closing). Reapers do what it leaves.
type sweeper struct {
	client *Client
	logger *slog.Logger
	kick   chan struct{} // cap 1; add sends, loop receives

	mu    sync.Mutex // protects following field
	trees map[tree.ID]struct{}
}

func newSweeper(client *Client, logger *slog.Logger) *sweeper {
	return &sweeper{client: client, logger: logger, kick: make(chan struct{}, 1), trees: map[tree.ID]struct{}{}}
}

func (s *sweeper) add(roots []tree.ID) {
	if len(roots) == 0 {
		return
	}
	s.mu.Lock()
	for _, id := range roots {
		s.trees[id] = struct{}{}
	}
	s.mu.Unlock()
	select {
	case s.kick <- struct{}{}:
	default: // a kick is pending
	}
}

func (s *sweeper) take() []tree.ID {
	s.mu.Lock()
	defer s.mu.Unlock()
	roots := slices.Sorted(maps.Keys(s.trees))
	clear(s.trees)
	return roots
}

// loop sweeps until ctx ends.
func (s *sweeper) loop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.kick:
		}
		roots := s.take()
		if len(roots) > 1 {
			limited, cancel := context.WithTimeout(ctx, sweepLimit)
			swept, left, err := s.client.store.SweepMany(limited, roots)
			cancel()
			s.tell(swept)
			if roots = left; err != nil && ctx.Err() == nil {
				s.logger.Debug("coppice: could not close trees in a batch; closing them one by one", "trees", len(roots), "error", err)
			}
		}
		for _, root := range roots {
			limited, cancel := context.WithTimeout(ctx, sweepLimit)
			swept, err := s.client.store.Sweep(limited, root)
			cancel()
			s.tell(swept)
			if err != nil && ctx.Err() == nil {
				s.logger.Debug("coppice: a tree is not closed yet; a reaper will continue", "root_id", int64(root), "error", err)
			}
		}
	}
}

// tell wakes the queues and waiters affected by a sweep.
func (s *sweeper) tell(swept store.Swept) {
	s.client.wakeAll(swept.Woken)
	s.client.ended(swept.Ended)
}
