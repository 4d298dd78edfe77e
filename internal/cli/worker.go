package cli

import (
	"fmt"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func (a *App) worker(g *globals) *cobra.Command {
	return group("worker",
		"Inspect workers",
		`Inspect the workers that run jobs.

A worker is listed from when it starts until it stops. A dead worker stays listed until a reaper has
rescued its jobs.`,
		`  coppice worker list`,
		a.workerList(g),
	)
}

func (a *App) workerList(g *globals) *cobra.Command {
	var asJSON bool
	var limit int
	var after int64
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List workers",
		Long: `List workers with their queues and handlers, oldest first.

Columns:
  LEASE    held; stopping (starts no new jobs); or over (expired: a reaper will rescue its jobs)
  SILENT   time since the last heartbeat
  RUNNING  jobs claimed by the worker
  KINDS    kinds it has handlers for, with finalizer kinds in parentheses`,
		Example: `  coppice worker list
  coppice worker list --json | jq '.[] | select(.lease == "over")'`,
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
			workers, err := st.Workers(cmd.Context(), tree.WorkerID(after), limit)
			if err != nil {
				return err
			}
			defer noteMore(a, workers, limit, func(last store.WorkerRow) string { return fmt.Sprintf("--after %d", last.ID) })
			if asJSON {
				out := make([]view.Worker, len(workers))
				for i, w := range workers {
					out[i] = view.NewWorker(w)
				}
				return a.writeJSON(out)
			}
			if len(workers) == 0 {
				fmt.Fprintln(a.Err, "no workers found")
				return nil
			}
			return a.writeWorkers(workers)
		},
	}
	cmd.Flags().IntVar(&limit, "limit", store.MaxPage, "maximum number of rows")
	cmd.Flags().Int64Var(&after, "after", 0, "list workers after this ID (for paging)")
	jsonFlag(cmd, &asJSON)
	return cmd
}

func (a *App) writeWorkers(workers []store.WorkerRow) error {
	t := a.newTable("worker>", "name~", "host/pid~", "lease", "silent>", "running>", "started", "queues~", "kinds")
	for _, w := range workers {
		lease := string(w.Lease)
		if w.Lease == store.LeaseOver {
			lease = a.paint(a.OutTerminal, red, lease)
		}
		kinds := strings.Join(w.Kinds, " ")
		if len(w.Finalizes) > 0 {
			kinds += " (" + strings.Join(w.Finalizes, " ") + ")"
		}
		t.AppendRow(table.Row{
			w.ID, oneLine(w.Name, 40), oneLine(fmt.Sprintf("%s/%d", w.Host, w.PID), 40), lease, duration(w.SilentFor), count(w.Running),
			moment(&w.StartedAt), oneLine(strings.Join(w.Queues, " "), 60), oneLine(strings.TrimSpace(kinds), 120),
		})
	}
	return a.writeTable(t)
}
