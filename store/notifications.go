package store

import (
	"context"

	"github.com/coppicehq/coppice/internal/store/notify"
	"github.com/coppicehq/coppice/tree"
)

// NotifyEnded notifies waiters that the jobs have ended.
func (s *Store) NotifyEnded(ctx context.Context, ids []tree.ID) error {
	return notify.JobsEnded(ctx, s.db, ids)
}

// Channel returns the NOTIFY channel for the schema's wake-ups. The payload is a queue name, optionally followed by a
// tab and the sender. PostgreSQL limits channel names to 63 bytes, so a long schema name is replaced by its hash.
func (s *Store) Channel() string {
	return notify.WakeChannel(s.db)
}

// Notify tells listening workers that the queues may have jobs. Names that cannot be a queue's are left out,
// since the server would refuse the whole message.
func (s *Store) Notify(ctx context.Context, queues []string) error {
	return notify.Wake(ctx, s.db, queues)
}
