package jobcmd

import (
	"context"
	"fmt"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	stored "github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// goneOutcome returns the outcome of a job that was live a moment ago, and is now in no table. A job that leaves in another way
// than by completing is in the audit log, and the error then says how.
func goneOutcome(ctx context.Context, st *store.Store, id, root tree.ID, ancestors ...tree.ID) (view.JobOutcome, error) {
	state, err := stored.Trace(ctx, pgdb.Of(st), id, root, ancestors...)
	switch {
	case err != nil:
		return view.JobOutcome{}, err
	case state == "":
		return view.JobOutcome{ID: id, Outcome: "unknown"}, nil
	}
	why := map[tree.State]string{
		tree.Cancelled: "it was cancelled, and its history is not kept", tree.Dead: "it died, and its dead letter was deleted",
	}[state]
	return view.JobOutcome{ID: id, Outcome: string(state), Error: why},
		fmt.Errorf("job %d did not complete: %s; see coppice audit --tree %d", id, why, root)
}
