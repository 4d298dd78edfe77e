package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/queues"
)

// PauseQueue stops all workers from claiming a queue's jobs until it is resumed. Running jobs continue. Workers return
// claimed but unstarted jobs, without consuming attempts, when they learn of the pause: immediately through LISTEN, or
// otherwise at the next heartbeat. It returns false if the queue was already paused.
func (s *Store) PauseQueue(ctx context.Context, name string, by By) (bool, error) {
	return queues.Pause(ctx, s.db, name, by)
}

// ResumeQueue ends a pause. It returns false if the queue was not paused.
func (s *Store) ResumeQueue(ctx context.Context, name string, by By) (bool, error) {
	return queues.Resume(ctx, s.db, name, by)
}

// SetHidden sets whether a queue's job data and error texts are hidden from a [Store.Redacted] store, which the coppice
// command uses. It takes effect immediately, including for finished jobs. It returns false if nothing changed.
func (s *Store) SetHidden(ctx context.Context, queue string, hidden bool, by By) (bool, error) {
	return queues.SetHidden(ctx, s.db, queue, hidden, by)
}

// ForgetQueue removes a queue that is no longer used from [Store.Queues]. A queue with live jobs, dead letters or
// settings is kept, which is not an error. The next worker that starts on the queue registers it again.
func (s *Store) ForgetQueue(ctx context.Context, name string) error {
	return queues.Remove(ctx, s.db, name)
}
