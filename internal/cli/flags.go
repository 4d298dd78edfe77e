package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/internal/input"
)

// parsedFlag puts a parser of package input in front of one of pflag's values, whose own parsers read 010 as eight and know no days.
type parsedFlag struct {
	pflag.Value

	parse func(text string) (canonical string, err error)
	// merge gives the value of a flag that is repeated; nil: the last one.
	merge func(earlier, later string) (string, error)
	given bool
}

// Set parses the text and passes it on.
func (f *parsedFlag) Set(text string) error {
	value, err := f.parse(text)
	if err == nil && f.given && f.merge != nil && value != f.String() {
		value, err = f.merge(f.String(), value)
	}
	if err != nil {
		return err
	}
	f.given = true
	return f.Value.Set(value)
}

// installParsers gives the flags of a command, and of all below it, their parsers and their rules for repetition. Commands declare flags
// with pflag's functions, and need not know of it.
func installParsers(cmd *cobra.Command) {
	install := func(flag *pflag.Flag) {
		if _, done := flag.Value.(*parsedFlag); done {
			return
		}
		if parse := parserOf(flag); parse != nil {
			flag.Value = &parsedFlag{Value: flag.Value, parse: parse, merge: mergeOf(cmd, flag)}
		}
		if flag.DefValue == "0s" { // the help leaves out a default that it recognizes as zero
			flag.DefValue = "0"
		}
	}
	cmd.Flags().VisitAll(install)
	cmd.PersistentFlags().VisitAll(install)
	for _, sub := range cmd.Commands() {
		installParsers(sub)
	}
}

// parserOf chooses a flag's parser by its type and name. It returns nil for a flag that needs neither a parser nor a rule for repetition.
func parserOf(flag *pflag.Flag) func(string) (string, error) {
	if _, ok := flag.Value.(*repeated); ok {
		return nil
	}
	switch flag.Value.Type() {
	case "int":
		return canonically(input.Int)
	case "int64": // ids and positions in lists, where 0 stands for none
		return canonically(func(text string) (int64, error) { return input.Int(strings.TrimPrefix(strings.TrimSpace(text), "#")) })
	case "duration":
		return canonically(input.Duration)
	case "float64":
		switch flag.Name {
		case "rate":
			return canonically(input.Rate)
		case "stop", "canary-share":
			return canonically(input.Share)
		}
		return canonically(input.Float)
	}
	switch {
	case !isSelector(flag.Name) && !isPosition(flag.Name):
		return nil
	case flag.Value.Type() == "bool":
		return canonically(strconv.ParseBool)
	case flag.Value.Type() != "string":
		return nil
	case flag.Name == "pass":
		return func(text string) (string, error) { return strings.ToLower(text), nil }
	}
	return func(text string) (string, error) { return text, nil }
}

func canonically[T any](parse func(string) (T, error)) func(string) (string, error) {
	return func(text string) (string, error) {
		v, err := parse(text)
		return fmt.Sprint(v), err
	}
}

// isSelector reports whether a flag of this name chooses what a command lists or changes.
func isSelector(name string) bool {
	switch name {
	case "queue", "kind", "state", "action", "fingerprint", "tree", "parent", "job", "pass", "resume", "held", "roots", "stalled", "finished", "all",
		"step-done":
		return true
	}
	return false
}

// isPosition reports whether a flag of this name says where a list continues.
func isPosition(name string) bool { return name == "after" || name == "before" }

// mergeOf returns what becomes of a repeated flag that holds one value. Of positions the tighter counts, and a selector is refused.
func mergeOf(cmd *cobra.Command, flag *pflag.Flag) func(earlier, later string) (string, error) {
	switch {
	case isSelector(flag.Name):
		return func(earlier, later string) (string, error) {
			return "", fmt.Errorf("given more than once, as %q and as %q; it takes one value", earlier, later)
		}
	case !isPosition(flag.Name):
		return nil
	case flag.Value.Type() == "string":
		return func(earlier, later string) (string, error) { return max(earlier, later), nil }
	}
	descending := flag.Name == "before" || cmd.CommandPath() == "coppice tree list"
	return func(earlier, later string) (string, error) {
		a, errA := input.Int(earlier)
		b, errB := input.Int(later)
		tighter := max(a, b)
		if least := min(a, b); least < 0 || descending && least > 0 { // zero is no bound, and the command refuses less
			tighter = least
		}
		return strconv.FormatInt(tighter, 10), errors.Join(errA, errB)
	}
}

// repeated is a flag that keeps every value that it is given, for the command to parse and combine.
type repeated struct {
	values   *[]string
	typeName string // as pflag names types, for the help
}

// repeatable declares a [repeated] flag.
func repeatable(cmd *cobra.Command, values *[]string, name, typeName, help string) {
	cmd.Flags().Var(&repeated{values, typeName}, name, help)
}

func (r *repeated) String() string { return strings.Join(*r.values, ",") }

// Type names the type of a value.
func (r *repeated) Type() string { return r.typeName }

// Set adds a value.
func (r *repeated) Set(text string) error {
	*r.values = append(*r.values, text)
	return nil
}

// given drops the values that mean "any" in commands that only list. It returns nil if none is left.
func given(values []string, unset string) (rest []string) {
	for _, v := range values {
		if v != unset {
			rest = append(rest, v)
		}
	}
	return rest
}
