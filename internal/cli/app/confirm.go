package app

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/ops"
	"github.com/coppicehq/coppice/internal/view"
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

// Bind limits a change to the time and count of its plan, if the user confirmed it at a prompt.
func (a *App) Bind(plan interface{ Confirm() }) {
	if !a.Flags.Yes && a.InTerminal {
		plan.Confirm()
	}
}

// ConfirmReversible is confirm for a change that can be undone, which needs no --yes in a script.
func (a *App) ConfirmReversible(cmd *cobra.Command, change string) error {
	if !a.InTerminal {
		fmt.Fprintln(a.Err, change)
		return nil
	}
	return a.Confirm(cmd, change)
}

// ConfirmPurge is Confirm for a change that lets reapers delete something. A dry run only prints the description.
func (a *App) ConfirmPurge(cmd *cobra.Command, s *ops.Session, what string, e view.Expiry) error {
	change := what + " would be permanently deleted, starting with the next reaper pass" +
		DescribeUnblocked(e.Stalled, e.AtLeast) + DescribeRequiring(e.Requiring) + "."
	if s.DryRun {
		fmt.Fprintln(a.Err, change)
		return nil
	}
	return a.Confirm(cmd, change)
}
