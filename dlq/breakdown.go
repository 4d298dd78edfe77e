package dlq

import (
	"context"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/causes"
)

// Breakdown is the result of [Letters.Breakdown].
type Breakdown = causes.Report

// Breakdown is [Letters.Causes] with what varies within each cause, which causes are related, and when their jobs died. It reads all
// matches if there are at most 30,000, or fewer with long errors, and otherwise about 1,200 random ones of each cause.
//
// Errors: [ErrBadFilter].
func (l *Letters) Breakdown(ctx context.Context, f Filter, limit int) (*Breakdown, error) {
	return causes.Read(ctx, l.db, f, limit)
}

// Compare finds the fields of args, tags, workers and versions that distinguish the matches of f from completed jobs of their
// kind. Those come from the given queues, or from all if that is nil. It reads at most 2,000 jobs on each side, and never
// decrypts. A redacted store leaves out hidden queues. Errors: [ErrBadFilter].
func (l *Letters) Compare(ctx context.Context, f Filter, queues []string) (dlqtype.Comparison, error) {
	return causes.Compare(ctx, l.db, f, queues)
}
