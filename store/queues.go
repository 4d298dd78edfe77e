package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/queues"
)

// ForgetQueue removes the row of a queue that is no longer used. A queue with live jobs, dead letters or settings keeps
// its row, which is not an error. The next worker that registers for the queue creates the row again.
func (s *Store) ForgetQueue(ctx context.Context, name string) error {
	return queues.Remove(ctx, s.db, name)
}

// PauseQueue stops all workers from claiming a queue's jobs until it is resumed. Running jobs continue. Workers return
// claimed but unstarted jobs, without consuming attempts, when they learn of the pause: immediately through LISTEN, or
// otherwise at the next heartbeat. It returns false if the queue was already paused. Locks: the queue's row.
func (s *Store) PauseQueue(ctx context.Context, name string, by By) (bool, error) {
	return queues.Pause(ctx, s.db, name, by)
}

// ResumeQueue ends a pause. It returns false if the queue was not paused. Locks: the queue's row.
func (s *Store) ResumeQueue(ctx context.Context, name string, by By) (bool, error) {
	return queues.Resume(ctx, s.db, name, by)
}

// SetHidden sets whether a queue's job data and error texts are hidden from a [Store.Redacted] store, which the coppice
// command uses. It takes effect immediately, including for finished jobs. It returns false if nothing changed. Locks:
// the queue's row.
func (s *Store) SetHidden(ctx context.Context, queue string, hidden bool, by By) (bool, error) {
	return queues.SetHidden(ctx, s.db, queue, hidden, by)
}
