package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (a *App) reaperCommand() *cobra.Command {
	return group("reaper",
		"Inspect and run background maintenance",
		`Inspect reaper passes, or run one manually.

Reapers run inside your programs (package reaper), any number at once. They rescue the jobs of dead
workers, enforce deadlines and apply retention.`,
		`  coppice reaper status
  coppice reaper run --drain`,
		a.reaperRun(),
		a.reaperStatus(),
	)
}

func (a *App) reaperRun() *cobra.Command {
	var drain, dryRun, noSchedules bool
	var keepErrors, keepAudit, keepIdle retentionValue // zero: forever
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run all reaper passes once",
		Long: `Run all reaper passes once, even if other reapers are running.

Passes:
  rescue   rescues the jobs of dead workers; closes jobs past their deadline or never sealed
  upkeep   creates history partitions; with --keep-idle, removes unused queues
  purge    deletes expired dead letters, at most ` + human.Count(store.PurgeLimit) + ` per queue
  history  deletes expired finished jobs; with --keep-errors and --keep-audit, those records too

The command also advances each active bulk operation by one batch (see "coppice bulk list"), and
handles the due ticks of schedules as "coppice schedule run --once" does.

The retention of errors, the audit log and idle queues is configured in your programs, not in the
database, so this command deletes them only if you pass the matching --keep flag.`,
		Example: `  coppice reaper run
  coppice reaper run --drain --json | jq 'map(.rows) | add'`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			retentions := map[string]*retentionValue{"keep-errors": &keepErrors, "keep-audit": &keepAudit, "keep-idle": &keepIdle}
			for name, keep := range retentions {
				if keep.forever {
					keep.Duration = 0
				} else if cmd.Flags().Changed(name) && (keep.Duration <= 0 || keep.Duration > tree.MaxDuration) {
					return usage(cmd, "--%s must be more than 0 and at most %s; omit it to delete nothing",
						name, human.Duration(tree.MaxDuration))
				}
			}
			st, err := a.open(cmd.Context())
			if err != nil {
				return err
			}
			if dryRun {
				due, err := st.DueDead(cmd.Context())
				if err != nil {
					return err
				}
				return a.writeResult(view.NewReaperRun(due, true), "%s past retention; no changes made", human.Plural(due, "dead letter"))
			}
			var passes []store.Pass
			r, err := reaper.New(st, reaper.Config{
				KeepErrors: &keepErrors.Duration, KeepAudit: &keepAudit.Duration, KeepIdle: &keepIdle.Duration,
				OnPass: func(p store.Pass) { passes = append(passes, p) },
			})
			if err != nil {
				return err
			}
			if drain {
				err = a.drain(cmd.Context(), st, r)
			} else {
				err = r.Pass(cmd.Context())
			}
			if err == nil && !noSchedules {
				var started int
				if started, err = a.runDueSchedules(cmd.Context(), st); started > 0 {
					defer fmt.Fprintln(a.Err, human.Plural(started, "scheduled run"), "started")
				}
			}
			return cmp.Or(err, a.writePasses(passes))
		},
	}
	cmd.Flags().BoolVar(&drain, "drain", false, "repeat until no work is due (reads the whole history)")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "count the expired dead letters, without changing anything")
	cmd.Flags().BoolVar(&noSchedules, "no-schedules", false, "do not handle the ticks of schedules")
	cmd.Flags().Var(&keepErrors, "keep-errors", "delete errors of removed jobs older than this, e.g. 30d")
	cmd.Flags().Var(&keepAudit, "keep-audit", "delete audit rows and ended bulk operations after this, e.g. 400d")
	cmd.Flags().Var(&keepIdle, "keep-idle", "remove queues unused for this long, e.g. 30d")
	a.addJSONFlag(cmd)
	return cmd
}

// drain runs passes until no work is due, and shows the progress of the dead-letter purge.
func (a *App) drain(ctx context.Context, st *store.Store, r *reaper.Reaper) error {
	due, err := st.DueDead(ctx)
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

func (a *App) reaperStatus() *cobra.Command {
	var limit int
	var name string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show recent reaper passes",
		Long: `Show the recent passes of all reapers, newest first.

The latest ` + human.Count(store.KeptPasses) + ` passes of each type are kept.

Columns:
  PASS      type of pass; see "coppice reaper run --help"
  DURATION  "-" if the pass is running or its process died
  ROWS      rows moved, changed or deleted; a dropped day of history counts as one
  QUEUES    queues affected`,
		Example: `  coppice reaper status --pass purge
  coppice reaper status --json | jq '.[] | select(.error)'`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			st, err := a.open(cmd.Context())
			if err != nil {
				return err
			}
			passes, err := st.Passes(cmd.Context(), name, limit)
			if err != nil {
				return err
			}
			switch {
			case a.flags.json || len(passes) > 0:
			case name != "":
				a.hint(`no passes named %q found; see "coppice reaper run --help"`, human.OneLine(name, 40))
				return nil
			default:
				a.hint(`no reaper has run; see "coppice reaper --help"`)
				return nil
			}
			return a.writePasses(passes)
		},
	}
	addLimitFlag(cmd, &limit, 20)
	cmd.Flags().StringVar(&name, "pass", "", "only passes of this type")
	a.addJSONFlag(cmd)
	return cmd
}

func (a *App) writePasses(passes []store.Pass) error {
	if a.flags.json {
		return a.WriteJSON(view.List(passes, view.NewPass))
	}
	if len(passes) == 0 { // the run failed before its first pass
		return nil
	}
	t := term.NewTable("pass", "started", "duration>", "rows>", "host/pid~", "queues~", "error")
	for _, p := range passes {
		took := "-"
		if p.Took != nil {
			took = human.Duration(*p.Took)
		}
		t.AddRow(
			human.OneLine(p.Name, 20), human.Time(&p.StartedAt), took, human.Count(p.Rows),
			human.OneLine(fmt.Sprintf("%s/%d", p.Host, p.PID), 40),
			human.OneLine(strings.Join(p.Queues, " "), 60), a.Paint(term.Red, human.OneLine(p.Error, 120)),
		)
	}
	return a.WriteTable(t)
}
