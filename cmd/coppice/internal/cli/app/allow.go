package app

import (
	"errors"
	"strings"

	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/tree"
)

// AllowHelp describes --allow in a command that runs work.
const AllowHelp = "go ahead although the finding with this `code` would stop it"

// AddAllowFlag adds --allow, which may be repeated or list several codes. The help describes the codes that the command can find.
// A word in backquotes names the value, as in any flag's help.
func AddAllowFlag(flags *pflag.FlagSet, allow *tree.Allow, help string) {
	flags.Var((*allowFlag)(allow), "allow", help)
}

type allowFlag tree.Allow

func (f *allowFlag) String() string { return tree.Allow(*f).String() }

// Type names the type of a value.
func (f *allowFlag) Type() string { return "code" }

// Set adds the codes of a list with commas.
func (f *allowFlag) Set(list string) error {
	allow := tree.Allow(*f)
	for text := range strings.SplitSeq(list, ",") {
		if code := tree.FindingCode(strings.TrimSpace(text)); !allow.Has(code) {
			allow = append(allow, code)
		}
	}
	if err := allow.Check(); err != nil {
		return errors.New(strings.TrimPrefix(err.Error(), "coppice: "))
	}
	*f = allowFlag(allow)
	return nil
}
