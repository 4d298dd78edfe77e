package ops

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/backoff"
)

// RunLister lists the recent runs of a schedule, as a scheduler does.
type RunLister interface {
	// Runs returns them newest first. A limit of zero means all that are recorded.
	Runs(ctx context.Context, name string, limit int) ([]scheduletype.Run, error)
}

// AwaitWorker returns what became of a triggered run. The run of a pipeline file is only requested, and a worker may then skip it.
// AwaitWorker waits briefly for that decision, and returns the run unchanged if none comes. An empty overlap means the schedule's.
func AwaitWorker(ctx context.Context, lister RunLister, s scheduletype.Schedule, overlap scheduletype.OverlapPolicy, run scheduletype.Run) scheduletype.Run {
	overlap = cmp.Or(overlap, s.Overlap)
	if s.Owner != schedule.PipelineOwner || overlap != schedule.OverlapSkip && overlap != schedule.OverlapQueue {
		return run
	}
	const patience, interval = 3 * time.Second, 100 * time.Millisecond // workers look for requests every second
	for end := time.Now().Add(patience); run.State == schedule.RunRequested && time.Now().Before(end) && backoff.Sleep(ctx, interval) == nil; {
		runs, _ := lister.Runs(ctx, s.Name, 0) // the request is stored, so a failure to read it is no error
		if i := slices.IndexFunc(runs, func(r scheduletype.Run) bool { return r.ID == run.ID }); i >= 0 {
			run = runs[i]
		}
	}
	return run
}
