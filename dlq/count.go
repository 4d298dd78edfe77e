package dlq

import (
	"context"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
)

// Count returns the number of dead letters that match f. A filter on only queue, kind, reason and fingerprint
// uses precomputed counts; any other filter reads the matching rows.
func (l *Letters) Count(ctx context.Context, f Filter) (int64, error) {
	return deadletter.CountDead(ctx, l.db, f.internal())
}

// Unevaluated returns the number of dead letters that lists, plans and actions leave out only because f.Where cannot be
// evaluated for them: a value is encrypted or hidden, or a log was not kept. It reads the matches of f's other fields.
func (l *Letters) Unevaluated(ctx context.Context, f Filter) (int64, error) {
	n, _, err := deadletter.CountUnevaluated(ctx, l.db, f.internal(), false)
	return n, err
}

// Groups returns exact counts of the dead letters that match f by queue, kind, reason and fingerprint, largest
// group first. more reports whether the list was truncated to 1,000 groups.
//
// A filter on only those four fields is fast regardless of the number of dead letters. Any other filter reads
// all matching rows, so use it at most every few seconds, not once per job.
//
// Errors: [ErrBadFilter].
func (l *Letters) Groups(ctx context.Context, f Filter) (groups []dlqtype.Group, more bool, err error) {
	return deadletter.DeadGroups(ctx, l.db, f.internal())
}
