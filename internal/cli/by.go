package cli

import (
	"os"
	"os/user"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// byFlags gives a command that changes something its --actor and --why, for the audit. What the audit
// cannot take is refused before anything is counted or asked. --reason is the same as --why, unless the command has it
// already, as a filter of dead letters.
func byFlags(cmd *cobra.Command, by *store.By) {
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if err := by.Check(); err != nil {
			return usage(cmd, "%v", err)
		}
		return nil
	}
	cmd.Flags().StringVar(&by.Actor, "actor", whoAmI(), "name to record in the audit log")
	cmd.Flags().StringVar(&by.Reason, "why", "", "reason to record in the audit log")
	if cmd.Flags().Lookup("reason") == nil {
		cmd.Flags().StringVar(&by.Reason, "reason", "", "alias for --why")
	}
}

// whoAmI is user@host.
func whoAmI() string {
	name := "unknown"
	if u, err := user.Current(); err == nil && u.Username != "" {
		name = u.Username
	}
	if host, err := os.Hostname(); err == nil && host != "" {
		name += "@" + host
	}
	return tree.CleanText(name, store.MaxActorBytes)
}
