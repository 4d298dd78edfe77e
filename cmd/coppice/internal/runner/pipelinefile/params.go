package pipelinefile

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/workconfig"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/startgate"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// Resolve returns the params of a run that starts at a time. Dates count from that day in the zone of the file's schedule, which is
// UTC by default, or from the tick of the period that the given params name.
func (f *File) Resolve(given map[string]string, at time.Time) (map[string]string, error) {
	ticks, err := f.ticks()
	if err != nil {
		return nil, err
	}
	return params.Resolve(f.Params, given, period.NewCalendar(ticks, f.Params).TimeOf(given, at))
}

func (f *File) ticks() (*cron.Schedule, error) {
	definition := cmp.Or(f.Schedule, &workconfig.Schedule{Cron: cron.Manual, Zone: f.Zone})
	return cron.Parse(definition.Cron, definition.Zone)
}

// paramsOf returns the params of a job's run. It refuses a job that the file would not have put where it is, so that an insert
// cannot choose the rows of a command. It also sends back a job that lacks the limits of its step.
func (f *File) paramsOf(ctx context.Context, job *runner.Job) (map[string]string, error) {
	if f.Local != nil {
		return f.Local.Params, f.checkLocalLimits(ctx, job)
	}
	at, err := browse.LineageOf(ctx, dbOf(job), job.ID)
	if err != nil {
		return nil, err
	}
	if f.isOthersChild(job, at.RootKind) {
		return nil, startgate.ErrOtherWorker
	}
	if f.OnFailure != nil && cmp.Or(at.RootKind, job.Kind) == f.OnFailure.Kind.Name {
		return f.paramsOfFailure(ctx, job)
	}
	step := f.StepOf(at.BranchKind)
	followsFanOut := job.ParentID != job.RootID || job.Round > 0
	if at.RootKind != f.RootKind() || step == nil || followsFanOut && !at.BranchFannedOut {
		return nil, f.outsideRun()
	}
	if inner := f.InnerOf(job.Kind); inner != nil {
		if inner.Outer != step || !isRow(job) {
			return nil, f.outsideRun()
		}
		step = limitsOf(inner)
	}
	if err := f.checkLimits(ctx, step, job); err != nil {
		return nil, err
	}
	return f.storedParams(ctx, job, job.RootID, at.RootArgs, f.Params)
}

// outsideRun returns the error of a job that was inserted by hand, or was detached from its run.
func (f *File) outsideRun() error {
	return engine.Fatal(fmt.Errorf("the job is not part of a run of the pipeline %s as its file defines it; "+
		"start a run with coppice tree insert FILE, or coppice schedule trigger %[1]s", f.Name))
}

var errBadParams = errors.New("the run's params do not fit the file")

const restoreParams = "restore the file's params and retry the job, or start a new run"

// storedParams returns the declared params from the args of a root. If the file has gained one since the run
// began, it has the default that it would have had then. Without a default it has no value, which fails only the commands that use it.
func (f *File) storedParams(ctx context.Context, job *runner.Job, root tree.ID, args []byte, declared []scheduletype.Param) (map[string]string, error) {
	args, err := dbOf(job).Cipher().Decrypt(payload.Args(f.RootKind()), args)
	if err != nil {
		return nil, err
	}
	var stored map[string]string
	if json.Unmarshal(args, &stored) != nil {
		return nil, engine.Fatal(fmt.Errorf("%w: the args of its root must be an object of strings", errBadParams))
	}
	if err := f.checkDeclared(ctx, job, stored); err != nil {
		return nil, err
	}
	given := map[string]string{}
	var usable []scheduletype.Param
	for _, p := range declared {
		value, ok := stored[p.Name]
		if ok {
			given[p.Name] = value
		}
		if ok || !p.Required() {
			usable = append(usable, p)
		}
	}
	var began time.Time
	if slices.ContainsFunc(declared, func(p scheduletype.Param) bool { return p.FromClock() && given[p.Name] == "" }) {
		if began, err = f.timeOfRun(ctx, job, root); err != nil {
			return nil, err
		}
	}
	values, err := params.Complete(usable, given, began)
	if err != nil {
		return nil, engine.Fatal(fmt.Errorf("%w: %w; %s", errBadParams, err, restoreParams))
	}
	for _, p := range usable {
		if f.seemsRenamed(job, p, values[p.Name], stored) {
			return nil, engine.Fatal(fmt.Errorf("%w: a param seems to have been renamed to %q, whose default is not the run's date or time; %s",
				errBadParams, p.Name, restoreParams))
		}
	}
	return values, nil
}

// seemsRenamed reports whether the default of a new date or time param would take the place of another value, which the run has under
// a name that the file has lost. A run without a tick may have been given any day, so its steps would work on the wrong one.
func (f *File) seemsRenamed(job *runner.Job, p scheduletype.Param, value string, stored map[string]string) (renamed bool) {
	if !p.FromClock() || stored[p.Name] != "" {
		return false
	}
	if cause := job.Meta()[reserved.ScheduleCause]; cause != "" && cause != string(schedule.CauseTrigger) {
		return false
	}
	declared := f.paramNames()
	for name, old := range stored {
		switch _, err := params.Complete([]scheduletype.Param{p}, map[string]string{p.Name: old}, time.Time{}); {
		case err != nil, slices.Contains(declared, name):
		case old == value:
			return false
		default:
			renamed = true
		}
	}
	return renamed
}

// timeOfRun returns the time from which the dates of a run count: its tick, or else when it was first inserted.
func (f *File) timeOfRun(ctx context.Context, job *runner.Job, id tree.ID) (time.Time, error) {
	root, err := job.Client().Store().Job(ctx, id)
	if err != nil {
		return time.Time{}, err
	}
	meta := jobsql.HandlerMeta(root.Meta)
	if tick, err := time.Parse(time.RFC3339Nano, meta[reserved.ScheduledAt]); err == nil {
		zone, err := cron.LoadZone(meta[reserved.ScheduleZone])
		return tick.In(cmp.Or(zone, time.UTC)), err
	}
	original, err := browse.OriginalInsertedAt(ctx, dbOf(job), id)
	return cmp.Or(original, &root.CreatedAt).In(f.zone()), err
}
