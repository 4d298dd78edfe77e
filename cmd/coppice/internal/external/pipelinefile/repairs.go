package pipelinefile

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/external"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// An operator may repair a failed night by starting a new run with the same params. The old run's cleanup would then remove the new
// work. A run therefore records what it has repaired when it ends, which outlasts its history. The failure job also looks for such a
// run, which may still be live, or may have ended on an older worker.

// runWork says which work a run does.
type runWork struct {
	params map[string]string // nil: they cannot be read
	tick   string            // "": the run was triggered or inserted
}

// workOf gives a param that the run lacks the value that its steps would get.
func (f *File) workOf(db *pgdb.DB, run onfailure.Run) (w runWork) {
	args, err := db.Cipher().Decrypt(payload.Args(f.RootKind()), run.Args)
	if err != nil || json.Unmarshal(args, &w.params) != nil || w.params == nil {
		return runWork{}
	}
	meta := jobsql.HandlerMeta(run.Meta)
	if meta[reserved.ScheduleCause] != string(schedule.CauseTrigger) {
		w.tick = meta[reserved.ScheduledAt]
	}
	for _, p := range f.Params {
		if _, ok := w.params[p.Name]; ok {
			continue
		}
		began := run.CreatedAt.In(f.zone())
		if tick, err := time.Parse(time.RFC3339Nano, meta[reserved.ScheduledAt]); err == nil {
			zone, _ := cron.LoadZone(meta[reserved.ScheduleZone])
			began = tick.In(cmp.Or(zone, time.UTC))
		}
		value, _ := params.Resolve([]params.Param{p}, nil, began) // a required param stays missing
		maps.Copy(w.params, value)
	}
	return w
}

// equals compares the params that both runs have. Two ticks are different work even so, because steps may read their tick.
func (w runWork) equals(other runWork) bool {
	for name, value := range w.params {
		if theirs, ok := other.params[name]; ok && theirs != value {
			return false
		}
	}
	return w.params != nil && other.params != nil && (w.tick == "" || other.tick == "" || w.tick == other.tick)
}

// supersedes reports whether another run makes a failure job unwanted. A job that has not failed yet may be the only alert, so it
// yields only to a completed run that has params, and that has replaced the failed run rather than run beside it.
func (f *File) supersedes(db *pgdb.DB, run onfailure.Run, completed bool, failed onfailure.Unhandled) bool {
	replaces := run.ID > failed.Job || (failed.Cancelled && run.ID > failed.ID)
	applies := completed && replaces && len(f.Params) > 0
	if failed.JobFailed {
		applies = completed || replaces
	}
	return applies && f.workOf(db, run).equals(f.workOf(db, failed.Run))
}

// recordRepairs is for the root of a run whose steps have completed.
func (f *File) recordRepairs(ctx context.Context, job *external.Job) error {
	if f.OnFailure == nil || f.Local != nil {
		return nil
	}
	db := dbOf(job)
	failures, err := onfailure.ListUnhandled(ctx, db, f.RootKind())
	if err != nil {
		return err
	}
	run := onfailure.Run{ID: job.ID, Args: job.Args.RawMessage, Meta: encode(job.Meta()), CreatedAt: job.CreatedAt}
	for _, failed := range failures {
		if !f.supersedes(db, run, true, failed) {
			continue
		}
		if err := onfailure.RecordRepair(ctx, db, failed, run.ID); err != nil {
			return err
		}
	}
	return nil
}

// skipIfRepaired returns the error with which the failure job of a run skips itself, or nil if it must run.
func (f *File) skipIfRepaired(ctx context.Context, db *pgdb.DB, root tree.ID) error {
	failures, err := onfailure.FindUnhandled(ctx, db, f.RootKind(), root)
	if err != nil || len(failures) == 0 {
		return err
	}
	var skip error
	err = onfailure.EachLaterRun(ctx, db, f.RootKind(), root, func(run onfailure.Run, completed bool) {
		if skip == nil && f.supersedes(db, run, completed, failures[0]) {
			skip = engine.Skip(fmt.Sprintf("run %d is superseded by run %d, which has the same params", root, run.ID))
		}
	})
	return cmp.Or(err, skip)
}
