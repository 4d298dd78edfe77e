package queuecmd

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

func queueLogs(a *app.App) *cobra.Command {
	var keep store.LogPolicy
	cmd := &cobra.Command{
		Use:   "logs QUEUE [failed|all|none]",
		Short: "Show or set which attempts' logs a queue keeps",
		Long: `Show or set which attempts' logs a queue keeps for "coppice job logs".

  failed  failed and interrupted attempts, and others while they run (the default)
  all     every attempt
  none    no attempt

A change does not affect the logs that are already stored, and is recorded in the audit log.`,
		Example: `  coppice queue logs imports all`,
		Args: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) < 2 {
				return app.Operands("QUEUE")(cmd, args)
			}
			if keep, err = input.Name("setting", args[1], []store.LogPolicy{store.LogsFailed, store.LogsAll, store.LogsNone}); err != nil {
				return app.Usage(cmd, "%v", err)
			}
			return app.Operands("QUEUE", "SETTING")(cmd, args)
		},
		RunE: a.WithAll(func(cmd *cobra.Command, s *ops.Session, args []string) error {
			q, err := lookUpQueue(a, cmd, s, args[0])
			out := view.QueueLogs{Queue: args[0], Keep: view.NewQueue(q).KeepLogs}
			if err == nil && keep == store.LogsNone {
				err = a.ConfirmReversible(cmd, "stop storing the logs of queue "+human.OneLine(args[0], 60)+", also those of failures.")
			}
			if err == nil && keep != "" {
				out.Keep = keep
				out.Changed, err = s.Set(cmd.Context(), func(st *store.Store) (bool, error) {
					return st.KeepLogs(cmd.Context(), args[0], keep, a.Flags.By)
				})
			}
			if err != nil {
				return err
			}
			kept := "the logs of " + string(out.Keep) + " attempts"
			if out.Keep == store.LogsNone {
				kept = "no logs"
			}
			return a.WriteResult(out, "queue %s %skeeps %s", human.OneLine(args[0], 60), app.TextIf(out.Changed, "now "), kept)
		}),
	}
	a.AddChangeFlags(cmd)
	return cmd
}
