package pipelinefile

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/backlog"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// A failure job that waits for the rest of its run checks again after a quarter of its age, within these bounds.
const shortestWait, longestWait = 200 * time.Millisecond, 30 * time.Second

// FailedSteps returns the steps of a run that are dead, stalled or cancelled, except for those that never had their turn.
func FailedSteps(ctx context.Context, st *store.Store, root tree.ID) ([]string, error) {
	jobs, err := stepJobs(ctx, st, root)
	if err != nil {
		return nil, err
	}
	blockers, err := st.StalledJobs(ctx, root)
	failed := []string{}
	for _, job := range jobs {
		if job.State == tree.Dead || !job.Blocked && (job.State == tree.Cancelled || blockers[job.ID] != 0) {
			failed = append(failed, job.ChildKey)
		}
	}
	return failed, err
}

// FailureInput returns the standard input of on_failure.
func FailureInput(root tree.ID, failed []string, values map[string]string) json.RawMessage {
	input := map[string]any{"tree": root, "failed": failed}
	if len(values) > 0 {
		input["params"] = values
	}
	return encode(input)
}

// describeFailure returns the [FailureInput] of a failure job, or the error with which it waits or skips itself.
//
// The engine inserts the job when the first step dies, while others may still run. It waits for them, so that one alert names all
// failed steps, and a cleanup removes nothing that is in use. If an operator has repaired the run by then, there is nothing to report.
func describeFailure(ctx context.Context, job *runner.Job, values map[string]string) (json.RawMessage, error) {
	st := job.Client().Store()
	run, err := onfailure.FailedRunOf(ctx, dbOf(job), job.RootID)
	if err != nil {
		return nil, err
	}
	active, err := backlog.TreeIsActive(ctx, dbOf(job), run.ID)
	if err != nil {
		return nil, err
	}
	failed, err := FailedSteps(ctx, st, run.ID)
	if err != nil {
		return nil, err
	}
	switch root, err := st.Job(ctx, run.ID); {
	case errors.Is(err, store.ErrNotFound), job.Round > 0: // a finalizer completes what the command has begun
	case err != nil:
		return nil, err
	case len(failed) == 0 && (root.State == tree.Completed || (root.State.Live() && root.Closing == "")):
		return nil, engine.Skip("the run has recovered")
	case active:
		now, err := deadletter.Now(ctx, pgdb.Of(st))
		return nil, cmp.Or(err, engine.Snooze(min(max(now.Sub(job.CreatedAt)/4, shortestWait), longestWait)))
	}
	// A run goes on after an optional step has died. If it has failed again since this attempt began, a newer job reports both failures.
	switch state, err := endstate.OfTree(ctx, dbOf(job), dbOf(job).Autocommit(), job.RootID); {
	case err != nil:
		return nil, err
	case state.Outdated != nil:
		return nil, engine.Skip(state.Outdated.String())
	}
	return FailureInput(run.ID, failed, values), nil
}
