package schedulecmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

func schedulePause(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "pause NAME",
		Short: "Pause a schedule",
		Long: `Skip a schedule's ticks until it is resumed.

Runs in progress continue, a backfill in progress waits, and deployments do not lift the pause.
A tick that is queued behind a run is skipped and missing, unless the overlap policy is wait.
--why is shown with the schedule as its note.`,
		Example: `  coppice schedule pause nightly --why "the warehouse is being migrated"`,
		Args:    app.Operands("NAME"),
		RunE: withSchedule(a, func(cmd *cobra.Command, target scheduleTarget) error {
			s, err := target.scheduler.Pause(cmd.Context(), target.Name, a.Flags.By)
			if err != nil {
				return err
			}
			result := view.ScheduleChange{Changed: target.PausedAt.IsZero() || s.Note != target.Note, Schedule: view.NewSchedule(s)}
			done := "paused"
			if !target.PausedAt.IsZero() {
				done = "was already paused" + app.TextIf(result.Changed, "; its note was replaced")
			}
			return a.WriteResult(result, "schedule %s %s", s.Name, done)
		}),
	}
	a.AddChangeFlags(cmd)
	return cmd
}

func scheduleResume(a *app.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resume NAME",
		Short: "Resume a paused schedule",
		Long: `Resume a paused schedule with its next tick.

The ticks of the pause are recorded as skipped. To run them, use "coppice schedule backfill".
The command says whose pause it lifts, and "coppice audit --action resume" shows that later.`,
		Example: "  coppice schedule resume nightly",
		Args:    app.Operands("NAME"),
		RunE: withSchedule(a, func(cmd *cobra.Command, target scheduleTarget) error {
			lifts, err := target.scheduler.Pauses(cmd.Context(), target.Name)
			if err != nil {
				return err
			}
			a.WriteLifts("pause", lifts)
			s, err := target.scheduler.Resume(cmd.Context(), target.Name, a.Flags.By)
			if err != nil {
				return err
			}
			result := view.ScheduleChange{Changed: !target.PausedAt.IsZero(), Schedule: view.NewSchedule(s), Lifts: lifts}
			done := map[bool]string{true: "resumed", false: "was not paused"}[result.Changed]
			if skipped := s.TicksSkipped - target.TicksSkipped; result.Changed && skipped > 0 {
				defer a.Hint("skipped during the pause: %s; to backfill, run coppice schedule backfill %s --from %s",
					human.Plural(skipped, "tick"), s.Name, firstPausedTick(cmd.Context(), target).UTC().Format(time.RFC3339))
			}
			return a.WriteResult(result, "schedule %s %s; %s", s.Name, done, describeNext(result.Schedule))
		}),
	}
	a.AddChangeFlags(cmd)
	return cmd
}

// firstPausedTick returns where the ticks begin that a resume has just skipped. Those that were pending when the schedule was
// paused are older than the pause.
func firstPausedTick(ctx context.Context, target scheduleTarget) time.Time {
	runs, _ := target.scheduler.Runs(ctx, target.Name, 0) // the resume has succeeded, and this is only for a hint
	for _, run := range runs {
		if run.Reason == schedule.SkipPaused {
			return run.ScheduledAt
		}
	}
	return target.PausedAt
}

