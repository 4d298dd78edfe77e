package queuecmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
)

func reaperRetention(a *app.App) *cobra.Command {
	var flags app.Fields
	var all bool
	cmd := &cobra.Command{
		Use:   "retention",
		Short: "Show or set the retention of the audit log, errors and other records",
		Long: `Show or set how long all reapers keep the audit log, errors and other records.

A value is a duration or "forever". It stays until it is set again, here or by a change to a
program's reaper.Config. For jobs and dead letters, see "coppice queue retention".

Once a value is set, every reaper applies it. Until then, Go programs and "coppice work" apply a
default to the audit log, errors, periods and unused queues, while "coppice serve" and
"coppice reaper run" keep those records. The command shows the values that reapers have applied
in the last week.`,
		Example: `  coppice reaper retention
  coppice reaper retention --keep-audit forever --keep-errors 90d
  coppice reaper retention --keep-dismissed 365d --keep-tokens 90d --keep-local-runs 30d`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			periods, err := ops.ParseReaperRetention(flags.Values())
			if err != nil {
				return app.AsUsage(cmd, err)
			}
			s, err := a.SessionOfAll(cmd)
			if err != nil {
				return err
			}
			p, shortened, err := s.PlanReaperRetention(cmd.Context(), periods)
			if err != nil {
				return err
			}
			purged := "permanently delete " + strings.Join(shortened, ", and ")
			if s.DryRun {
				defer a.Hint("%sno changes made", app.TextIf(shortened != nil, "reapers would "+purged+"; "))
			} else if shortened != nil {
				if err := a.Confirm(cmd, "reapers will "+purged); err != nil {
					return err
				}
			}
			if err := p.Apply(cmd.Context()); err != nil {
				return err
			}
			listed := p.Result
			if !all {
				listed = setOrWithDefault(listed)
			}
			return a.WriteResultFields(listed, view.List(p.Result, reaperRetentionField)...)
		},
	}
	flags = app.AddFields(cmd, "", ops.ReaperRetentionFields())
	cmd.Flags().Bool("dry-run", false, "show the settings and what they delete; change nothing")
	cmd.Flags().BoolVar(&all, "all", false, "with --json, list every setting, even if it has not been set")
	a.AddChangeFlags(cmd)
	app.UsualFlags(cmd, "keep-audit", "keep-errors", "keep-dismissed", "dry-run")
	return cmd
}

// setOrWithDefault leaves out the retentions that nobody has opted into, because scripts may rely on the length of the list.
// That of periods has a default, but is newer than such scripts.
func setOrWithDefault(all []view.ReaperRetentionDetail) (listed []view.ReaperRetentionDetail) {
	for i, r := range retention.AllRecords() {
		if (r.Default > 0 && r.Name != retention.SchedulePeriods) || !all[i].Default {
			listed = append(listed, all[i])
		}
	}
	return listed
}

func reaperRetentionField(r view.ReaperRetentionDetail) term.Field {
	source := "default"
	if r.Seconds == nil {
		source = "not set"
	}
	return term.Field{r.Name, r.Period() + app.TextIf(r.Default, " ("+source+app.TextIf(r.Note != "", "; "+r.Note)+")")}
}
