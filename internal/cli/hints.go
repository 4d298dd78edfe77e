package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/shell"
	"github.com/coppicehq/coppice/store"
)

// warn writes a warning to stderr. It changes neither the answer nor the exit code.
func warn(cmd *cobra.Command, format string, args ...any) {
	fmt.Fprintln(cmd.ErrOrStderr(), "warning:", harmless(fmt.Sprintf(format, args...)))
}

// names are the names that a command was given, by their sort.
type names map[store.NameType][]string

// warnOfUnknown says which of the names do not exist, and what may have been meant. If something matched, it looks only at alternatives,
// one of which may be mistyped.
func (n names) warnOfUnknown(cmd *cobra.Command, st *store.Store, matched bool) {
	for _, of := range []store.NameType{store.QueueName, store.KindName, store.TagName, store.LimitName, store.ActorName} {
		if matched && (len(n[of]) < 2 || of == store.TagName) {
			continue
		}
		found, err := st.LookUpNames(cmd.Context(), of, n[of])
		if err != nil { // a hint must not fail the command
			continue
		}
		for _, name := range found.Unknown {
			text := fmt.Sprintf("there is no %s named %q", of, name)
			if found.Partial {
				text = fmt.Sprintf("found no %s named %q in a sample of the rows", of, name)
			}
			warn(cmd, "%s%s", text, nameHint(cmd, of, name, found.Known))
		}
	}
}

// nameHint says what may have been meant by a name that does not exist. It is empty, or begins with a semicolon.
func nameHint(cmd *cobra.Command, of store.NameType, name string, known []string) (hint string) {
	parts := strings.Split(name, ",")
	if flag := cmd.Flags().Lookup(string(of)); flag != nil && flag.Changed && len(parts) > 1 && !slices.Contains(parts, "") {
		hint = "; a comma is part of a name, so repeat the flag for several:"
		for _, part := range parts {
			hint += " --" + flag.Name + " " + shell.Quote(strings.TrimSpace(part))
		}
		return hint
	}
	if strings.ContainsAny(name, "*?%") {
		hint = "; patterns are not supported"
	}
	if near := input.Nearest(name, known); near != "" {
		hint += fmt.Sprintf("; did you mean %q?", near)
	}
	return hint
}
