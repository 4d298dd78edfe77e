package input

import (
	"math/big"
	"regexp"
	"strings"
	"sync"
	"time"
)

const day = 24 * time.Hour

var (
	durationTerm = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(\d+(?:[.,]\d+)*|\.\d+)\s*(\pL+)(?:\s*,)?\s*(?:and\s+)?`)
	})
	// clockForm is how psql prints the time part of an interval.
	clockForm   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(^|\s)(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)$`) })
	shortClock  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\d+:\d\d$`) })
	isoDuration = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^p((?:[\d.,]+[ymwd])*)(?:t((?:[\d.,]+[hms])+))?$`) })
	// capitalM is minutes in some tools and months in others. Beside hours or seconds it can only be minutes.
	capitalM      = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\d\s*M(\PL|$)`) })
	hourOrSeconds = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)\d\s*[hs]`) })
)

// Duration parses a length of time: what Go accepts, days and weeks (1.5d, 1w), units in words (30 days, 1h 30min), ISO 8601 (P30D)
// and psql's intervals (1 day 02:00:00). A day is 24 hours. Months and years have no fixed length and are rejected.
func Duration(text string) (time.Duration, error) {
	s := strings.TrimSpace(text)
	if d, err := time.ParseDuration(s); err == nil {
		return d, nil
	}
	if s == "<1ms" { // as commands print a very short time
		return time.Millisecond - 1, nil
	}
	s, negative := strings.CutPrefix(s, "-")
	if !negative {
		s = strings.TrimPrefix(s, "+")
	}
	switch iso := isoDuration().FindStringSubmatch(strings.ToLower(s)); {
	case iso != nil:
		s = strings.ReplaceAll(iso[1], "m", "mo") + iso[2]
	case decimalForm().MatchString(s):
		return 0, ambiguous("duration", text, "it has no unit; add one of s, m, h, d or w")
	case shortClock().MatchString(s):
		return 0, ambiguous("duration", text, "it may be hours and minutes, or minutes and seconds; write it like 1h30m")
	case capitalM().MatchString(s) && !hourOrSeconds().MatchString(s):
		return 0, ambiguous("duration", text, "M may be minutes or months; write m for minutes, or a number of days")
	}
	d, err := sumTerms(text, clockForm().ReplaceAllString(strings.ToLower(s), "${1}${2}h${3}m${4}s"))
	if negative {
		d = -d
	}
	return d, err
}

// sumTerms adds up the numbers with units in s, exactly. text is for errors.
func sumTerms(text, s string) (time.Duration, error) {
	const expected = "a number with a unit, such as 90s, 1h30m or 30d"
	const longest = 200 // bounds the arithmetic
	sum := new(big.Rat)
	for first := true; first || s != ""; first = false {
		term := durationTerm().FindStringSubmatch(s)
		if term == nil || len(s) > longest {
			return 0, invalid("duration", text, "expected %s", expected)
		}
		switch term[2] {
		case "mo", "mos", "mon", "mons", "month", "months":
			return 0, ambiguous("duration", text, "a month has 28 to 31 days; write a number of days, such as 30d")
		case "y", "yr", "yrs", "year", "years":
			return 0, ambiguous("duration", text, "a year has 365 or 366 days; write a number of days, such as 365d")
		}
		number, err := decimal(term[1])
		n, ok := new(big.Rat).SetString(number)
		if !ok || unitOf(term[2]) == 0 {
			return 0, restate(err, "duration", text, expected)
		}
		sum.Add(sum, n.Mul(n, big.NewRat(int64(unitOf(term[2])), 1)))
		s = s[len(term[0]):]
	}
	nanos := new(big.Int).Quo(sum.Num(), sum.Denom())
	if !nanos.IsInt64() {
		return 0, invalid("duration", text, "out of range")
	}
	return time.Duration(nanos.Int64()), nil
}

// unitOf returns the length of a unit, or zero if it is unknown.
func unitOf(name string) time.Duration {
	switch name {
	case "ns", "nanosecond", "nanoseconds":
		return time.Nanosecond
	case "us", "µs", "μs", "usec", "microsecond", "microseconds":
		return time.Microsecond
	case "ms", "msec", "millisecond", "milliseconds":
		return time.Millisecond
	case "s", "sec", "secs", "second", "seconds":
		return time.Second
	case "m", "min", "mins", "minute", "minutes":
		return time.Minute
	case "h", "hr", "hrs", "hour", "hours":
		return time.Hour
	case "d", "day", "days":
		return day
	case "w", "wk", "wks", "week", "weeks":
		return 7 * day
	}
	return 0
}
