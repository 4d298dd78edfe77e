package dlq

import (
	"context"

	"github.com/coppicehq/coppice/store"
)

// MaxGroups is the maximum number of groups that [Letters.Groups] returns.
const MaxGroups = store.MaxDeadGroups

// Group summarizes the dead letters that share a queue, kind, reason and fingerprint.
type Group = store.DeadGroup

// Groups returns exact counts of the dead letters that match f by queue, kind, reason and fingerprint, largest
// group first. more reports whether the list was truncated to [MaxGroups].
//
// A filter on only those four fields is fast regardless of the number of dead letters. Any other filter reads
// all matching rows, so use it at most every few seconds, not once per job.
//
// Errors: [ErrBadFilter].
func (l *Letters) Groups(ctx context.Context, f Filter) (groups []Group, more bool, err error) {
	return l.store.DeadGroups(ctx, f)
}
