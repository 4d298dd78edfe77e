package queuecmd

import (
	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store"
)

func queueHide(a *app.App, hide bool) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "hide QUEUE",
		Short: "Redact the args, results and errors of a queue's jobs",
		Long: `Redact the args, results, checkpoints, logs, errors and stack traces of a queue's jobs.

Every command then prints ` + store.Hidden + ` in their place, for all users. Use this for queues with
personal data or secrets. Kinds, keys, tags, metadata and fingerprints stay visible. --where does
not search hidden data, but the dead-letter filters --args and --text do. The search terms of bulk
operations that cover the queue are redacted.

This is not access control: --reveal shows everything, and the data stays readable in the database.
The action is recorded in the audit log.`,
		Example: `  coppice queue hide payments --why "card numbers in errors"
  coppice dlq show 4711 --reveal`,
		Args: app.Operands("QUEUE"),
	}
	done, already := "is hidden", "was already hidden"
	if !hide {
		cmd.Use, cmd.Short = "unhide QUEUE", "Stop redacting a queue's jobs"
		cmd.Long = `Undo "coppice queue hide", so that commands show the queue's args, results and errors again.`
		cmd.Example = "  coppice queue unhide payments"
		done, already = "is no longer hidden", "was not hidden"
	}
	a.AddAuditFlags(cmd)
	cmd.RunE = a.WithAll(func(cmd *cobra.Command, s *ops.Session, args []string) error {
		if _, err := lookUpQueue(a, cmd, s, args[0]); err != nil {
			return err
		}
		changed, err := s.Set(cmd.Context(), func(st *store.Store) (bool, error) {
			return st.SetHidden(cmd.Context(), args[0], hide, a.Flags.By)
		})
		if err != nil {
			return err
		}
		if !changed {
			done = already
		}
		result := view.QueueHide{Queue: args[0], Hidden: hide, Changed: changed}
		return a.WriteResult(result, "job data of queue %s %s", human.OneLine(args[0], 60), done)
	})
	return cmd
}