func scheduleTrigger(a *app.App) *cobra.Command {
	var policy string
	var values []string
	var options schedule.TriggerOptions
	cmd := &cobra.Command{
		Use:   "trigger NAME",
		Short: "Run a schedule now",
		Long: `Run a schedule once, now, even if it is paused or has ended.

The schedule's overlap policy applies unless --overlap replaces it. If the run is skipped, the exit
code is 1. A schedule that is declared in code is run by its program, usually within a second.

Params that are not given get their defaults. Dates count from today in the schedule's zone, or from
the tick of the period that you name.

A harmful finding stops the trigger, such as a step that an operator has dismissed for that period.
--allow CODE goes ahead anyway. With --strict, any finding stops it.`,
		Example: `  coppice schedule trigger nightly
  coppice schedule trigger nightly --param day=2026-03-10 --param region=us
  coppice schedule trigger nightly --overlap allow --json | jq .run.job`,
		Args: app.Operands("NAME"),
		PreRunE: func(cmd *cobra.Command, _ []string) (err error) {
			if options.Overlap, err = ops.ParseOverlap(policy); err != nil {
				return app.Usage(cmd, "--overlap: %v", err)
			}
			if options.Params, err = params.ParseFlags(values); err != nil {
				return app.Usage(cmd, "%v", err)
			}
			return nil
		},
		RunE: withSchedule(a, func(cmd *cobra.Command, target scheduleTarget) error {
			if err := schedules.CheckGiven(target.Params, options.Params); err != nil {
				return app.Usage(cmd, "--param: %v", err)
			}
			guard := ops.PlaintextGuard{Allow: options.Allow.Has(tree.FindingPlaintext)}
			if err := guard.CheckTrigger(cmd.Context(), target.store, target.Schedule, options.Params); err != nil {
				return err
			}
			options.Strict = a.Flags.Strict
			preview := options
			preview.DryRun = true
			run, err := target.scheduler.TriggerWith(cmd.Context(), target.Name, preview, a.Flags.By)
			if err != nil {
				return err
			}
			a.WarnOfFindings(run.Findings())
			if err := gate.Stop(run.Findings()); err != nil {
				return err
			}
			waiting, err := schedules.WaitingRunsOf(cmd.Context(), pgdb.Of(target.store), target.Name, options.Params)
			if err != nil {
				return err
			}
			result, err := ops.PlanTrigger(cmd.Context(), target.store, target.Schedule, options.Overlap, waiting...)
			if err != nil {
				return err
			}
			if options.DryRun {
				result.Findings = run.Findings()
				return a.WriteResult(result, "dry run: schedule %s would be triggered, with %s in progress and the overlap policy %s",
					target.Name, human.Plural(result.InProgress, "run"), result.Overlap)
			}
			if cancelled := result.InProgress - result.Undoing; cancelled > 0 && result.Overlap == string(schedule.OverlapCancel) {
				change := "This cancels " + human.Plural(cancelled, "run") + " in progress" + app.DescribeFailureJobs(result.FailureJobs)
				if err := a.Confirm(cmd, change+"."); err != nil {
					return err
				}
			}
			run, err = target.scheduler.TriggerWith(cmd.Context(), target.Name, options, a.Flags.By)
			if err != nil {
				return err
			}
			result.Findings = run.Findings()
			a.WarnOfFindings(result.Findings)
			run = ops.AwaitWorker(cmd.Context(), target.scheduler, target.Schedule, options.Overlap, run)
			if run.State == schedule.RunRequested && target.Owner == schedules.PipelineOwner && result.Overlap == string(schedule.OverlapSkip) {
				a.Hint("note: no worker has started the run yet; it will be skipped if another is in progress by then")
			}
			result.DryRun, result.Run = false, new(view.NewScheduleRun(run))
			outcome := fmt.Sprintf("run %s: %s", run.State, result.Run.Explanation)
			if result.Run.Job != 0 {
				outcome = "started job " + run.JobID.String()
			}
			if err := a.WriteResult(result, "schedule %s: %s", target.Name, outcome); err != nil || run.State != schedule.RunSkipped {
				return err
			}
			if run.Reason == schedule.SkipOverlap {
				a.Hint("to run it anyway, pass --overlap allow, queue or cancel")
			}
			return app.ErrReported
		}),
	}
	cmd.Flags().StringArrayVar(&values, "param", nil, "value of a declared param, as `NAME=VALUE`; repeatable")
	cmd.Flags().StringVar(&policy, "overlap", "", "if a run is in progress: skip, queue, wait, cancel or allow")
	cmd.Flags().BoolVar(&options.DryRun, "dry-run", false, "show the findings, without changing anything")
	app.AddAllowFlag(cmd.Flags(), &options.Allow, app.AllowHelp)
	a.AddStrictFlag(cmd)
	a.AddChangeFlags(cmd)
	app.UsualFlags(cmd, "param", "overlap", "dry-run")
	return cmd
}
