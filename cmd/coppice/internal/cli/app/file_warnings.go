package app

import (
	"errors"

	"github.com/spf13/cobra"
)

// WarnOfFile prints the warnings about a pipeline file or a worker's configuration.
func (a *App) WarnOfFile(warnings []string) {
	for _, warning := range warnings {
		a.Hint("warning: %s", warning)
	}
}

// ConfirmFile is [App.WarnOfFile] for a command that is about to use the file. With ask, it asks first if the user can see the warnings and
// answer.
func (a *App) ConfirmFile(cmd *cobra.Command, warnings []string, ask bool) error {
	a.WarnOfFile(warnings)
	if !ask || !a.Asks() || !a.ErrTerminal {
		return nil
	}
	confirmed, err := a.Streams.Confirm(cmd.Context())
	if err == nil && !confirmed {
		return errors.New("aborted: no changes made")
	}
	return err
}
