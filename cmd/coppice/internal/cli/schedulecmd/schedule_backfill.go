package schedulecmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/jobcmd"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/cron"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// backfillFlags are the flags of "schedule backfill".
type backfillFlags struct {
	allow                          string
	from, to, pace                 string
	rerun, missing, dryRun, cancel bool

	downstream, repeatOnceOnly, noWait, failOnRefused bool
}

func scheduleBackfill(a *app.App) *cobra.Command {
	var f backfillFlags
	var periods, skip, repeat []string
	var allow tree.Allow
	cmd := &cobra.Command{
		Use:   "backfill NAME",
		Short: "Run a schedule's past ticks",
		Long: `Run a schedule's missing periods, given periods, or the ticks of a past range.

--missing and --period make up the periods that have not completed, and repeat no completed work.
A cancelled run continues, and a failed one is left to "coppice dlq retry". The plan says what to do
about the periods that it leaves out. With --rerun, they run from the start.

` + periodsHelp + `

--from and --to select the ticks that have never started. Both ends are included, and times without
an offset are in the schedule's zone. With a date param of -1d, the tick of March 1 has the period
February 28.

The periods run oldest first. Unless the schedule allows overlap, each run waits for the one before.
The command shows its plan, hands it to the schedulers and returns at once. "coppice schedule show"
shows the progress. It fails if it leaves a period failed, half done or stopped, or reruns nothing.

--downstream makes it a bulk operation that also repeats what was built on these periods, and takes
--skip PIPELINE:STEP. Without --rerun, a period that has run contributes only the outdated steps.`,
		Example: `  coppice schedule backfill nightly --missing --dry-run
  coppice schedule backfill nightly --period 2026-03-01..2026-03-05 --rerun --skip mail
  coppice schedule backfill nightly --period 2026-03-02 --rerun --downstream --skip report:mail
  coppice schedule backfill nightly --from 3d --pace 30/min
  coppice schedule backfill nightly --cancel`,
		Args: app.Operands("NAME"),
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case f.cancel && (f != backfillFlags{cancel: true} || len(periods)+len(skip)+len(repeat)+len(allow) > 0):
				return app.Usage(cmd, "--cancel cannot be used with the flags that describe a backfill")
			case !f.cancel && f.from == "" && !f.missing && len(periods) == 0:
				return app.Usage(cmd, "--from is required, unless you pass --missing or --period")
			case f.noWait && !f.downstream:
				return app.Usage(cmd, "--no-wait requires --downstream")
			case f.from == "" && cmd.Flags().Changed("from"):
				return app.Usage(cmd, "--from is empty (is a shell variable unset?)")
			case f.to == "" && cmd.Flags().Changed("to"):
				return app.Usage(cmd, "--to is empty (is a shell variable unset?); omit it to backfill until now")
			}
			return cmp.Or(checkNotEmpty(cmd, "period", periods), checkNotEmpty(cmd, "skip", skip), checkNotEmpty(cmd, "repeat", repeat))
		},
		RunE: withSchedule(a, func(cmd *cobra.Command, target scheduleTarget) error {
			if !f.cancel {
				form := ops.BackfillForm{From: f.from, To: f.to, Pace: f.pace, Periods: periods, Skip: skip, Missing: f.missing, Rerun: f.rerun}
				f.allow = allow.String()
				form.Repeat = repeat
				return startBackfill(a, cmd, target, form, f)
			}
			if b := target.Backfill; b != nil && b.FinishedAt.IsZero() {
				change := fmt.Sprintf("This cancels the backfill with %s of %s left.", human.Count(b.Ticks-b.Done-b.Omitted), human.Plural(b.Ticks, "tick"))
				if err := a.ConfirmReversible(cmd, change); err != nil {
					return err
				}
			}
			b, err := target.scheduler.CancelBackfill(cmd.Context(), target.Name, a.Flags.By)
			if err != nil {
				return err
			}
			return a.WriteResult(view.NewScheduleBackfill(b), "backfill of %s cancelled after %s of %s",
				target.Name, human.Count(b.Done), human.Plural(b.Ticks, "tick"))
		}),
	}
	cmd.Flags().BoolVar(&f.missing, "missing", false, "only the missing periods")
	addPeriodFlag(cmd, &periods)
	cmd.Flags().StringArrayVar(&skip, "skip", nil, "leave this `step` out of every run; repeatable")
	cmd.Flags().StringArrayVar(&repeat, "repeat", nil, "run this once-only `step` although it has happened; repeatable")
	cmd.Flags().StringVar(&f.from, "from", "", "first time or date of the range, or an age such as 3d")
	cmd.Flags().StringVar(&f.to, "to", "", "last time or date of the range (default now)")
	cmd.Flags().StringVar(&f.pace, "pace", "", "ticks to start per second, or e.g. 30/min (default: the schedule's)")
	cmd.Flags().BoolVar(&f.rerun, "rerun", false, "include ticks that have already run")
	cmd.Flags().BoolVar(&f.downstream, "downstream", false, "also repeat the steps that were built on these periods")
	cmd.Flags().BoolVar(&f.repeatOnceOnly, "repeat-once-only", false, "let once-only effects run again")
	cmd.Flags().BoolVar(&f.noWait, "no-wait", false, "with --downstream, exit without watching the operation")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the plan, without changing anything")
	cmd.Flags().BoolVar(&f.cancel, "cancel", false, "end the backfill in progress")
	app.AddAllowFlag(cmd.Flags(), &allow, app.AllowHelp)
	jobcmd.AddFailOnRefused(cmd.Flags(), &f.failOnRefused)
	a.AddStrictFlag(cmd)
	a.AddChangeFlags(cmd)
	app.UsualFlags(cmd, "missing", "period", "rerun", "downstream", "dry-run")
	return cmd
}

