package queuecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/schedulecmd"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/archive"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store/storetype"
)

// ReaperCommand returns "coppice reaper".
func ReaperCommand(a *app.App) *cobra.Command {
	return app.Group("reaper",
		"Inspect and run background maintenance",
		`Inspect reaper passes, or run one manually.

Reapers run inside your programs (package reaper), any number at once. They rescue the jobs of dead
workers, enforce deadlines and apply retention.`,
		`  coppice reaper status
  coppice reaper run --drain`,
		reaperRetention(a),
		reaperRun(a),
		reaperStatus(a),
	)
}

func reaperRun(a *app.App) *cobra.Command {
	var drain, dryRun, noSchedules bool
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run all reaper passes once",
		Long: `Run all reaper passes once, even if other reapers are running.

Passes:
  rescue   rescues the jobs of dead workers; closes jobs past their deadline or never sealed
  upkeep   creates history partitions; removes unused queues
  purge    deletes expired dead letters, at most ` + human.Count(deadletter.PurgeLimit) + ` per queue
  history  deletes expired finished jobs, errors, audit rows and other records

The command also advances each active bulk operation by one batch (see "coppice bulk list"), and
handles the due ticks of schedules as "coppice schedule run --once" does.

This command deletes audit rows, errors, unused queues and similar records only if their retention
has been set with "coppice reaper retention".`,
		Example: `  coppice reaper run
  coppice reaper run --drain --json | jq 'map(.rows) | add'`,
		Args: app.Operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := a.SessionOfAll(cmd)
			if err != nil {
				return err
			}
			st := s.Store
			if dryRun {
				return previewPurge(cmd.Context(), a, s)
			}
			var passes []storetype.Pass
			r, err := reaper.New(st, reaper.Config{
				NoDefaultRetention: true,
				Archiver:           a.Archiver,
				OnPass:             func(p storetype.Pass) { passes = append(passes, p) },
			})
			if err != nil {
				return err
			}
			if drain {
				err = drainReaper(cmd.Context(), a, s, r)
			} else {
				err = r.Pass(cmd.Context())
				err = cmp.Or(err, warnOfPurges(cmd.Context(), a, s, passes))
			}
			if err == nil && a.Archiver == nil {
				err = warnOfArchives(cmd.Context(), a, s)
			}
			if len(passes) > 0 && !noSchedules { // a full archive must not stop the schedules
				started, failed := schedulecmd.RunDueSchedules(cmd.Context(), a, st)
				err = cmp.Or(err, failed)
				if started > 0 {
					defer fmt.Fprintln(a.Err, human.Plural(started, "scheduled run"), "started")
				}
			}
			return cmp.Or(err, writePasses(a, passes))
		},
	}
	cmd.Flags().BoolVar(&drain, "drain", false, "repeat until no work is due (reads the whole history)")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "count the expired dead letters, without changing anything")
	cmd.Flags().BoolVar(&noSchedules, "no-schedules", false, "do not handle the ticks of schedules")
	a.AddArchiveFlag(cmd)
	a.AddJSONFlag(cmd)
	app.UsualFlags(cmd, "drain", "archive-dir", "dry-run")
	return cmd
}

func previewPurge(ctx context.Context, a *app.App, s *ops.Session) error {
	due, err := s.DueDead(ctx)
	if err != nil {
		return err
	}
	plan := view.NewReaperRun(due, true)
	if plan.FailureJobs, err = s.FailureJobsOfReaper(ctx); err != nil {
		return err
	}
	return a.WriteResult(plan, "%s past retention%s; no changes made", human.Plural(due, "dead letter"), app.DescribeFailureJobs(plan.FailureJobs))
}

func warnOfPurges(ctx context.Context, a *app.App, s *ops.Session, passes []storetype.Pass) error {
	warnings, err := s.WarnOfPurges(ctx, passes)
	for _, warning := range warnings {
		fmt.Fprintf(a.Err, "warning: %s; add --drain to remove them all\n", human.Sanitize(warning))
	}
	return err
}

func warnOfArchives(ctx context.Context, a *app.App, s *ops.Session) error {
	byNode, err := ops.Each(ctx, s, func(node *ops.Session) ([]string, error) { return archive.Queues(ctx, pgdb.Of(node.Store)) })
	queues := slices.Compact(slices.Sorted(slices.Values(slices.Concat(byNode...))))
	if len(queues) > 0 {
		a.Hint("warning: queues that require archiving are not purged without --archive-dir: %s", human.OneLine(strings.Join(queues, ", "), 200))
	}
	return err
}

// drainReaper runs passes until no work is due, and shows the progress of the dead-letter purge.
func drainReaper(ctx context.Context, a *app.App, s *ops.Session, r *reaper.Reaper) error {
	due, err := s.DueDead(ctx)
	if err != nil {
		return err
	}
	if due == 0 {
		return r.Drain(ctx, reaper.DrainOptions{})
	}
	bar := a.NewProgress("purge dead letters", due)
	err = r.Drain(ctx, reaper.DrainOptions{Progress: bar.Set})
	bar.Finish(err == nil)
	return err
}

func writePasses(a *app.App, passes []storetype.Pass) error {
	if a.Flags.JSON {
		return a.WriteJSON(view.List(passes, view.NewPass))
	}
	if len(passes) == 0 { // the run failed before its first pass
		return nil
	}
	t := term.NewTable("pass", "started", "duration>", "rows>", "host/pid~", "queues~", "error")
	for _, p := range passes {
		took, node := "-", cluster.NumberOf(p.ID)
		if p.Took != nil {
			took = human.Duration(*p.Took)
		}
		t.AddRow(
			human.OneLine(p.Name, 20)+app.TextIf(node != 0, fmt.Sprintf(" (node %d)", node)),
			human.Time(&p.StartedAt), took, human.Count(p.Rows),
			human.OneLine(fmt.Sprintf("%s/%d", p.Host, p.PID), 40),
			human.OneLine(strings.Join(p.Queues, " "), 60), a.Paint(term.Red, human.OneLine(p.Error, 120)),
		)
	}
	return a.WriteTable(t)
}
