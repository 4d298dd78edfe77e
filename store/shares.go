package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/base/queues"
)

// SetQueueFair sets whether a queue divides its slots among shares ([tree.Share]), within each priority. The setting applies
// to the jobs that are already queued, and interrupts none. It returns false if nothing changed.
//
// It builds or drops an index while work continues. That requires the role that runs the migrations, opens two connections
// outside the pool, and waits for older transactions. After an interruption, another call finishes the change.
func (s *Store) SetQueueFair(ctx context.Context, queue string, fair bool, by By) (bool, error) {
	return queues.SetFair(ctx, s.db, queue, fair, by)
}
