package cli

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/tree"
)

// noSubcommand refuses whatever follows a command that only holds others. Cobra by itself would print the help
// and call it a success.
func noSubcommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	// In letters. Of three, two that differ are another word.
	cmd.SuggestionsMinimumDistance = min(2, len(args[0])/2)
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		return usage(cmd, "unknown command %q, did you mean %q?", args[0], strings.Join(near, `" or "`))
	}
	return usage(cmd, "unknown command %q", args[0])
}

// operands demands exactly the named positional arguments, and that a QUEUE or a KEY can be one.
func operands(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < len(names):
			return usage(cmd, "missing argument %s", names[len(args)])
		case len(args) > len(names):
			return usage(cmd, "unexpected argument %q", args[len(names)])
		}
		for i, name := range names {
			check := map[string]func(string) error{"QUEUE": tree.CheckQueue, "KEY": tree.CheckKey}[name]
			if check == nil {
				continue
			}
			if err := check(args[i]); err != nil {
				return usage(cmd, "%s: %v", name, err)
			}
		}
		return nil
	}
}

// checkCobras makes the commands that cobra adds by itself refuse what they do not know: by themselves they print a
// help and call it a success.
func checkCobras(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		switch c.Name() {
		case "help":
			c.Args = func(_ *cobra.Command, args []string) error {
				of, rest, err := root.Find(args)
				if err != nil {
					return usage(root, "%v", err)
				}
				return noSubcommand(of, rest)
			}
		case "completion":
			c.Args, c.RunE = noSubcommand, showHelp
		}
	}
}

// wrongFlag says what is wrong with a flag, without the jargon of the functions that read its value.
func wrongFlag(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if errors.As(err, &unknown) && len(unknown.GetSpecifiedShortnames()) > 0 && strings.Trim(unknown.GetSpecifiedShortnames(), "0123456789") == "" {
		return usage(cmd, `a negative number needs "--" before it, as in -- -%s`, unknown.GetSpecifiedShortnames())
	}
	var invalid *pflag.InvalidValueError
	if !errors.As(err, &invalid) {
		return usage(cmd, "%v", err)
	}
	if flag := invalid.GetFlag(); flag.Value.Type() == "bool" && errors.Is(err, strconv.ErrSyntax) {
		return usage(cmd, "--%s: invalid value %q: expected true or false", flag.Name, invalid.GetValue())
	}
	return usage(cmd, "--%s: %v", invalid.GetFlag().Name, invalid.Unwrap())
}
