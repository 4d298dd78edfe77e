package dlq

import (
	"context"

	"github.com/coppicehq/coppice/store"
)

// Letters provides access to a store's dead-letter queue. It is safe for concurrent use.
type Letters struct {
	store *store.Store
}

// New returns a Letters for st, which must not be nil. It does not need to be closed.
func New(st *store.Store) *Letters { return &Letters{store: st} }

// By identifies the actor of a change and the reason for it, for the audit log. Its Check method validates it. Fields:
//
//   - Actor (string): a person or a program, in at most [MaxActorBytes]. Required.
//   - Reason (string): at most [MaxReasonBytes]. Optional.
type By = store.By

// Limits of a [By], in bytes.
const (
	MaxActorBytes  = store.MaxActorBytes
	MaxReasonBytes = store.MaxReasonBytes
)

// MaxEntries is the maximum number of dead letter ids per call.
const MaxEntries = store.MaxRestoreEntries

// wake notifies workers. If the notification is lost, they find the jobs at their next poll.
func (l *Letters) wake(ctx context.Context, queues []string) {
	if len(queues) > 0 {
		_ = l.store.Notify(context.WithoutCancel(ctx), queues)
	}
}
