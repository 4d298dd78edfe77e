package app

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
)

// Confirm prints a description of a change, and returns nil if the user agrees, with --yes or at a prompt. Without
// --yes or a terminal, it returns a usage error.
func (a *App) Confirm(cmd *cobra.Command, change string) error {
	if a.spanning != nil && a.spanning.Incomplete() != nil {
		change += "\nwarning: " + a.spanning.Incomplete().Error()
	}
	if a.Flags.Yes {
		fmt.Fprintln(a.Err, Decided(change))
		return nil
	}
	fmt.Fprintln(a.Err, change)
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

// Asks reports whether changes are confirmed at a prompt.
func (a *App) Asks() bool { return !a.Flags.Yes && a.InTerminal }

// conditional matches quoted text, or "would" before a word that plans use. Errors have others, as in "operation would block".
var conditional = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"|\bwould (?:also|be|become|fail|go|not|repeat|restore|return|run|wait)\b`)

// Decided rewords a plan that is being carried out, so that its counts and warnings do not read like a dry run.
func Decided(plan string) string {
	return conditional.ReplaceAllStringFunc(plan, func(match string) string {
		if rest, ok := strings.CutPrefix(match, "would"); ok {
			return "will" + rest
		}
		return match
	})
}

// Bind limits a change to the time and count of its plan, if the user confirmed it at a prompt.
func (a *App) Bind(plan interface{ Confirm() }) {
	if a.Asks() {
		plan.Confirm()
	}
}

// ConfirmReversible is confirm for a change that can be undone, which needs no --yes in a script.
func (a *App) ConfirmReversible(cmd *cobra.Command, change string) error {
	if !a.InTerminal {
		fmt.Fprintln(a.Err, Decided(change))
		return nil
	}
	return a.Confirm(cmd, change)
}

// ConfirmPurge is Confirm for a change that lets reapers delete something. A dry run only prints the description.
func (a *App) ConfirmPurge(cmd *cobra.Command, s *ops.Session, what string, e view.Expiry) error {
	change := what + " would be permanently deleted, starting with the next reaper pass" +
		DescribeUnblocked(e.Stalled, e.AtLeast) + DescribeStarts(e.Affected) + DescribeRequiring(e.Requiring) + DescribeFailureJobs(e.FailureJobs) + "."
	if s.DryRun {
		fmt.Fprintln(a.Err, change)
		return nil
	}
	return a.Confirm(cmd, change)
}
