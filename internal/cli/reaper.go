package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (a *App) reaper(g *globals) *cobra.Command {
	return group("reaper",
		"Inspect and run background maintenance",
		`Inspect reaper passes, or run one manually.

Reapers run inside your programs (package reaper), any number at once. They rescue the jobs of dead
workers, enforce deadlines and apply retention.`,
		`  coppice reaper status
  coppice reaper run --drain`,
		a.reaperRun(g),
		a.reaperStatus(g),
	)
}

func (a *App) reaperRun(g *globals) *cobra.Command {
	var asJSON, drain bool
	var keepErrors, keepAudit, keepIdle days // zero: for ever
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Run all reaper passes once",
		Long: `Run all reaper passes once, even if other reapers are running.

Passes:
  rescue   rescues the jobs of dead workers; closes jobs past their deadline or never sealed
  upkeep   creates history partitions; with --keep-idle, removes unused queues
  purge    deletes expired dead letters, at most ` + count(store.PurgeLimit) + ` per queue
  history  deletes expired finished jobs; with --keep-errors and --keep-audit, those records too

The command also advances each active bulk operation by one batch (see "coppice dlq bulk list").

The retention of errors, the audit log and idle queues is configured in your programs, not in the
database, so this command deletes them only if you pass the matching --keep flag.`,
		Example: `  coppice reaper run
  coppice reaper run --drain --json | jq 'map(.rows) | add'`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			for name, keep := range map[string]*days{"keep-errors": &keepErrors, "keep-audit": &keepAudit, "keep-idle": &keepIdle} {
				if keep.forever {
					keep.Duration = 0
				} else if cmd.Flags().Changed(name) && (keep.Duration <= 0 || keep.Duration > tree.MaxDuration) {
					return usage(cmd, "--%s must be more than 0 and at most %s; omit it to delete nothing", name, duration(tree.MaxDuration))
				}
			}
			db, st, err := a.open(cmd.Context(), g)
			if err != nil {
				return err
			}
			defer db.close(cmd.Context())
			passes := []store.Pass{}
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
			if failed := a.writePasses(passes, asJSON); failed != nil && err == nil {
				err = failed
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&drain, "drain", false, "repeat until no work is due (reads the whole history)")
	cmd.Flags().Var(&keepErrors, "keep-errors", "delete errors of removed jobs older than this, e.g. 30d")
	cmd.Flags().Var(&keepAudit, "keep-audit", "delete audit rows and ended bulk operations after this, e.g. 400d")
	cmd.Flags().Var(&keepIdle, "keep-idle", "remove queues unused for this long, e.g. 30d")
	jsonFlag(cmd, &asJSON)
	return cmd
}

// drain shows how far it has come with the dead letters.
func (a *App) drain(ctx context.Context, st *store.Store, r *reaper.Reaper) error {
	due, err := st.DueDead(ctx)
	if err != nil {
		return err
	}
	if due == 0 {
		return r.Drain(ctx, reaper.DrainOptions{})
	}
	m := a.newMeter("purge dead letters", due)
	err = r.Drain(ctx, reaper.DrainOptions{Progress: m.set})
	m.end(err == nil)
	return err
}

func (a *App) reaperStatus(g *globals) *cobra.Command {
	var asJSON bool
	var limit int
	var name string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show recent reaper passes",
		Long: `Show the recent passes of all reapers, newest first.

The latest ` + count(store.KeptPasses) + ` passes of each type are kept.

Columns:
  PASS      type of pass; see "coppice reaper run --help"
  DURATION  "-" if the pass is running or its process died
  ROWS      rows moved, changed or deleted; a dropped day of history counts as one
  QUEUES    queues affected`,
		Example: `  coppice reaper status --pass purge
  coppice reaper status --json | jq '.[] | select(.error)'`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 || limit > store.MaxPage {
				return usage(cmd, "invalid --limit %d: expected 1 to %d", limit, store.MaxPage)
			}
			db, st, err := a.open(cmd.Context(), g)
			if err != nil {
				return err
			}
			defer db.close(cmd.Context())
			passes, err := st.Passes(cmd.Context(), name, limit)
			if err != nil {
				return err
			}
			switch {
			case asJSON || len(passes) > 0:
			case name != "":
				fmt.Fprintf(a.Err, "no passes named %q found; see \"coppice reaper run --help\"\n", oneLine(name, 40))
				return nil
			default:
				fmt.Fprintln(a.Err, `no reaper has run; see "coppice reaper --help"`)
				return nil
			}
			return a.writePasses(passes, asJSON)
		},
	}
	cmd.Flags().IntVar(&limit, "limit", 20, "maximum number of rows")
	cmd.Flags().StringVar(&name, "pass", "", "only passes of this type")
	jsonFlag(cmd, &asJSON)
	return cmd
}

func (a *App) writePasses(passes []store.Pass, asJSON bool) error {
	if asJSON {
		out := make([]view.Pass, len(passes))
		for i, p := range passes {
			out[i] = view.NewPass(p)
		}
		return a.writeJSON(out)
	}
	if len(passes) == 0 { // it failed before the first
		return nil
	}
	t := a.newTable("pass", "started", "duration>", "rows>", "host/pid~", "queues~", "error")
	for _, p := range passes {
		took := "-"
		if p.Took != nil {
			took = duration(*p.Took)
		}
		t.AppendRow(table.Row{
			oneLine(p.Name, 20), moment(&p.StartedAt), took, count(p.Rows), oneLine(fmt.Sprintf("%s/%d", p.Host, p.PID), 40),
			oneLine(strings.Join(p.Queues, " "), 60), a.paint(a.OutTerminal, red, oneLine(p.Error, 120)),
		})
	}
	return a.writeTable(t)
}
