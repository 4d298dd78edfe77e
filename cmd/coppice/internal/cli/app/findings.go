package app

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// AddStrictFlag adds --strict to a command that runs work again.
func (a *App) AddStrictFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.Flags.Strict, "strict", false, "change nothing if the plan has a finding or leaves work out")
}

// WarnOfFindings writes findings to stderr. A command may pass those of its plan and then those of its result, because none is written
// twice. With --strict they make the command fail, which other warnings do not, so they get a label of their own.
func (a *App) WarnOfFindings(findings []tree.Finding) {
	label := "warning"
	if a.Flags.Strict {
		label = "finding"
	}
	for _, f := range findings {
		if !slices.Contains(a.warnedOf, f.Text) {
			a.warnedOf = append(a.warnedOf, f.Text)
			a.Hint("%s: %s%s", label, human.Sanitize(view.DescribeFinding(f)), SuggestFlags(f.Remedy.Options))
		}
	}
}

// SuggestFlags returns a text such as " (use --reopen or --detach)" for the options of a request, or "" without any.
func SuggestFlags(options []string) string {
	return TextIf(len(options) > 0, " (use --"+strings.ReplaceAll(strings.Join(options, " or --"), "_", "-")+")")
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
