package app

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/util/shell"
	"github.com/coppicehq/coppice/store"
)

// Warn writes a warning to stderr. It affects neither stdout nor the exit code.
func Warn(cmd *cobra.Command, format string, args ...any) {
	fmt.Fprintln(cmd.ErrOrStderr(), "warning:", human.Sanitize(fmt.Sprintf(format, args...)))
}

// Names holds the names on a command line, by type.
type Names map[browse.NameType][]string

// WarnUnknown warns about names that do not exist, and suggests similar ones. If the command matched something, it
// checks only lists of alternatives, where a typo would go unnoticed.
func (n Names) WarnUnknown(cmd *cobra.Command, st *store.Store, matched bool) {
	s := &ops.Session{Store: st}
	for _, nameType := range []browse.NameType{browse.QueueName, browse.KindName, browse.TagName, browse.LimitName, browse.ActorName} {
		if matched && (len(n[nameType]) < 2 || nameType == browse.TagName) {
			continue
		}
		found, err := s.Names(cmd.Context(), nameType, n[nameType])
		if err != nil { // a hint must not fail the command
			continue
		}
		for _, name := range found.Unknown {
			text := fmt.Sprintf("no %s named %q", nameType, name)
			if found.Partial {
				text = fmt.Sprintf("no %s named %q in a sample of the rows", nameType, name)
			}
			Warn(cmd, "%s%s", text, NameHint(cmd, nameType, name, found.Known))
		}
	}
}

// NameHint suggests a correction for an unknown name. The result is empty or begins with a semicolon.
func NameHint(cmd *cobra.Command, nameType browse.NameType, name string, known []string) (hint string) {
	parts := strings.Split(name, ",")
	if flag := cmd.Flags().Lookup(string(nameType)); flag != nil && flag.Changed && len(parts) > 1 && !slices.Contains(parts, "") {
		hint = "; a comma is part of a name, so repeat the flag for several:"
		for _, part := range parts {
			hint += " --" + flag.Name + " " + shell.Quote(strings.TrimSpace(part))
		}
		return hint
	}
	if strings.ContainsAny(name, "*?%") {
		hint = "; patterns are not supported"
	}
	if similar := input.Nearest(name, known); similar != "" {
		hint += fmt.Sprintf("; did you mean %q?", similar)
	}
	return hint
}
