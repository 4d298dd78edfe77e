package rerun

import (
	"context"
	"strings"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/tree"
)

// isDeclared reports whether the job was inserted with its tree. The kinds that a handler adds are in no definition.
func (j *job) isDeclared() bool {
	return j.parent == nil || (j.parentRound == 0 && j.parent.isDeclared())
}

// removedStepWarnings warns if the new tree of a scheduled run would have a step that no worker will claim.
func removedStepWarnings(ctx context.Context, db *pgdb.DB, tx pgdb.Tx, jobs []*job) ([]string, error) {
	var kinds []string
	for _, j := range jobs {
		needsWorker := j.runs() && j.Kind != tree.GroupKind && j.Kind != tree.SignalKind
		if needsWorker && j.repeatsWork() && j.isDeclared() {
			kinds = append(kinds, j.Kind)
		}
	}
	removed, err := schedule.RemovedAmong(ctx, db, tx, jobs[0].ID, jobs[0].Kind, pgdb.SortedUnique(kinds))
	if err != nil || len(removed) == 0 {
		return nil, err
	}
	return []string{"the new tree will wait for steps that the schedule no longer has and no worker runs: " +
		clip.String(strings.Join(removed, ", "), 200) + "; put them back, skip them, or rerun the period with a backfill, which uses the current steps"}, nil
}