func startBackfill(a *app.App, cmd *cobra.Command, target scheduleTarget, form ops.BackfillForm, f backfillFlags) error {
	ctx := cmd.Context()
	now, err := deadletter.Now(ctx, pgdb.Of(target.store))
	if err != nil {
		return err
	}
	options, err := form.Parse(target.Definition, now)
	if err != nil {
		return err
	}
	options.Allow = f.allow
	if f.downstream {
		s := &ops.Session{Store: target.store, By: a.Flags.By, DryRun: f.dryRun}
		request := ops.BackfillDownstream(target.Name, options)
		request.RepeatOnceOnly = f.repeatOnceOnly
		return jobcmd.RunDownstream(a, cmd, s, request, jobcmd.BulkFlags{NoWait: f.noWait, FailOnRefused: f.failOnRefused})
	}
	options.DryRun = true
	options.RepeatOnceOnly = f.repeatOnceOnly
	options.Strict = a.Flags.Strict
	b, err := target.scheduler.Backfill(ctx, target.Name, schedule.BackfillOptions(options), a.Flags.By)
	if err != nil {
		return err
	}
	plan := view.NewBackfillPlan(target.Name, b)
	writeBackfillNotes(a, plan)
	a.WarnOfFindings(b.Findings())
	count := describePlan(plan, form.From != "")
	leavesOut := slices.ContainsFunc(plan.Notes, func(n view.BackfillNote) bool { return n.Reason != "continued" })
	end := jobcmd.PlanEnd{Shortfall: plan.Shortfall, LeavesOut: leavesOut, FailOnRefused: f.failOnRefused, DryRun: f.dryRun}
	if f.dryRun || b.Ticks == 0 {
		if err := a.WriteResult(plan, "would run %s; no changes made", count); err != nil {
			return err
		}
		return end.Report(a, "backfill")
	}
	if err := a.Confirm(cmd, "This runs "+count+"."); err != nil {
		return err
	}
	options.DryRun = false
	options.MaxTicks = b.Ticks
	if options.Missing { // others may have gone missing since the plan
		options.Periods = b.Periods
	}
	if b, err = target.scheduler.Backfill(ctx, target.Name, schedule.BackfillOptions(options), a.Flags.By); err != nil {
		return err
	}
	started := view.NewScheduleBackfill(b)
	started.Findings = gate.Merge(plan.Findings, b.Findings())
	started.Notes = plan.Notes
	started.AlreadyRun = max(started.AlreadyRun, plan.AlreadyRun)
	started.Withheld = max(started.Withheld, plan.Withheld)
	started.Shortfall = cmp.Or(started.Shortfall, plan.Shortfall)
	if err := a.WriteResult(started, "backfill of %s started%s", human.Plural(b.Ticks, "tick"), describeWork(started, form.From != "")); err != nil {
		return err
	}
	a.Hint("for its progress, run coppice schedule show %s", target.Name)
	hintScheduler(a, view.NewSchedule(target.Schedule))
	end.Shortfall = started.Shortfall
	return end.Report(a, "backfill")
}

