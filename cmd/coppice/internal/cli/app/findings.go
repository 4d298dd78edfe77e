package app

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/tree"
)

// AddStrictFlag adds --strict to a command that runs work again.
func (a *App) AddStrictFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.Flags.Strict, "strict", false, "change nothing if there is a finding; fail if work is left out")
}

// WarnOfFindings writes findings to stderr, except those with the codes that the command reports in other words. A command may pass
// those of its plan and then those of its result, because none is written twice.
func (a *App) WarnOfFindings(findings []tree.Finding, except ...tree.FindingCode) {
	for _, f := range findings {
		if slices.Contains(a.warnedOf, f.Text) {
			continue
		}
		a.warnedOf = append(a.warnedOf, f.Text)
		if !slices.Contains(except, f.Code) {
			a.Hint("warning: %s", human.Sanitize(view.DescribeFinding(f)))
		}
	}
}

// explainStrict writes the findings that made a strict command fail, and returns an error that does not repeat them.
func (a *App) explainStrict(err error) error {
	strict, ok := errors.AsType[*tree.StrictError](err)
	if !ok || len(strict.Findings) == 0 {
		return err
	}
	a.WarnOfFindings(strict.Findings)
	if a.Flags.JSON && !a.wroteJSON {
		_ = a.WriteJSON(view.StrictFailure{Findings: strict.Findings}) // the command fails in any case
	}
	return fmt.Errorf("no changes made, because of %s; to go ahead anyway, omit --strict", human.Plural(len(strict.Findings), "finding"))
}
