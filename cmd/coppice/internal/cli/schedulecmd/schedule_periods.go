package schedulecmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/store/periods/standing"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

const periodsHelp = `A period is the value of the schedule's first date or time param, or else the tick. --period takes
one, a range such as 2026-03-05..2026-03-07, or a month such as 2026-03. If periods are times, a
date means that whole day.`

func addPeriodFlag(cmd *cobra.Command, periods *[]string) {
	app.Repeatable(cmd, periods, "period", "stringArray", "only this `period`, or the range FIRST..LAST; repeatable")
}

func checkNotEmpty(cmd *cobra.Command, flag string, values []string) error {
	if slices.Contains(values, "") {
		return app.Usage(cmd, "--%s is empty (is a shell variable unset?)", flag)
	}
	return nil
}

func schedulePeriods(a *app.App) *cobra.Command {
	var options schedules.PeriodOptions
	var periods []string
	cmd := &cobra.Command{
		Use:   "periods NAME",
		Short: "List a schedule's periods and their outcomes",
		Long: `List a schedule's periods, newest first, from records that outlast the history.

` + periodsHelp + `

With such a param, a period is missing if its tick was skipped or missed, or its latest run failed
or was cancelled. It stays missing until a run completes or you give it up.`,
		Example: "  coppice schedule periods nightly --missing\n  coppice schedule periods nightly --period 2026-03-01..2026-03-31 --json",
		Args:    app.Operands("NAME"),
		PreRunE: func(cmd *cobra.Command, _ []string) error { return checkNotEmpty(cmd, "period", periods) },
		RunE: withSchedule(a, func(cmd *cobra.Command, target scheduleTarget) error {
			options.Periods = strings.Join(periods, ",")
			page, next, err := schedules.Periods(cmd.Context(), pgdb.Of(target.store), target.Name, options)
			if err != nil {
				return err
			}
			defer hintScheduler(a, view.NewSchedule(target.Schedule))
			defer hintOutdated(cmd.Context(), a, pgdb.Of(target.store), page)
			if next != "" {
				defer fmt.Fprintln(a.Err, "there are more rows; next page: --cursor "+next)
			}
			write := func(a *app.App, page []scheduletype.Period) error {
				return writePeriods(cmd.Context(), a, pgdb.Of(target.store), page)
			}
			return app.WriteList(a, page, app.TextIf(options.Missing, "missing ")+"periods", view.NewSchedulePeriod, write)
		}),
	}
	cmd.Flags().BoolVar(&options.Missing, "missing", false, "only the missing periods")
	addPeriodFlag(cmd, &periods)
	app.AddLimitFlag(cmd, &options.Limit, 100)
	cmd.Flags().StringVar(&options.After, "cursor", "", "continue from the cursor printed with the previous page")
	a.AddJSONFlag(cmd)
	return cmd
}

// hintOutdated suggests the repair of a page's outdated periods, if one command does that. It may start in another schedule.
func hintOutdated(ctx context.Context, a *app.App, db *pgdb.DB, page []scheduletype.Period) {
	page = pgdb.Without(page, func(p scheduletype.Period) bool { return p.Outdated == 0 })
	if len(page) == 0 {
		return
	}
	if outdated, err := standing.ReadOutdated(ctx, db, db.Autocommit()); err == nil {
		if repair, ok := outdated.RepairOf(pgdb.Column(page, func(p scheduletype.Period) tree.ID { return p.JobID })); ok {
			a.Hint("to plan the repeat of the outdated steps, run %s", a.Invocation.Command(standing.AsPlan(repair.Command())...))
			return
		}
	}
	a.Hint("for the origins of the outdated steps, run coppice status")
}

// readWaivedNeeds returns the needs of a page's runs that have waivers.
func readWaivedNeeds(ctx context.Context, db *pgdb.DB, page []scheduletype.Period) (map[tree.ID][]tree.NeededStep, error) {
	page = pgdb.Without(page, func(p scheduletype.Period) bool { return p.Waived == 0 })
	steps, err := waits.Reader{DB: db}.Runs(ctx, view.List(page, func(p scheduletype.Period) tree.ID { return p.JobID }), waits.Cells)
	needs := map[tree.ID][]tree.NeededStep{}
	for _, s := range steps {
		needs[s.Tree] = append(needs[s.Tree], s.Needs...)
	}
	return needs, err
}