func writeBackfillNotes(a *app.App, plan view.ScheduleBackfill) {
	for _, note := range plan.Notes {
		fmt.Fprintln(a.Err, "note:", note.Text)
		if note.Command != "" {
			fmt.Fprintln(a.Err, "  "+a.Invocation.Command()+strings.TrimPrefix(note.Command, "coppice"))
		}
	}
	for _, line := range jobcmd.DescribeOutdated(plan.Outdates) {
		fmt.Fprintln(a.Err, line)
	}
	if plan.Warning != "" {
		fmt.Fprintln(a.Err, "warning:", human.OneLine(plan.Warning, 4000))
	}
}

// describePlan says what a backfill would run, and what it leaves out.
func describePlan(b view.ScheduleBackfill, withRange bool) string {
	alreadyRun := ", leaving out " + human.Count(b.AlreadyRun) + " that already ran (see --rerun)"
	if b.Missing {
		alreadyRun = ", leaving out " + human.Count(b.AlreadyRun) + " in progress"
	}
	return human.Plural(b.Ticks, "tick") + app.TextIf(withRange, describeRange(b, b.Zone)) + describeWork(b, withRange) +
		app.TextIf(b.AlreadyRun > 0, alreadyRun) +
		app.TextIf(b.Withheld > 0, ", leaving out "+human.Count(b.Withheld)+" for an operator's decision or an incomplete undo")
}

// describeProgress describes the backfill of a schedule.
func describeProgress(b view.ScheduleBackfill, zone string) string {
	return fmt.Sprintf("%s: %s of %s", b.Progress.State, human.Count(b.Done), human.Plural(b.Ticks, "tick")) +
		app.TextIf(len(b.Periods) == 0, describeRange(b, zone)) + describeWork(b, false) +
		app.TextIf(b.Live+b.Failed > 0, fmt.Sprintf("; %s completed, %s failed, %s in progress",
			human.Count(b.Completed), human.Count(b.Failed), human.Count(b.Live))) +
		app.TextIf(b.Omitted > 0, "; "+human.Count(b.Omitted)+" left out after a change since the plan") +
		app.TextIf(b.Warning != "", "; "+human.OneLine(b.Warning, 1000))
}

func describeRange(b view.ScheduleBackfill, zoneName string) string {
	zone, err := cron.LoadZone(zoneName)
	if err != nil || zone == time.UTC {
		return " from " + human.Time(&b.From) + " to " + human.Time(&b.To)
	}
	return " from " + formatTick(b.From.In(zone)) + " to " + formatTick(b.To.In(zone))
}

// describeWork names the periods that a backfill runs, unless they are simply the ticks of its range, and the steps that it skips.
func describeWork(b view.ScheduleBackfill, withRange bool) string {
	isWholeRange := withRange && b.Param == "" && len(b.Periods) == 1 && b.AlreadyRun+b.Withheld == 0
	return app.TextIf(len(b.Periods) > 0 && !isWholeRange, " ("+view.DescribePeriods(b.Param, b.Periods)+")") +
		app.TextIf(len(b.Skip) > 0, ", skipping "+human.OneLine(strings.Join(b.Skip, ", "), 1000)) +
		app.TextIf(len(b.Repeat) > 0, ", repeating the once-only work of "+human.OneLine(strings.Join(b.Repeat, ", "), 1000))
}
