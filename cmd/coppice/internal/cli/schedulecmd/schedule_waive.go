package schedulecmd

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/waits"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func scheduleWaive(a *app.App) *cobra.Command {
	var options waits.WaiveOptions
	var periods, steps []string
	var job string
	cmd := &cobra.Command{
		Use:   "waive [NAME]",
		Short: "Let steps do without their needs",
		Long: `Let waiting steps start without their needs, for the reason given with --why.

NAME, --step and --period select what is needed, and --job the one step that needs it. The period
"none" selects the needs for which NAME has no period. Later runs and reruns wait again.

A step becomes outdated if a waived need completes later, or a need runs again. --outdated accepts
such steps as they are, with all that was built on them.`,
		Example: `  coppice schedule waive orders --period 2026-03-02 --why "the shop was closed"
  coppice schedule waive --job 4711 --outdated --why "the totals did not change"`,
		Args: func(cmd *cobra.Command, args []string) error { return app.Operands()(cmd, args[min(len(args), 1):]) },
		PreRunE: func(cmd *cobra.Command, args []string) error {
			options.Schedule = strings.Join(args, "")
			options.Step = strings.Join(steps, "")
			options.Periods = strings.Join(periods, ",")
			switch {
			case options.Schedule == "" && (job == "" || len(args) > 0):
				return app.Usage(cmd, "pass the NAME of the schedule that is needed, or only --job")
			case len(steps) > 1:
				return app.Usage(cmd, "--step can be given only once")
			case strings.TrimSpace(a.Flags.By.Reason) == "" && !options.DryRun:
				return app.Usage(cmd, "waiving needs a reason: pass --why")
			case cmd.Flags().Changed("job"):
				id, err := input.ID(job)
				if err != nil {
					return app.Usage(cmd, "--job: %v", err)
				}
				options.Job = tree.ID(id)
			}
			return cmp.Or(checkNotEmpty(cmd, "period", periods), checkNotEmpty(cmd, "step", steps))
		},
		RunE: withHome(a, func(cmd *cobra.Command, st *store.Store, _ []string) error {
			err := waive(a, cmd, st, options)
			if name, step, ok := strings.Cut(options.Schedule, ":"); ok && errors.Is(err, schedule.ErrNotFound) {
				return fmt.Errorf("%w; to name a step, write %s --step %s", err, name, step)
			}
			return scheduleUsage(cmd, err)
		}),
	}
	app.Repeatable(cmd, &steps, "step", "stringArray", "only the needs that name this `step` of NAME")
	addPeriodFlag(cmd, &periods)
	cmd.Flags().StringVar(&job, "job", "", "only the needs of the step with this `ID`")
	cmd.Flags().BoolVar(&options.Outdated, "outdated", false, "accept outdated steps instead")
	cmd.Flags().BoolVar(&options.DryRun, "dry-run", false, "count the needs, without changing anything")
	a.AddChangeFlags(cmd)
	a.AddStrictFlag(cmd)
	app.UsualFlags(cmd, "step", "period", "job", "outdated", "why", "dry-run")
	return cmd
}

func waive(a *app.App, cmd *cobra.Command, st *store.Store, options waits.WaiveOptions) error {
	options.Strict = a.Flags.Strict
	plan, err := waits.Reader{DB: pgdb.Of(st)}.PlanWaiver(cmd.Context(), options, a.Flags.By)
	if err != nil {
		return err
	}
	describe := func(w view.Waiver) string {
		const shown = 5
		names := strings.Join(view.List(w.Waived[:min(len(w.Waived), shown)], tree.StepRef.String), ", ")
		return human.Plural(w.Needs, app.TextIf(options.Outdated, "outdated ")+"need") + " of " + w.Steps.Text +
			" (" + human.OneLine(names, 1000) + app.TextIf(len(w.Waived) > shown, ", ...") + ")"
	}
	shown := view.NewWaiver(plan.Result(), options.DryRun)
	a.WarnOfFindings(shown.Findings)
	if shown.Needs > 0 && !options.DryRun {
		effect := "A step that needs nothing else then starts."
		if options.Outdated {
			effect = "The results stay as they are."
		}
		if err := a.Confirm(cmd, "This waives "+describe(shown)+". "+effect); err != nil {
			return err
		}
		result, err := plan.Apply(cmd.Context(), a.Flags.By)
		if err != nil {
			return err
		}
		shown = view.NewWaiver(result, false)
	}
	if shown.Dead != nil {
		defer a.Hint("dead steps start only after coppice dlq retry %s", strings.Join(view.List(shown.Dead, tree.ID.String), " "))
	}
	if shown.Needs == 0 && options.Schedule != "" {
		defer a.Hint("NAME, --step and --period name what is needed, and not the step that needs it")
	}
	switch {
	case shown.Needs == 0 && options.Outdated:
		return a.WriteResult(shown, "no selected need has outdated a step; no changes made")
	case shown.Needs == 0:
		return a.WriteResult(shown, "no step waits for a selected need; no changes made")
	case options.DryRun:
		return a.WriteResult(shown, "would waive %s; no changes made", describe(shown))
	}
	return a.WriteResult(shown, "waived %s", describe(shown))
}
