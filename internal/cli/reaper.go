package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/reaper"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (a *App) reaper(g *globals) *cobra.Command {
	return group("reaper",
		"Look at what reapers did, and do a pass by hand",
		`Look at what reapers did, and do a pass by hand. Reapers run in programs (package reaper), any number of them beside
each other. They take back the jobs of workers that died, close what is past its time, and purge by retention.`,
		`  coppice reaper status
  coppice reaper run --drain`,
		a.reaperRun(g),
		a.reaperStatus(g),
	)
}

// passJSON is one pass in the output of "reaper --json".
type passJSON struct {
	Pass      string    `json:"pass"`
	StartedAt time.Time `json:"started_at"`
	Seconds   *float64  `json:"seconds"` // null: it runs, or its process died
	Rows      int64     `json:"rows"`
	Queues    []string  `json:"queues"`
	Host      string    `json:"host"`
	PID       int       `json:"pid"`
	Error     string    `json:"error,omitempty"`
}

func (a *App) reaperRun(g *globals) *cobra.Command {
	var asJSON, drain bool
	var keepErrors, keepAudit, keepIdle days // zero: for ever
	cmd := &cobra.Command{
		Use:   "run",
		Short: "Do what a reaper does, once and now",
		Long: `Do what a reaper does, once and now, whatever else runs:

  rescue   takes back the jobs of dead workers, and closes what is past its deadline or was never sealed
  upkeep   makes the history's partitions, and with --keep-idle forgets queues that nobody uses
  purge    removes dead letters past their queue's retention, at most ` + count(store.PurgeLimit) + ` of a queue
  history  removes finished jobs past theirs; with --keep-errors and --keep-audit also old errors and old audit

How long errors, the audit and idle queues are kept is set in the programs that run reapers, and the database does not
know it. So this command removes none of them unless a flag says how long to keep them.

It also does a step of each bulk operation on dead letters that is on its way ("coppice dlq bulk list").

With --drain it goes on until nothing that is due is left, and reads all of the history for that.`,
		Example: `  coppice reaper run
  coppice reaper run --drain --json | jq 'map(.rows) | add'`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			for name, keep := range map[string]*days{"keep-errors": &keepErrors, "keep-audit": &keepAudit, "keep-idle": &keepIdle} {
				if keep.forever {
					keep.Duration = 0
				} else if cmd.Flags().Changed(name) && (keep.Duration <= 0 || keep.Duration > tree.MaxDuration) {
					return usage(cmd, "--%s is more than 0 and at most %s; leave it out to remove nothing", name, duration(tree.MaxDuration))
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
	cmd.Flags().BoolVar(&drain, "drain", false, "go on until nothing that is due is left")
	cmd.Flags().Var(&keepErrors, "keep-errors", "remove older errors of jobs that are gone, as in 30d")
	cmd.Flags().Var(&keepAudit, "keep-audit", "remove older audit and ended bulk operations, as in 400d")
	cmd.Flags().Var(&keepIdle, "keep-idle", "forget queues that nobody has used for so long, as in 30d")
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
		Short: "Show the last passes of reapers",
		Long: `Show the last passes of all reapers, the newest first. You need it to see whether a reaper runs at all, and why one
fails. The newest ` + count(store.KeptPasses) + ` of each kind are kept.

  PASS    what it was for; see "coppice reaper run --help"
  TOOK    "-" while it runs, or if its process died
  ROWS    that it moved, changed or removed; a day of the history that it dropped counts as one
  QUEUES  that they were of`,
		Example: `  coppice reaper status --pass purge
  coppice reaper status --json | jq '.[] | select(.error)'`,
		Args: operands(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 || limit > store.MaxPage {
				return usage(cmd, "--limit: %d is outside 1 to %d", limit, store.MaxPage)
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
				fmt.Fprintf(a.Err, "no pass of the name %q is known; see \"coppice reaper run --help\"\n", oneLine(name, 40))
				return nil
			default:
				fmt.Fprintln(a.Err, `no reaper has run; see "coppice reaper --help"`)
				return nil
			}
			return a.writePasses(passes, asJSON)
		},
	}
	cmd.Flags().IntVar(&limit, "limit", 20, "show so many at most")
	cmd.Flags().StringVar(&name, "pass", "", "show only those of this name")
	jsonFlag(cmd, &asJSON)
	return cmd
}

func (a *App) writePasses(passes []store.Pass, asJSON bool) error {
	if asJSON {
		out := make([]passJSON, len(passes))
		for i, p := range passes {
			out[i] = passJSON{p.Name, p.StartedAt, orNullSeconds(p.Took), p.Rows, p.Queues, p.Host, p.PID, p.Error}
		}
		return a.writeJSON(out)
	}
	if len(passes) == 0 { // it failed before the first
		return nil
	}
	t := a.newTable("pass", "started", "took>", "rows>", "where~", "queues~", "error")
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