func writePeriods(ctx context.Context, a *app.App, db *pgdb.DB, page []scheduletype.Period) error {
	needs, err := readWaivedNeeds(ctx, db, page)
	if err != nil {
		return err
	}
	t := term.NewTable("period", "tick", "state", "tree", "note~")
	for _, p := range view.List(page, view.NewSchedulePeriod) {
		state := strings.ReplaceAll(p.State, "_", " ")
		if p.Missing {
			state = a.Paint(term.Red, state+" (missing)")
		} else if p.Partial {
			state = a.Paint(term.Yellow, state+" (in part)")
		}
		state += app.TextIf(p.Outdated > 0, a.Paint(term.Yellow, " (outdated)"))
		state += app.TextIf(p.PossiblyOutdated > 0 && p.Outdated == 0, a.Paint(term.Yellow, " (possibly outdated)"))
		state += app.TextIf(p.Waived > 0, a.Paint(term.Yellow, " (waived)"))
		root := "-"
		if p.Job != 0 {
			root = p.Job.String()
		}
		t.AddRow(p.Period, formatTick(p.Tick), state, root, human.OneLine(p.Explanation, 200))
		for _, note := range waiverNotes(needs[p.Job]) {
			t.AddLine(note)
		}
	}
	return a.WriteTable(t)
}

func scheduleGiveUp(a *app.App) *cobra.Command {
	var options schedules.GiveUpOptions
	var periods []string
	cmd := &cobra.Command{
		Use:   "give-up NAME",
		Short: "Give up missing periods",
		Long: `Record that missing periods need not be made up, for the reason given with --why.

` + periodsHelp + `

The periods no longer count as missing, and a backfill runs one only if --period names it alone.
A failed run keeps its dead letters until you dismiss them, but a retry by filter leaves them out.
If any run completes the period later, that replaces the decision.`,
		Example: `  coppice schedule give-up nightly --period 2026-03-02 --why "the source has no data"
  coppice schedule give-up nightly --missing --dry-run`,
		Args: app.Operands("NAME"),
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case len(periods) == 0 && !options.Missing:
				return app.Usage(cmd, "pass --period, or --missing for all missing periods")
			case strings.TrimSpace(a.Flags.By.Reason) == "" && !options.DryRun:
				return app.Usage(cmd, "giving up needs a reason: pass --why")
			}
			return checkNotEmpty(cmd, "period", periods)
		},
		RunE: withSchedule(a, func(cmd *cobra.Command, target scheduleTarget) error {
			options.Periods = strings.Join(periods, ",")
			return giveUp(a, cmd, target, options)
		}),
	}
	addPeriodFlag(cmd, &periods)
	cmd.Flags().BoolVar(&options.Missing, "missing", false, "all missing periods")
	cmd.Flags().BoolVar(&options.DryRun, "dry-run", false, "count the periods, without changing anything")
	a.AddChangeFlags(cmd)
	return cmd
}

func giveUp(a *app.App, cmd *cobra.Command, target scheduleTarget, options schedules.GiveUpOptions) error {
	db := pgdb.Of(target.store)
	dryRun := options.DryRun
	options.DryRun = true
	plan, err := schedules.GiveUp(cmd.Context(), db, target.Name, options, a.Flags.By)
	if err != nil {
		return err
	}
	describe := func(r view.ScheduleGiveUp) string {
		return human.Plural(r.Count, "period") + " of " + target.Name + app.TextIf(r.Count > 0, " ("+view.DescribePeriods("", r.Periods)+")") +
			app.DescribeBlocks(r.Blocks)
	}
	shown := view.NewScheduleGiveUp(plan, dryRun)
	blocks, err := (&ops.Session{Store: target.store}).BlockedByPeriods(cmd.Context(), target.Schedule, shown.Periods)
	if err != nil {
		return err
	}
	shown.Blocks = blocks
	if shown.Warning != "" {
		fmt.Fprintln(a.Err, "warning:", shown.Warning)
	}
	switch {
	case plan.Count == 0 && plan.Pending == "":
		return a.WriteResult(shown, "no selected period is missing; no changes made")
	case plan.Count == 0 || dryRun:
		return a.WriteResult(shown, "would give up %s; no changes made", describe(shown))
	}
	if err := a.Confirm(cmd, "This gives up "+describe(shown)+"."); err != nil {
		return err
	}
	result, err := schedules.GiveUp(cmd.Context(), db, target.Name, schedules.GiveUpOptions{Periods: plan.Periods, MaxPeriods: plan.Count}, a.Flags.By)
	if err != nil {
		return err
	}
	if len(result.FailedRuns) > 0 {
		defer a.Hint("to dismiss the dead letters, run coppice dlq dismiss --tree %s --why REASON", strings.Join(view.List(result.FailedRuns, tree.ID.String), ","))
	}
	result.Pending = plan.Pending
	shown = view.NewScheduleGiveUp(result, false)
	shown.Blocks = blocks
	return a.WriteResult(shown, "gave up %s", describe(shown))
}
