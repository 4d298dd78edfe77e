package workcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/worker"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/lease"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// ReloadCommand returns "coppice worker reload".
func ReloadCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "reload [ID...]",
		Short: "Reload the files of this machine's workers",
		Long: `Make the workers of this machine load their files again, and wait for the outcome.

It sends SIGHUP to each worker that was started with --reload, or to those with the given IDs.
Run it as the workers' user or as root, and inside their container if they have one.

If a worker refuses the files, it keeps its old ones. The command then prints the errors, leaves
the remaining workers alone, and exits with 1. Running jobs continue in any case.`,
		Example: `  coppice worker reload
  coppice worker reload 7`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			var ids []tree.WorkerID
			for _, arg := range args {
				id, err := app.ParseID(cmd, arg)
				if err != nil {
					return err
				}
				ids = append(ids, tree.WorkerID(id))
			}
			st, err := a.OpenAll(cmd.Context())
			if err != nil {
				return err
			}
			return reloadWorkers(cmd.Context(), a, pgdb.Of(st), ids)
		},
	}
}

func reloadWorkers(ctx context.Context, a *app.App, db *pgdb.DB, ids []tree.WorkerID) error {
	all, err := worker.Local(ctx, db)
	if err != nil {
		return err
	}
	var workers []lease.FileWorker
	for _, w := range all {
		if worker.TakesHangups(w) {
			workers = append(workers, w)
		} else if len(ids) == 0 && w.ReadAt == nil && !worker.HasExited(w) {
			a.Hint("warning: worker %d (pid %d) keeps its files, because it lacks --reload", w.ID, w.PID)
		}
	}
	for _, id := range ids {
		if !slices.ContainsFunc(workers, func(w lease.FileWorker) bool { return w.ID == id }) {
			return fmt.Errorf("worker %d does not run on this machine with --reload, or is stopping", id)
		}
	}
	if len(workers) == 0 {
		return errors.New("no worker runs on this machine with --reload")
	}
	signalled := map[int]bool{}
	for _, w := range workers {
		if signalled[w.PID] || len(ids) > 0 && !slices.Contains(ids, w.ID) {
			continue
		}
		signalled[w.PID] = true
		got, err := worker.SignalReload(ctx, db, w.PID)
		if err != nil {
			return fmt.Errorf("worker %d (pid %d): %w", w.ID, w.PID, err)
		}
		for _, line := range got.Errors {
			a.Hint("%s", human.Sanitize(line))
		}
		if len(got.Errors) > 0 {
			return fmt.Errorf("worker %d refused the files, and keeps its old ones", got.ID)
		}
		fmt.Fprintf(a.Out, "worker %d reloaded\n", got.ID)
		if !slices.ContainsFunc(workers, func(known lease.FileWorker) bool { return known.ID == got.ID }) { // it has a new lease
			continue
		}
		for _, twin := range workers {
			if twin.PID == w.PID && twin.ID != got.ID && slices.Contains(ids, twin.ID) {
				return fmt.Errorf("worker %d has the same host name and pid, and was not reloaded; run the command in its container", twin.ID)
			}
		}
	}
	return nil
}
