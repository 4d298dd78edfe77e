package cli

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

func (a *App) queueLimit() *cobra.Command {
	var none bool
	var maxRunning int
	cmd := &cobra.Command{
		Use:   "limit QUEUE",
		Short: "Limit the number of running jobs in a queue",
		Long: `Limit the number of running jobs in a queue across all workers, effective from the next claim.

Running jobs continue. Workers do not prefetch from a limited queue.`,
		Example: `  coppice queue limit mail --max 20
  coppice queue limit mail --none`,
		Args: operands("QUEUE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if none == (maxRunning != 0) || maxRunning < 0 {
				return usage(cmd, "pass either --max N (at least 1) or --none")
			}
			if maxRunning > store.MaxLimitRunning {
				return usage(cmd, "--max must be at most %d", store.MaxLimitRunning)
			}
			st, err := a.open(cmd.Context())
			if err != nil {
				return err
			}
			if _, _, err := a.confirmQueue(cmd, st, args[0]); err != nil {
				return err
			}
			changed, err := st.LimitQueue(cmd.Context(), args[0], maxRunning, a.flags.by)
			if err != nil {
				return err
			}
			text := "any number of jobs"
			if maxRunning > 0 {
				text = human.Plural(maxRunning, "job") + " at a time"
			}
			if !changed {
				text += " (unchanged)"
			}
			result := view.QueueLimit{Queue: args[0], MaxRunning: maxRunning, Changed: changed}
			return a.writeResult(result, "queue %s runs %s", human.OneLine(args[0], 60), text)
		},
	}
	cmd.Flags().IntVar(&maxRunning, "max", 0, "maximum number of running jobs")
	cmd.Flags().BoolVar(&none, "none", false, "remove the limit")
	a.addChangeFlags(cmd)
	return cmd
}
