package app

import (
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/validate"
)

// noSubcommand rejects arguments to a command group. By default, Cobra prints the help and succeeds.
func noSubcommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	// The edit distance scales with the length: a three-letter word with two edits is a different word.
	cmd.SuggestionsMinimumDistance = min(2, len(args[0])/2)
	if similar := cmd.SuggestionsFor(args[0]); len(similar) > 0 {
		return Usage(cmd, "unknown command %q, did you mean %q?", args[0], strings.Join(similar, `" or "`))
	}
	return Usage(cmd, "unknown command %q", args[0])
}

// Operands requires exactly the named positional arguments, and validates those named QUEUE or KEY.
func Operands(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < len(names):
			return Usage(cmd, "missing argument %s", names[len(args)])
		case len(args) > len(names):
			return Usage(cmd, "unexpected argument %q", args[len(names)])
		}
		for i, name := range names {
			check := map[string]func(string) error{"QUEUE": validate.Queue, "KEY": validate.Key}[name]
			if check == nil {
				continue
			}
			if err := check(args[i]); err != nil {
				return Usage(cmd, "%s: %v", name, err)
			}
		}
		return nil
	}
}

// checkBuiltinArgs makes Cobra's help and completion commands reject unknown arguments. By default, they print the help
// and succeed.
func checkBuiltinArgs(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		switch c.Name() {
		case "help":
			c.Args = func(_ *cobra.Command, args []string) error {
				target, rest, err := root.Find(args)
				if err != nil {
					return Usage(root, "%v", err)
				}
				return noSubcommand(target, rest)
			}
		case "completion":
			c.Args, c.RunE = noSubcommand, showHelp
		}
	}
}

// flagError converts a pflag error to a usage error that does not mention Go's parsing functions.
func flagError(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	if errors.As(err, &unknown) && len(unknown.GetSpecifiedShortnames()) > 0 &&
		strings.Trim(unknown.GetSpecifiedShortnames(), "0123456789") == "" {
		return Usage(cmd, `a negative number needs "--" before it, as in -- -%s`, unknown.GetSpecifiedShortnames())
	}
	var invalid *pflag.InvalidValueError
	if !errors.As(err, &invalid) {
		return Usage(cmd, "%v", err)
	}
	_, notBool := strconv.ParseBool(invalid.GetValue())
	if flag := invalid.GetFlag(); flag.Value.Type() == "bool" && notBool != nil {
		return Usage(cmd, "--%s: invalid value %q: expected true or false", flag.Name, invalid.GetValue())
	}
	timeFlag := TimeFlagFor(invalid.GetFlag().Name)
	if _, notTime := input.Time(invalid.GetValue()); notTime == nil && cmd.Flags().Lookup(timeFlag) != nil {
		return Usage(cmd, "--%s takes an ID; for a time, use --%s", invalid.GetFlag().Name, timeFlag)
	}
	return Usage(cmd, "--%s: %v", invalid.GetFlag().Name, invalid.Unwrap())
}
