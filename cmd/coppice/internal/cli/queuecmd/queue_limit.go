package queuecmd

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/live/claim"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

func queueLimit(a *app.App) *cobra.Command {
	var none bool
	var maxRunning int
	cmd := &cobra.Command{
		Use:   "limit QUEUE",
		Short: "Limit the number of running jobs in a queue",
		Long: `Limit the number of running jobs in a queue across all workers, effective from the next claim.

Running jobs continue. Workers do not prefetch from a limited queue.`,
		Example: `  coppice queue limit mail --max 20
  coppice queue limit mail --none`,
		Args: app.Operands("QUEUE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if none == (maxRunning != 0) || maxRunning < 0 {
				return app.Usage(cmd, "pass either --max N (at least 1) or --none")
			}
			if maxRunning > claim.MaxLimitRunning {
				return app.Usage(cmd, "--max must be at most %d", claim.MaxLimitRunning)
			}
			s, err := a.SessionOfAll(cmd)
			if err != nil {
				return err
			}
			if _, _, err := confirmQueue(a, cmd, s, args[0]); err != nil {
				return err
			}
			changed, err := s.Set(cmd.Context(), func(st *store.Store) (bool, error) {
				return st.LimitQueue(cmd.Context(), args[0], maxRunning, a.Flags.By)
			})
			if err != nil {
				return err
			}
			text := "any number of jobs"
			if maxRunning > 0 {
				text = human.Plural(maxRunning, "job") + " at a time"
				defer hintPerNode(a, cmd, s)
			}
			if !changed {
				text += " (unchanged)"
			}
			result := view.QueueLimit{Queue: args[0], MaxRunning: maxRunning, Changed: changed}
			return a.WriteResult(result, "queue %s runs %s", human.OneLine(args[0], 60), text)
		},
	}
	cmd.Flags().IntVar(&maxRunning, "max", 0, "maximum number of running jobs")
	cmd.Flags().BoolVar(&none, "none", false, "remove the limit")
	a.AddChangeFlags(cmd)
	return cmd
}
