package pipelinefile

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/internal/store/periods/period"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/tree"
)

// An operator may repair a failed night by starting a new run with the same params. The old run's cleanup would then remove the new
// work. A run therefore records what it has repaired when it ends, which outlasts its history. The failure job also looks for such a
// run, which may still be live, or may have ended without that record.

// comparedParams returns the values that the steps of a run would now get, or nil if its args cannot be read.
func (f *File) comparedParams(db *pgdb.DB, run onfailure.Run) map[string]string {
	var stored map[string]string
	if db.Cipher().Decode(payload.Args(f.RootKind()), run.Args, &stored) != nil || stored == nil {
		return nil
	}
	meta := jobsql.HandlerMeta(run.Meta)
	for _, p := range f.Params {
		if _, ok := stored[p.Name]; ok {
			continue
		}
		began := run.CreatedAt.In(f.zone())
		if tick, err := time.Parse(time.RFC3339Nano, meta[reserved.ScheduledAt]); err == nil {
			zone, _ := cron.LoadZone(meta[reserved.ScheduleZone])
			began = tick.In(cmp.Or(zone, time.UTC))
		}
		value, _ := params.Resolve([]scheduletype.Param{p}, nil, began) // a required param stays missing
		maps.Copy(stored, value)
	}
	return stored
}

// startOf says how a run came about.
func (f *File) startOf(db *pgdb.DB, run onfailure.Run, record period.Run) standing.Start {
	meta := jobsql.HandlerMeta(run.Meta)
	start := standing.Start{Cause: meta[reserved.ScheduleCause], Params: f.comparedParams(db, run), Record: record}
	if start.Cause != standing.Triggered {
		start.Tick = meta[reserved.ScheduledAt]
	}
	return start
}

// sameWork returns those of the others that do the same work as a run.
func (f *File) sameWork(ctx context.Context, db *pgdb.DB, run onfailure.Run, others []onfailure.Run) (same []tree.ID, err error) {
	if len(others) == 0 {
		return nil, nil
	}
	ticks, err := f.ticks()
	if err != nil {
		return nil, err
	}
	records, err := period.OfTrees(ctx, db, db.Autocommit(), append(pgdb.Column(others, func(r onfailure.Run) tree.ID { return r.ID }), run.ID))
	if err != nil {
		return nil, err
	}
	schedule := standing.Schedule{Cron: ticks, Params: f.Params, Now: run.CreatedAt}
	own := f.startOf(db, run, records[run.ID])
	for _, other := range others {
		if schedule.SameWork(own, f.startOf(db, other, records[other.ID])) {
			same = append(same, other.ID)
		}
	}
	return same, nil
}

// maySupersede reports whether another run of the same work makes a failure job unwanted. A job that has not failed yet may be the only
// alert, so it yields only to a completed run that has params, and that has replaced the failed run rather than run beside it.
func (f *File) maySupersede(run onfailure.Run, completed bool, failed onfailure.Unhandled) bool {
	replaces := run.ID > failed.Job || (failed.Cancelled && run.ID > failed.ID)
	if failed.JobFailed {
		return completed || replaces
	}
	return completed && replaces && len(f.Params) > 0
}

// recordRepairs is for the root of a run whose steps have completed.
func (f *File) recordRepairs(ctx context.Context, job *runner.Job) error {
	if f.OnFailure == nil || f.Local != nil {
		return nil
	}
	db := dbOf(job)
	failures, err := onfailure.ListUnhandled(ctx, db, f.RootKind())
	if err != nil {
		return err
	}
	run := onfailure.Run{ID: job.ID, Args: job.Args.RawMessage, Meta: encode(job.Meta()), CreatedAt: job.CreatedAt}
	failures = pgdb.Without(failures, func(failed onfailure.Unhandled) bool { return !f.maySupersede(run, true, failed) })
	same, err := f.sameWork(ctx, db, run, pgdb.Column(failures, func(failed onfailure.Unhandled) onfailure.Run { return failed.Run }))
	for _, failed := range failures {
		if err == nil && slices.Contains(same, failed.ID) {
			err = onfailure.RecordRepair(ctx, db, failed, run.ID)
		}
	}
	return err
}

// skipIfRepaired returns the error with which the failure job of a run skips itself, or nil if it must run.
func (f *File) skipIfRepaired(ctx context.Context, db *pgdb.DB, root tree.ID) error {
	failures, err := onfailure.FindUnhandled(ctx, db, f.RootKind(), root)
	if err != nil || len(failures) == 0 {
		return err
	}
	var later []onfailure.Run
	err = onfailure.EachLaterRun(ctx, db, f.RootKind(), root, func(run onfailure.Run, completed bool) {
		if f.maySupersede(run, completed, failures[0]) {
			later = append(later, run)
		}
	})
	if err != nil {
		return err
	}
	same, err := f.sameWork(ctx, db, failures[0].Run, later)
	if err != nil || len(same) == 0 {
		return err
	}
	return engine.Skip(fmt.Sprintf("run %d is superseded by run %d, which has the same params", root, same[0]))
}
