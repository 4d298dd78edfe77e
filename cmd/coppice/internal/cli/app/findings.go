package app

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/periods/gate"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// AddStrictFlag adds --strict to a command that runs work again.
func (a *App) AddStrictFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.Flags.Strict, "strict", false, "change nothing if the plan has a finding or leaves work out")
}

// WarnOfFindings writes findings to stderr. A command may pass those of its plan and then those of its result, because none is written twice.
func (a *App) WarnOfFindings(findings []tree.Finding) {
	for _, f := range findings {
		if !slices.Contains(a.warnedOf, f.Text) {
			a.warnedOf = append(a.warnedOf, f.Text)
			a.Hint("%s", FindingLine(f, a.Flags.Strict))
		}
	}
}

// FindingLine describes a finding, with what avoids it. With --strict, a note makes the command fail, which other warnings do not, so it
// then gets a label of its own.
func FindingLine(f tree.Finding, strict bool) string {
	label, options := "warning", f.Remedy.Options
	switch {
	case f.Stops:
		label, options = "stop", append(slices.Clip(options), "allow "+string(f.Code))
	case strict:
		label = "finding"
	}
	return label + ": " + SpellOptions(human.Sanitize(view.DescribeFinding(f))) + SuggestFlags(options)
}

// SuggestFlags returns a text such as " (use --reopen or --allow paused)" for the options of a request, or "" without any.
func SuggestFlags(options []string) string {
	return TextIf(len(options) > 0, " (use "+strings.Join(view.List(options, asFlag), " or ")+")")
}

// asFlag spells an option of a request, which may be followed by its value.
func asFlag(option string) string {
	name, value, _ := strings.Cut(option, " ")
	return strings.TrimSpace("--" + strings.ReplaceAll(name, "_", "-") + " " + value)
}

// namedOption matches an option in a message that the command shares with Go and the API. The names are listed, because a message may
// quote a program that speaks of its own options.
var namedOption = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\bthe option (again|allow[-_]undone|detach|downstream|fans-out|repeat(-once-only)?|replace|skip|superseded_by|undo-reused)\b`)
})

// SpellOptions turns "the option repeat" in a message into "--repeat".
func SpellOptions(message string) string {
	return namedOption().ReplaceAllStringFunc(message, func(match string) string { return asFlag(strings.TrimPrefix(match, "the option ")) })
}

// explainFindings writes the findings that have stopped a command or made a strict one fail, and returns an error that does not repeat them.
func (a *App) explainFindings(err error) error {
	var findings []tree.Finding
	var ways []string
	if strict, ok := errors.AsType[*tree.StrictError](err); ok {
		findings, ways = strict.Findings, []string{"omit --strict"}
	} else if stop, ok := errors.AsType[*tree.StopError](err); ok {
		findings = stop.Findings
	}
	if len(findings) == 0 {
		return err
	}
	a.WarnOfFindings(findings)
	if a.Flags.JSON && !a.wroteJSON {
		_ = a.WriteJSON(view.StrictFailure{Findings: findings}) // the command fails in any case
	}
	if codes := (&tree.StopError{Findings: gate.Stopping(findings)}).Codes(); len(codes) > 0 {
		ways = append(ways, "add --allow "+strings.ReplaceAll(codes.String(), " ", ""))
	}
	return fmt.Errorf("no changes made, because of %s; to go ahead anyway, %s", human.Plural(len(findings), "finding"), strings.Join(ways, " and "))
}
