package dlq

import (
	"context"
	"time"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/recovery/causes"
	"github.com/coppicehq/coppice/internal/util/twin"
)

// Breakdown is the result of [Letters.Breakdown].
type Breakdown struct {
	List     Causes                         // as from [Letters.Causes]
	Details  map[string]dlqtype.CauseDetail // by the ID of each listed cause
	Related  []dlqtype.RelatedCauses        // largest first; each listed cause is in exactly one
	From, To time.Time                      // the period that all Deaths divide into 24 equal intervals; zero without causes
}

// Breakdown is [Letters.Causes] with what varies within each cause, which causes are related, and when their jobs died. It reads all
// matches if there are at most 30,000, or fewer with long errors, and otherwise about 1,200 random ones of each cause.
//
// Errors: [ErrBadFilter].
func (l *Letters) Breakdown(ctx context.Context, f Filter, limit int) (*Breakdown, error) {
	return twin.Result[*Breakdown](causes.Read(ctx, l.db, f.internal(), limit))
}

// Compare finds the fields of args, tags, workers and versions that distinguish the matches of f from completed jobs of their
// kind. Those come from the given queues, or from all if that is nil. It reads at most 2,000 jobs on each side, and never
// decrypts. A redacted store leaves out hidden queues. Errors: [ErrBadFilter].
func (l *Letters) Compare(ctx context.Context, f Filter, queues []string) (dlqtype.Comparison, error) {
	return causes.Compare(ctx, l.db, f.internal(), queues)
}
