package work

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/store/live/remote"
)

// scanShare limits the scans of a queue by heartbeats to about 1/scanShare of the time. An old snapshot makes them slow.
const scanShare = 50

// idle reports whether a worker has nothing left to run or wait for. Delayed and snoozed jobs count if they are due within the
// horizon. Errors: [ErrLeaseExpired].
func (s *Service) idle(ctx context.Context, w *remote.Worker, horizon time.Duration) (out view.Idleness, err error) {
	switch {
	case w.Expired: // its handlers would not count
		return out, ErrLeaseExpired
	case w.Stopping:
		return view.Idleness{Idle: true}, nil
	}
	scope := backlog.Scope{Kinds: slices.Concat(w.Kinds, w.Finalizes), Queues: w.Queues, Remote: true}
	job, err := backlog.FindAwaited(ctx, s.db, scope, horizon)
	if err != nil {
		return out, err
	}
	out = view.Idleness{Idle: job == nil, Warnings: s.warnings(ctx, w.Queues)}
	if !out.Idle {
		out.Suspects, err = backlog.HasSuspects(ctx, s.db, scope)
	}
	return out, err
}

// warnings describes the ready jobs that no worker can run. The texts name no job, so that a client can log each once.
func (s *Service) warnings(ctx context.Context, queues []string) []string {
	found, _ := lease.FindUnhandled(ctx, s.db, queues) // advice must not fail a request
	return view.List(found, func(u lease.Unhandled) string {
		missing := "handler"
		if u.Finalizes {
			missing = "finalizer"
		}
		return fmt.Sprintf("jobs of kind %q are ready in queue %q, but no worker of that queue has a %s for it; they wait until one has",
			u.Kind, u.Queue, missing)
	})
}

// pacedWarnings is warnings for a heartbeat, which must not be late. It skips the queues that were just scanned.
func (s *Service) pacedWarnings(ctx context.Context, w *remote.Worker) []string {
	began := time.Now()
	s.mu.Lock()
	maps.DeleteFunc(s.nextScan, func(_ string, at time.Time) bool { return at.Before(began) })
	queues := slices.DeleteFunc(slices.Clone(w.Queues), func(queue string) bool { return !s.nextScan[queue].IsZero() })
	s.mu.Unlock()
	if len(queues) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, HeartbeatInterval(w.Lease)/5)
	defer cancel()
	warnings := s.warnings(ctx, queues)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, queue := range queues {
		s.nextScan[queue] = began.Add(scanShare * time.Since(began))
	}
	return warnings
}
