// Package params checks and resolves the parameters of pipelines and schedules. It does no I/O.
//
// A run's parameters are resolved once, and stored as the args of its root: a flat JSON object of strings.
package params

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/validate"
)

// The limits keep the parameters of a run small enough for the environment of a program.
const (
	MaxParams     = 64
	MaxValueBytes = 4096
)

// Period returns the param that names the period of a run, which is the first date or time.
func Period(declared []scheduletype.Param) (scheduletype.Param, bool) {
	if i := slices.IndexFunc(declared, scheduletype.Param.FromClock); i >= 0 {
		return declared[i], true
	}
	return scheduletype.Param{}, false
}

// DefaultAt returns the default of a date or time param for a run that is due at a time, in that time's zone.
func DefaultAt(p scheduletype.Param, at time.Time) (string, error) {
	if p.Time != "" {
		return timeAt(at, p.Time)
	}
	return dateAt(at, p.Date)
}

// Normalize checks a value that someone has typed, and returns it as a run in the zone stores it.
func Normalize(p scheduletype.Param, value string, zone *time.Location) (string, error) {
	if p.Time != "" && len(value) <= MaxValueBytes {
		return normalizeTime(value, p.Time, zone)
	}
	return value, checkValue(p, value)
}

// validName accepts what a shell accepts as the name of a variable.
var validName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,63}$`) })

// Check returns the first fault in a list of declarations.
func Check(declared []scheduletype.Param) error {
	if len(declared) > MaxParams {
		return fmt.Errorf("there are %d params, but at most %d are allowed", len(declared), MaxParams)
	}
	for i, p := range declared {
		if err := checkParam(p); err != nil {
			return fmt.Errorf("invalid param %q: %w", shorten(p.Name), err)
		}
		if index(declared[:i], p.Name) >= 0 {
			return fmt.Errorf("the param %q is declared twice", p.Name)
		}
	}
	return nil
}

func checkParam(p scheduletype.Param) error {
	switch {
	case !validName().MatchString(p.Name):
		return errors.New("expected a name of 1 to 64 letters, digits and underscores that does not begin with a digit")
	case strings.HasPrefix(strings.ToUpper(p.Name), "COPPICE_"):
		return errors.New("names that begin with COPPICE_ are reserved")
	case p.Default != nil && p.Date != "":
		return errors.New("it has both a default and a date; remove one")
	case p.Default != nil && p.Time != "":
		return errors.New("it has both a default and a time; remove one")
	case p.Date != "" && p.Time != "":
		return errors.New("it has both a date and a time; remove one")
	case p.Default != nil:
		return checkValue(p, *p.Default)
	case p.FromClock():
		_, err := DefaultAt(p, time.Time{})
		return err
	}
	return nil
}

// checkValue does not quote the value, which may be confidential.
func checkValue(p scheduletype.Param, value string) error {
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
	case p.Time != "":
		if _, err := time.Parse(time.RFC3339, value); err != nil {
			return errors.New("expected a time in RFC 3339, such as 2026-01-31T15:00:00+01:00")
		}
	}
	return nil
}

// Resolve returns the value of every declared parameter: the given one, or else its default. Dates and times count from at, in the
// zone of at. It refuses unknown names, invalid values, and required parameters that are not given.
func Resolve(declared []scheduletype.Param, given map[string]string, at time.Time) (map[string]string, error) {
	return resolve(declared, given, at, func(p scheduletype.Param, value string) (string, error) { return Normalize(p, value, at.Location()) })
}

// Complete is [Resolve] for the values that a run has stored. It keeps them as they are, even if the zone or the unit has changed.
func Complete(declared []scheduletype.Param, stored map[string]string, at time.Time) (map[string]string, error) {
	return resolve(declared, stored, at, func(p scheduletype.Param, value string) (string, error) { return value, checkValue(p, value) })
}

func resolve(declared []scheduletype.Param, given map[string]string, at time.Time, read func(scheduletype.Param, string) (string, error)) (map[string]string, error) {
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
			value, err = read(p, value)
		case p.Default != nil:
			value = *p.Default
		case p.FromClock():
			value, err = DefaultAt(p, at)
		default:
			missing = append(missing, p.Name)
		}
		if err != nil {
			return nil, validate.About("params."+p.Name, fmt.Errorf("invalid param %q: %w", p.Name, err))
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

func unknown(declared []scheduletype.Param, name string) error {
	if len(declared) == 0 {
		return fmt.Errorf("unknown param %q: no params are declared", shorten(name))
	}
	names := make([]string, len(declared))
	for i, p := range declared {
		names[i] = p.Name
	}
	if meant := input.Nearest(shorten(name), names); meant != "" {
		return fmt.Errorf("unknown param %q: did you mean %q?", shorten(name), meant)
	}
	return fmt.Errorf("unknown param %q: expected one of %s", shorten(name), strings.Join(names, ", "))
}

// ParseFlags parses the values of a repeated --param NAME=VALUE. A value may be empty, and may contain commas and equals signs.
func ParseFlags(flags []string) (map[string]string, error) {
	given := make(map[string]string, len(flags))
	for _, flag := range flags {
		name, value, ok := strings.Cut(flag, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("invalid --param %q: expected NAME=VALUE", shorten(flag))
		}
		if _, twice := given[name]; twice {
			return nil, fmt.Errorf("the param %q is given twice", shorten(name))
		}
		given[name] = value
	}
	return given, nil
}

func index(declared []scheduletype.Param, name string) int {
	return slices.IndexFunc(declared, func(p scheduletype.Param) bool { return p.Name == name })
}

func shorten(text string) string { return clip.String(text, 80) }
