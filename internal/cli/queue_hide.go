package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

func (a *App) queueHide(g *globals, hide bool) *cobra.Command {
	var asJSON bool
	var by store.By
	cmd := &cobra.Command{
		Use:   "hide QUEUE",
		Short: "Redact the args, results and errors of a queue's jobs",
		Long: `Redact the args, results, checkpoints, errors and stack traces of a queue's jobs.

Every command then prints ` + store.Hidden + ` in their place, for all users. Use this for queues with
personal data or secrets. Kinds, keys, tags, metadata and fingerprints stay visible, and filters
still match args and errors.

This is not access control: --reveal shows everything, and the data stays readable in the database.
The action is recorded in the audit log.`,
		Example: `  coppice queue hide payments --why "card numbers in errors"
  coppice dlq show 4711 --reveal`,
		Args: operands("QUEUE"),
	}
	done, already := "is hidden", "was already hidden"
	if !hide {
		cmd.Use, cmd.Short = "unhide QUEUE", "Stop redacting a queue's jobs"
		cmd.Long = `Undo "coppice queue hide", so that commands show the queue's args, results and errors again.`
		cmd.Example = "  coppice queue unhide payments"
		done, already = "is no longer hidden", "was not hidden"
	}
	byFlags(cmd, &by)
	jsonFlag(cmd, &asJSON)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		db, st, err := a.open(cmd.Context(), g)
		if err != nil {
			return err
		}
		defer db.close(cmd.Context())
		if _, err := a.lookUp(cmd, st, args[0]); err != nil {
			return err
		}
		changed, err := st.SetHidden(cmd.Context(), args[0], hide, by)
		if err != nil {
			return err
		}
		if asJSON {
			return a.writeJSON(view.QueueHide{Queue: args[0], Hidden: hide, Changed: changed})
		}
		if !changed {
			done = already
		}
		_, err = fmt.Fprintf(a.Out, "job data of queue %s %s\n", oneLine(args[0], 60), done)
		return err
	}
	return cmd
}
