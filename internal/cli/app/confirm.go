package app

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

// Confirm prints a description of a change, and returns nil if the user agrees, with --yes or at a prompt. Without
// --yes or a terminal, it returns a usage error.
func (a *App) Confirm(cmd *cobra.Command, change string) error {
	fmt.Fprintln(a.Err, change)
	if a.Flags.Yes {
		return nil
	}
	if !a.InTerminal {
		return Usage(cmd, "stdin is not a terminal; pass --yes to confirm")
	}
	confirmed, err := a.Streams.Confirm(cmd.Context())
	switch {
	case err != nil:
		fmt.Fprintln(a.Err, "interrupted: no changes made")
		return err
	case !confirmed:
		return errors.New("aborted: no changes made")
	}
	return nil
}

// ConfirmedCount returns the limit for a change that the user confirmed after seeing this count, or nil if there was no prompt.
func (a *App) ConfirmedCount(n int64) *int64 {
	if a.Flags.Yes || !a.InTerminal {
		return nil
	}
	return &n
}

// ConfirmReversible is confirm for a change that can be undone, which needs no --yes in a script.
func (a *App) ConfirmReversible(cmd *cobra.Command, change string) error {
	if !a.InTerminal {
		fmt.Fprintln(a.Err, change)
		return nil
	}
	return a.Confirm(cmd, change)
}
