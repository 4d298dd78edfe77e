package queuecmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/term"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// WorkerCommand returns "coppice worker", with the subcommand "reload" from the package that runs workers.
func WorkerCommand(a *app.App, reload *cobra.Command) *cobra.Command {
	return app.Group("worker",
		"Inspect and reload workers",
		`Inspect the workers that run jobs, and reload their files.

A worker is listed from when it starts until it stops. A dead worker stays listed until a reaper has
rescued its jobs.`,
		`  coppice worker list
  coppice worker reload`,
		workerList(a), reload,
	)
}

func workerList(a *app.App) *cobra.Command {
	var limit int
	var after int64
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List workers",
		Long: `List workers with their queues and handlers, oldest first.

In a cluster, the list goes node by node, and only remote workers have the same ID on each.

Columns:
  LEASE      held; draining (finishes its jobs and starts no new ones; "stopping" in JSON);
             or over (expired: a reaper will rescue its jobs)
  HEARTBEAT  time since the last heartbeat
  RUNNING    jobs claimed by the worker
  KINDS      kinds it has handlers for, with finalizer kinds in parentheses`,
		Example: `  coppice worker list
  coppice worker list --json | jq '.[] | select(.lease == "over")'`,
		Args: app.Operands(),
		RunE: a.WithAll(func(cmd *cobra.Command, s *ops.Session, _ []string) error {
			workers, err := s.Workers(cmd.Context(), tree.WorkerID(after), limit)
			if err != nil {
				return err
			}
			defer app.HintNextPage(a, workers, limit, func(last store.WorkerRow) string { return fmt.Sprintf("--after %d", last.ID) })
			return app.WriteList(a, workers, "workers", view.NewWorker, writeWorkers)
		}),
	}
	app.AddLimitFlag(cmd, &limit, store.MaxPage)
	cmd.Flags().Int64Var(&after, "after", 0, "list workers after this ID (for paging)")
	a.AddJSONFlag(cmd)
	return cmd
}

func writeWorkers(a *app.App, workers []store.WorkerRow) error {
	t := term.NewTable("worker>", "name~", "host/pid~", "lease", "heartbeat>", "running>", "started", "queues~", "kinds")
	for _, w := range workers {
		lease := string(w.Lease)
		switch w.Lease {
		case store.LeaseStopping:
			lease = "draining"
		case store.LeaseOver:
			lease = a.Paint(term.Red, lease)
		}
		kinds := strings.Join(w.Kinds, " ")
		if len(w.Finalizes) > 0 {
			kinds += " (" + strings.Join(w.Finalizes, " ") + ")"
		}
		t.AddRow(
			w.ID, human.OneLine(w.Name, 40), human.OneLine(fmt.Sprintf("%s/%d", w.Host, w.PID), 40),
			lease, human.Duration(w.SilentFor), human.Count(w.Running),
			human.Time(&w.StartedAt), human.OneLine(strings.Join(w.Queues, " "), 60), human.OneLine(strings.TrimSpace(kinds), 120),
		)
		if w.Version != "" {
			t.AddNote("version " + human.Sanitize(w.Version))
		}
	}
	return a.WriteTable(t)
}
