package dlqcmd

import (
	"context"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/store"
)

// runBulk starts a bulk operation on a target, and follows it.
func runBulk(
	ctx context.Context, a *app.App, st *store.Store, t target, spec dlq.BulkSpec, flags jobcmd.BulkFlags, writeJSON func(dlq.Bulk) error,
) (dlq.BulkID, error) {
	if spec.IDs = t.ids; len(t.ids) == 0 {
		spec.Filter, spec.MaxMatched = t.filter, t.maxMatched
	}
	b, err := dlq.New(st).Start(ctx, a.Flags.By, spec)
	if err != nil {
		return 0, err
	}
	return b.ID, jobcmd.FollowBulk(ctx, a, st, b, flags, writeJSON)
}
