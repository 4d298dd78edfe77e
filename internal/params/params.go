// Package params checks and resolves the parameters of pipelines and schedules. It does no I/O.
//
// A run's parameters are resolved once, and stored as the args of its root: a flat JSON object of strings.
package params

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/util/lazyregexp"
	"github.com/coppicehq/coppice/tree"
)

// The limits keep the parameters of a run small enough for the environment of a program.
const (
	MaxParams     = 64
	MaxValueBytes = 4096
)

// Param declares a parameter. One that has neither a default nor a date is required.
type Param struct {
	Name    string  `json:"name"`
	Default *string `json:"default,omitempty"`
	// Date makes the value a date, written as 2006-01-02. It is the offset of the default from the day of the run: a whole number of
	// days, weeks or months, as in "0d", "-1d", "+2w" and "-1mo".
	Date string `json:"date,omitempty"`
}

// Required reports whether every run must be given a value.
func (p Param) Required() bool { return p.Default == nil && p.Date == "" }

// validName accepts what a shell accepts as the name of a variable.
var validName = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_]{0,63}$`)

// Check returns the first fault in a list of declarations.
func Check(declared []Param) error {
	if len(declared) > MaxParams {
		return fmt.Errorf("there are %d params, but at most %d are allowed", len(declared), MaxParams)
	}
	for i, p := range declared {
		if err := p.check(); err != nil {
			return fmt.Errorf("invalid param %q: %w", clip(p.Name), err)
		}
		if index(declared[:i], p.Name) >= 0 {
			return fmt.Errorf("the param %q is declared twice", p.Name)
		}
	}
	return nil
}

func (p Param) check() error {
	switch {
	case !validName.MatchString(p.Name):
		return errors.New("expected a name of 1 to 64 letters, digits and underscores that does not begin with a digit")
	case strings.HasPrefix(strings.ToUpper(p.Name), "COPPICE_"):
		return errors.New("names that begin with COPPICE_ are reserved")
	case p.Default != nil && p.Date != "":
		return errors.New("it has both a default and a date; remove one")
	case p.Default != nil:
		return p.checkValue(*p.Default)
	case p.Date != "":
		_, err := parseOffset(p.Date)
		return err
	}
	return nil
}

// checkValue does not quote the value, which may be confidential.
func (p Param) checkValue(value string) error {
	switch {
	case len(value) > MaxValueBytes:
		return fmt.Errorf("the value has %d bytes, but at most %d are allowed", len(value), MaxValueBytes)
	case strings.ContainsRune(value, 0):
		return errors.New("the value contains a NUL character")
	case !utf8.ValidString(value):
		return errors.New("the value is not valid UTF-8")
	case p.Date != "":
		if _, err := time.Parse(time.DateOnly, value); err != nil {
			return errors.New("expected a date that exists, written as YYYY-MM-DD")
		}
	}
	return nil
}

// Resolve returns the value of every declared parameter: the given one, or else its default. Dates count from the day of at, in the
// zone of at. It refuses unknown names, invalid values, and required parameters that are not given.
func Resolve(declared []Param, given map[string]string, at time.Time) (map[string]string, error) {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if index(declared, name) < 0 {
			return nil, unknown(declared, name)
		}
	}
	values := make(map[string]string, len(declared))
	var missing []string
	for _, p := range declared {
		var err error
		value, isGiven := given[p.Name]
		switch {
		case isGiven:
			err = p.checkValue(value)
		case p.Default != nil:
			value = *p.Default
		case p.Date != "":
			value, err = dateAt(at, p.Date)
		default:
			missing = append(missing, p.Name)
		}
		if err != nil {
			return nil, fmt.Errorf("invalid param %q: %w", p.Name, err)
		}
		values[p.Name] = value
	}
	switch len(missing) {
	case 0:
		return values, nil
	case 1:
		return nil, fmt.Errorf("the param %q is required", missing[0])
	}
	return nil, fmt.Errorf("these params are required: %s", strings.Join(missing, ", "))
}

func unknown(declared []Param, name string) error {
	if len(declared) == 0 {
		return fmt.Errorf("unknown param %q: no params are declared", clip(name))
	}
	names := make([]string, len(declared))
	for i, p := range declared {
		names[i] = p.Name
	}
	if meant := input.Nearest(clip(name), names); meant != "" {
		return fmt.Errorf("unknown param %q: did you mean %q?", clip(name), meant)
	}
	return fmt.Errorf("unknown param %q: expected one of %s", clip(name), strings.Join(names, ", "))
}

// ParseFlags parses the values of a repeated --param NAME=VALUE. A value may be empty, and may contain commas and equals signs.
func ParseFlags(flags []string) (map[string]string, error) {
	given := make(map[string]string, len(flags))
	for _, flag := range flags {
		name, value, ok := strings.Cut(flag, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("invalid --param %q: expected NAME=VALUE", clip(flag))
		}
		if _, twice := given[name]; twice {
			return nil, fmt.Errorf("the param %q is given twice", clip(name))
		}
		given[name] = value
	}
	return given, nil
}

func index(declared []Param, name string) int {
	return slices.IndexFunc(declared, func(p Param) bool { return p.Name == name })
}

func clip(text string) string { return tree.Clip(text, 80) }
