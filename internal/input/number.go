package input

import (
	"errors"
	"math"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

var (
	integerForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[+-]?\d+(_\d+)*$`) })
	// basedForm names its base, so it is as unambiguous as a decimal number.
	basedForm   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)^[+-]?0(x[\da-f_]+|o[0-7_]+|b[01_]+)$`) })
	decimalForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?$`) })
	// oneSeparator has a comma or point that may group thousands or begin a fraction.
	oneSeparator = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[+-]?[1-9]\d{0,2}[,.]\d{3}$`) })
	groupedForm  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[+-]?[1-9]\d{0,2}(,\d{3})+(\.\d+)?$`) })
	decimalComma = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[+-]?\d+,\d+$`) })
	ratePeriod   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)\s*/\s*|\s+(?:per|an?)\s+`) })
)

// Int parses a whole number. It is decimal unless it begins with 0x, 0o or 0b: 010 is ten. Digits may be grouped by
// "_", or by two or more commas.
func Int(text string) (int64, error) {
	s := strings.TrimSpace(text)
	if oneSeparator().MatchString(s) {
		return 0, ambiguousSeparator(s)
	}
	if groupedForm().MatchString(s) {
		s = strings.ReplaceAll(s, ",", "")
	}
	n, err := parseInteger(s)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return 0, invalid("number", text, "out of range")
	case err != nil:
		return 0, invalid("number", text, "expected a whole decimal number")
	}
	return n, nil
}

// parseInteger parses an integer without commas. Its errors are those of strconv.
func parseInteger(s string) (int64, error) {
	switch {
	case basedForm().MatchString(s):
		return strconv.ParseInt(s, 0, 64)
	case integerForm().MatchString(s):
		return strconv.ParseInt(strings.ReplaceAll(s, "_", ""), 10, 64)
	}
	return 0, strconv.ErrSyntax
}

func ambiguousSeparator(s string) error {
	at := len(s) - len(",000")
	return ambiguous("number", s, "%q may separate thousands or decimals; write %s%s for thousands", s[at:at+1], s[:at], s[at+1:])
}

// Float parses a finite decimal number. A point always begins the fraction, and so does a comma that cannot group thousands.
func Float(text string) (float64, error) {
	s, err := decimal(text)
	if err != nil {
		return 0, err
	}
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return 0, invalid("number", text, "out of range")
	}
	return f, nil
}

// decimal returns a number as strconv reads it.
func decimal(text string) (string, error) {
	s := strings.TrimSpace(text)
	switch {
	case decimalForm().MatchString(s):
		return s, nil
	case oneSeparator().MatchString(s):
		return "", ambiguousSeparator(s)
	case groupedForm().MatchString(s), integerForm().MatchString(s):
		return strings.NewReplacer(",", "", "_", "").Replace(s), nil
	case decimalComma().MatchString(s):
		return strings.Replace(s, ",", ".", 1), nil
	}
	return "", invalid("number", text, "expected a decimal number")
}

// Share parses a fraction, such as 0.1 or 10%. The caller checks its range.
func Share(text string) (float64, error) {
	s, percent := strings.CutSuffix(strings.TrimSpace(text), "%")
	f, err := Float(s)
	if err != nil {
		return 0, restate(err, "share", text, "a fraction or a percentage, such as 0.1 or 10%")
	}
	if percent { // moving the point is exact, and dividing by 100 is not
		return strconv.ParseFloat(strconv.FormatFloat(f, 'f', -1, 64)+"e-2", 64)
	}
	return f, nil
}

// Rate parses a rate, such as 500, 500/s, 30/min or 5/10s, and returns it per second.
func Rate(text string) (float64, error) {
	const expected = "a number per second, or a rate such as 500/s or 30/min"
	parts := ratePeriod().Split(strings.TrimSpace(text), 2)
	if len(parts) == 0 || parts[len(parts)-1] == "" {
		return 0, invalid("rate", text, "expected %s", expected)
	}
	n, err := Float(parts[0])
	period := time.Second
	if err == nil && len(parts) == 2 {
		if strings.IndexAny(parts[1], "0123456789.") != 0 {
			parts[1] = "1" + parts[1]
		}
		period, err = Duration(parts[1])
	}
	if err != nil || period <= 0 {
		return 0, restate(err, "rate", text, expected)
	}
	if n /= period.Seconds(); math.IsInf(n, 0) {
		return 0, invalid("rate", text, "out of range")
	}
	return n, nil
}

// restate turns the error for a part of a text into one for the whole. It keeps the explanation of an ambiguity.
func restate(err error, what, text, expected string) error {
	if p, ok := err.(*parseError); ok && p.ambiguous { //nolint:errorlint // parsers do not wrap
		return ambiguous(what, text, "%s", p.hint)
	}
	return invalid(what, text, "expected %s", expected)
}
