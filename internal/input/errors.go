package input

import (
	"fmt"
	"strconv"

	"github.com/coppicehq/coppice/internal/clip"
)

// quote returns the beginning of a text, in quotes.
func quote(text string) string {
	const limit = 60
	if len(text) > limit {
		return strconv.Quote(clip.String(text, limit)) + "..."
	}
	return strconv.Quote(text)
}

// parseError is the error of a parser.
type parseError struct {
	ambiguous        bool
	what, text, hint string
}

func (p *parseError) Error() string {
	kind := "invalid"
	if p.ambiguous {
		kind = "ambiguous"
	}
	return fmt.Sprintf("%s %s %s: %s", kind, p.what, quote(p.text), p.hint)
}

func invalid(what, text, format string, args ...any) error {
	return &parseError{false, what, text, fmt.Sprintf(format, args...)}
}

func ambiguous(what, text, format string, args ...any) error {
	return &parseError{true, what, text, fmt.Sprintf(format, args...)}
}

// FieldError says which field of a filter or form is wrong.
type FieldError struct {
	Field string // named like its flag, as in "min-attempts"
	Err   error
}

func (e *FieldError) Error() string { return e.Field + ": " + e.Err.Error() }

func (e *FieldError) Unwrap() error { return e.Err }
