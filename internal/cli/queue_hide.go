package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/store"
)

// hideJSON is the output of "queue hide --json" and "queue unhide --json".
type hideJSON struct {
	Queue   string `json:"queue"`
	Hidden  bool   `json:"hidden"`
	Changed bool   `json:"changed"` // false: it was so already
}

func (a *App) queueHide(g *globals, hide bool) *cobra.Command {
	var asJSON bool
	var by store.By
	cmd := &cobra.Command{
		Use:   "hide QUEUE",
		Short: "Show no args, results and errors of a queue's jobs",
		Long: `Have every command, of everybody, write ` + store.Hidden + ` in place of what the jobs of a queue carry and of what their errors
say: args, results, checkpoints, texts and stacks. You need it where those have personal data or secrets.

Kinds, keys, tags, metadata and the fingerprints of errors are still shown, and filters still find jobs by their args
and errors. --reveal, with any command, shows everything: this guards against looks, not against people who may read
the database. Who hid it, when and why is kept in the audit.`,
		Example: `  coppice queue hide payments --why "card numbers in errors"
  coppice dlq show 4711 --reveal`,
		Args: operands("QUEUE"),
	}
	done, already := "is hidden", "was hidden already"
	if !hide {
		cmd.Use, cmd.Short = "unhide QUEUE", "Show args, results and errors of a queue's jobs again"
		cmd.Long = `Undo "coppice queue hide": every command shows what the jobs of the queue carry, and what their errors say.`
		cmd.Example = "  coppice queue unhide payments"
		done, already = "is hidden no more", "was not hidden"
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
			return a.writeJSON(hideJSON{args[0], hide, changed})
		}
		if !changed {
			done = already
		}
		_, err = fmt.Fprintf(a.Out, "what the jobs of queue %s carry %s\n", oneLine(args[0], 60), done)
		return err
	}
	return cmd
}
