package pipelinefile

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/periods/endstate"
	"github.com/coppicehq/coppice/store"
)

// paramsOfFailure returns the params of the run that a failure job reports. Once that failure is no longer the latest outcome of the
// work, it skips the job, its children and its finalizer, because a cleanup would remove what the repair has produced.
func (f *File) paramsOfFailure(ctx context.Context, job *runner.Job) (map[string]string, error) {
	db := dbOf(job)
	run, err := onfailure.FailedRunOf(ctx, db, job.RootID)
	if err != nil || run.ID == 0 || (run.Kind != "" && run.Kind != f.RootKind()) {
		return nil, cmp.Or(err, f.outsideRun())
	}
	if job.ParentID != 0 || job.Round > 0 {
		if fannedOut, err := browse.FannedOut(ctx, db, job.RootID); err != nil || !fannedOut {
			return nil, cmp.Or(err, f.outsideRun())
		}
	}
	switch state, err := endstate.OfTree(ctx, db, db.Autocommit(), job.RootID); {
	case err != nil:
		return nil, err
	case state.Outdated != nil:
		return nil, engine.Skip(state.Outdated.String())
	case run.Kind == "" && len(f.Params) == 0:
		return map[string]string{}, nil
	case run.Kind == "":
		return nil, engine.Fatal(fmt.Errorf("run %d has failed, but its params are no longer stored, and on_failure does not run without them; "+
			"do its work by hand, and dismiss this job", run.ID))
	}
	if err := f.skipIfRepaired(ctx, db, run.ID); err != nil {
		return nil, err
	}
	return f.resolveFailedRun(ctx, job, run)
}

// invalidParam replaces a param that has no valid value. A compiled program may read any variable, and with an empty or unset one, a
// path such as out/DAY would name the output of every day.
const invalidParam = "coppice-invalid-param"

// resolveFailedRun returns the declared params of a failed run. The run may have failed because one is invalid or missing. That must
// not prevent the alert, so only a command that mentions the param fails, and others get invalidParam.
func (f *File) resolveFailedRun(ctx context.Context, job *runner.Job, run onfailure.FailedRun) (map[string]string, error) {
	args, err := dbOf(job).Cipher().Decrypt(payload.Args(run.Kind), run.Args)
	if err != nil {
		return nil, err
	}
	began, err := f.timeOfFailedRun(ctx, job, run)
	if err != nil {
		return nil, err
	}
	var stored map[string]string
	readable := json.Unmarshal(args, &stored) == nil
	if err := f.checkDeclared(ctx, job, stored); err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, p := range f.Params {
		given := map[string]string{}
		if value, ok := stored[p.Name]; ok {
			given[p.Name] = value
		}
		switch resolved, err := params.Complete([]scheduletype.Param{p}, given, began); {
		case readable && err == nil && !f.seemsRenamed(job, p, resolved[p.Name], stored):
			values[p.Name] = resolved[p.Name]
		case f.MentionsParam(job.Kind, p.Name):
			return nil, engine.Fatal(fmt.Errorf("run %d has failed, and has no valid value for the param %q, which this command uses; "+
				"do its work by hand, and dismiss this job", run.ID, p.Name))
		default:
			values[p.Name] = invalidParam
		}
	}
	return values, nil
}

// timeOfFailedRun is timeOfRun for a run that may no longer be stored.
func (f *File) timeOfFailedRun(ctx context.Context, job *runner.Job, run onfailure.FailedRun) (time.Time, error) {
	if began, err := f.timeOfRun(ctx, job, run.ID); !errors.Is(err, store.ErrNotFound) {
		return began, err
	}
	if job.Meta()[reserved.ScheduledAt] != "" { // a failure job has the tick of its run
		return f.timeOfRun(ctx, job, job.RootID)
	}
	original, err := browse.OriginalInsertedAt(ctx, dbOf(job), run.ID)
	return cmp.Or(original, &run.CreatedAt).In(f.zone()), err
}
