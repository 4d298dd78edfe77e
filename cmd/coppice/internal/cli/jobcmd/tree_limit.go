package jobcmd

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

func treeLimit(a *app.App) *cobra.Command {
	var none, dryRun bool
	var maxRunning int
	cmd := &cobra.Command{
		Use:   "limit ID",
		Short: "Limit the number of running jobs in a tree",
		Long: `Limit the number of running jobs in a tree across all queues and workers.

ID can be any job in the tree. The limit applies from the next claim, and covers children that are
added later. Running jobs continue, and count against it. The change is recorded in the audit log.`,
		Example: `  coppice tree limit 4711 --max 20
  coppice tree limit 4711 --none`,
		Args: app.Operands("ID"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if none == (maxRunning != 0) || maxRunning < 0 {
				return app.Usage(cmd, "pass either --max N (at least 1) or --none")
			}
			if maxRunning > tree.MaxRunningLimit {
				return app.Usage(cmd, "--max must be at most %d", tree.MaxRunningLimit)
			}
			st, id, err := a.OpenWithID(cmd, args[0])
			if err != nil {
				return err
			}
			result, err := view.LimitTree(cmd.Context(), st, id, maxRunning, dryRun, a.Flags.By)
			if err != nil {
				return app.NotFound(err, "job", id)
			}
			switch limit, before := describeTreeLimit(maxRunning), describeTreeLimit(result.Before); {
			case !result.Changed:
				return a.WriteResult(result, "tree %d runs %s (unchanged)", result.Tree, limit)
			case dryRun:
				return a.WriteResult(result, "tree %d would run %s instead of %s; no changes made", result.Tree, limit, before)
			default:
				return a.WriteResult(result, "tree %d runs %s instead of %s", result.Tree, limit, before)
			}
		},
	}
	cmd.Flags().IntVar(&maxRunning, "max", 0, "maximum number of running jobs")
	cmd.Flags().BoolVar(&none, "none", false, "remove the limit")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the change without making it")
	a.AddChangeFlags(cmd)
	return cmd
}

func describeTreeLimit(maxRunning int) string {
	if maxRunning == 0 {
		return "any number of jobs"
	}
	return human.Plural(maxRunning, "job") + " at a time"
}
