package cli

import (
	"os"
	"os/user"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// commonFlags are the flags that many commands share. Each keeps its zero value in a command that lacks it.
type commonFlags struct {
	databaseURL, schema string
	reveal              bool
	json                bool
	yes                 bool
	verbose             bool     // all examples of a plan
	by                  store.By // the actor and reason for the audit log
}

// checkCommonFlags validates the common flags before a command connects, counts or prompts.
func (a *App) checkCommonFlags(cmd *cobra.Command) error {
	flags := cmd.Flags()
	for _, name := range []string{"database-url", "schema"} { // an empty value would silently select another database
		if f := flags.Lookup(name); f != nil && f.Changed && strings.TrimSpace(f.Value.String()) == "" {
			return usage(cmd, "--%s is empty (is a shell variable unset?); omit it to use the default", name)
		}
	}
	if err := a.flags.by.Check(); err != nil && flags.Lookup("why") != nil {
		return usage(cmd, "%v", err)
	}
	return checkRanges(cmd)
}

func (a *App) addJSONFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.flags.json, "json", false, "print JSON")
}

func (a *App) addYesFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&a.flags.yes, "yes", "y", false, "do not ask for confirmation")
}

// addAuditFlags adds --actor and --why. --reason is the former name of --why, unless the command has it as a filter.
func (a *App) addAuditFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&a.flags.by.Actor, "actor", defaultActor(), "name to record in the audit log")
	cmd.Flags().StringVar(&a.flags.by.Reason, "why", "", "reason to record in the audit log")
	if cmd.Flags().Lookup("reason") == nil {
		addFormerName(cmd, "why", "reason")
	}
}

// addChangeFlags adds the flags of a command that confirms and audits a change.
func (a *App) addChangeFlags(cmd *cobra.Command) {
	a.addYesFlag(cmd)
	a.addAuditFlags(cmd)
	a.addJSONFlag(cmd)
}

// defaultActor returns user@host.
func defaultActor() string {
	name := "unknown"
	if u, err := user.Current(); err == nil && u.Username != "" {
		name = u.Username
	}
	if host, err := os.Hostname(); err == nil && host != "" {
		name += "@" + host
	}
	return tree.CleanText(name, store.MaxActorBytes)
}
