package app

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/store"
)

// parsedFlag wraps a pflag value with a parser from package input. pflag's own parsers read 010 as eight and have no
// unit for days.
type parsedFlag struct {
	pflag.Value

	parse func(text string) (canonical string, err error)
	// merge combines the values of a repeated flag; if it is nil, the last value wins.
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

// installParsers sets the parser and the repetition rule of every flag of cmd and its subcommands, so that commands can
// declare flags with plain pflag functions.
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
	case "int64": // IDs and cursors, where 0 means none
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
	case !isSelector(flag.Name) && !isCursor(flag.Name):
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
	case "queue", "kind", "state", "action", "fingerprint", "tree", "job", "pass", "resume",
		"held", "kept", "orphans", "stalled", "finished", "all", "step-done", "signal", "text", "missing", "search":
		return true
	}
	return false
}

// isCursor reports whether a flag of this name sets where a list continues.
func isCursor(name string) bool { return name == "after" || name == "before" }

// TimeFlagFor returns the flag that bounds a time in the same direction as a cursor flag, or "" for other names.
func TimeFlagFor(cursor string) string {
	return map[string]string{"after": "since", "before": "until"}[cursor]
}

// mergeOf returns the rule for repeating a single-valued flag: the tighter cursor wins, and a repeated selector is an
// error.
func mergeOf(cmd *cobra.Command, flag *pflag.Flag) func(earlier, later string) (string, error) {
	switch {
	case isSelector(flag.Name):
		return func(earlier, later string) (string, error) {
			return "", fmt.Errorf("given more than once, as %q and as %q; it takes one value", earlier, later)
		}
	case !isCursor(flag.Name):
		return nil
	case flag.Value.Type() == "string":
		return func(earlier, later string) (string, error) { return max(earlier, later), nil }
	}
	descending := flag.Name == "before" || cmd.CommandPath() == "coppice tree list"
	return func(earlier, later string) (string, error) {
		a, errA := input.Int(earlier)
		b, errB := input.Int(later)
		tighter := max(a, b)
		if lower := min(a, b); lower < 0 || descending && lower > 0 { // zero means no bound; the command rejects negative values
			tighter = lower
		}
		return strconv.FormatInt(tighter, 10), errors.Join(errA, errB)
	}
}

// repeated is a flag that keeps every value that it is given, for the command to parse and combine.
type repeated struct {
	values   *[]string
	typeName string // as pflag names types, for the help
}

// Repeatable declares a [repeated] flag.
func Repeatable(cmd *cobra.Command, values *[]string, name, typeName, help string) {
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

// Without removes unset, the value that means "any" in list commands. It returns nil if no value is left.
func Without(values []string, unset string) (rest []string) {
	for _, v := range values {
		if v != unset {
			rest = append(rest, v)
		}
	}
	return rest
}

// rangeAnnotation is the flag annotation that holds the minimum and maximum of a [BoundedInt].
const rangeAnnotation = "coppice_range"

// BoundedInt declares an integer flag whose range is checked before the command runs.
func BoundedInt(cmd *cobra.Command, p *int, name string, value, minimum, maximum int, help string) {
	cmd.Flags().IntVar(p, name, value, help)
	cmd.Flags().Lookup(name).Annotations = map[string][]string{rangeAnnotation: {strconv.Itoa(minimum), strconv.Itoa(maximum)}}
}

// AddLimitFlag declares the --limit of a list.
func AddLimitFlag(cmd *cobra.Command, p *int, value int) {
	BoundedInt(cmd, p, "limit", value, 1, store.MaxPage, "maximum number of rows")
}

// checkRanges returns a usage error if a [BoundedInt] is out of range.
func checkRanges(cmd *cobra.Command) (err error) {
	atoi := func(s string) int {
		n, _ := strconv.Atoi(s) // all three were formatted from an int
		return n
	}
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		bounds, n := flag.Annotations[rangeAnnotation], atoi(flag.Value.String())
		if bounds != nil && (n < atoi(bounds[0]) || n > atoi(bounds[1])) {
			err = Usage(cmd, "invalid --%s %d: expected %s to %s", flag.Name, n, bounds[0], bounds[1])
		}
	})
	return err
}
