package input

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

const expectedTime = "a time such as 2026-01-31, 2026-01-31 15:04 or 2026-01-31T15:04+01:00, or an age such as 90m or 30d"

// Moment is a time, or a distance from a clock that the caller reads later.
type Moment struct {
	At  time.Time     // zero: the moment is relative
	Ago time.Duration // negative: in the future
}

// From returns the moment as seen from now.
func (m Moment) From(now time.Time) time.Time {
	if m.At.IsZero() {
		return now.Add(-m.Ago)
	}
	return m.At
}

// The forms are matched against text in upper case, with single spaces.
var (
	relativeForm = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^(?:(.+) ago|now ?- ?(.+)|now ?\+ ?(.+)|in (.+))$`)
	})
	// timeForm has a date, and optionally hour, minute, second, fraction, AM or PM, and zone.
	timeForm = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(\d{1,4})[-/.](\d{1,2})[-/.](\d{1,4})` +
			`(?:(?:T|_|,? )(\d{1,2}):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?(?: ?([AP])M\b)? ?(.*)| UTC)?$`)
	})
	// hoursForm is how people write a range of hours. After a T, only an offset that no zone has is taken for one.
	hoursForm = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`( \d\d?:\d\d ?- ?\d\d?|T\d\d:\d\d-(1[3-9]|2\d)):\d\d$`)
	})
	compactForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)`) })
	weekday     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(MON|TUE|WED|THU|FRI|SAT|SUN)[A-Z]*,? `) })
	dayFirst    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(\d{1,2})[ -]([A-Z]{3,9})[ -](\d{4})\b`) })
	monthFirst  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([A-Z]{3,9}) (\d{1,2}),? (\d{4})\b`) })
	yearLast    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([A-Z]{3}) (\d{1,2}) (\d.*) (\d{4})( [+-]\d{4})?$`) }) // as date(1) and git print it
	onlyClock   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\d{1,2}:\d\d(:\d\d)?$`) })
)

// Time parses a date, a time or an age (2h, 2h ago, now-2h). A time without a zone is in UTC.
func Time(text string) (Moment, error) {
	s := strings.Join(strings.Fields(text), " ")
	upper := strings.ToUpper(s)
	if m := relativeForm().FindStringSubmatch(s); m != nil {
		d, err := Duration(m[1] + m[2] + m[3] + m[4])
		if err != nil || d < 0 {
			return Moment{}, restate(err, "time", text, expectedTime)
		}
		if m[3]+m[4] != "" {
			d = -d
		}
		return Moment{Ago: d}, nil
	}
	switch {
	case upper == "NOW":
		return Moment{}, nil
	case upper == "TODAY", upper == "YESTERDAY", onlyClock().MatchString(s):
		return Moment{}, ambiguous("time", text, "the day depends on the time zone; write a date such as 2026-01-31, or an age such as 24h")
	case decimalForm().MatchString(s):
		return Moment{}, ambiguous("time", text, "a number may be a date, a Unix time or an age; write 2026-01-31, @1769817600 or 30d")
	}
	at, err := absolute(text, upper)
	if err != nil {
		return Moment{}, err
	}
	if !at.IsZero() {
		return Moment{At: at}, nil
	}
	// A zero age, like the zero time, usually comes from an unset value in a script.
	d, err := Duration(s)
	switch {
	case d > 0:
		return Moment{Ago: d}, nil
	case d < 0:
		return Moment{}, ambiguous("time", text, "a negative age may be in the past or the future; write it like now-2h or now+2h")
	}
	return Moment{}, restate(err, "time", text, expectedTime)
}

// absolute parses s as a date with an optional time. It returns the zero time if s has another form. text is for errors.
func absolute(text, s string) (at time.Time, err error) {
	if seconds, ok := strings.CutPrefix(s, "@"); ok {
		if d, err := time.ParseDuration(seconds + "s"); err == nil && decimalForm().MatchString(seconds) {
			at = time.Unix(0, int64(d)).UTC()
		}
		return at, nil
	}
	m := timeForm().FindStringSubmatch(numericDate(s))
	if m == nil {
		return at, nil
	}
	year, month, date := atoi(m[1]), atoi(m[2]), atoi(m[3])
	switch {
	case len(m[1]) == len("2026"):
	case len(m[3]) != len("2026"):
		return at, ambiguous("time", text, "the year must have four digits; write it like 2026-01-31")
	case year <= 12 && month <= 12 && year != month:
		return at, ambiguous("time", text, "the day or the month may come first; write %[1]s-%02[2]d-%02[3]d or %[1]s-%02[3]d-%02[2]d",
			m[3], year, month)
	default:
		year, month, date = date, min(year, month), max(year, month)
	}
	hour, minute, second, nanos := atoi(m[4]), atoi(m[5]), atoi(m[6]), atoi((m[7] + "000000000")[:9])
	if m[8] != "" && (hour < 1 || hour > 12) {
		return at, invalid("time", text, "the hour before AM or PM must be 1 to 12")
	} else if m[8] != "" {
		hour = hour%12 + map[string]int{"P": 12}[m[8]]
	}
	at = time.Date(year, time.Month(month), date, hour, minute, second, nanos, time.UTC)
	if int(at.Month()) != month || at.Day() != date || at.Hour() != hour || at.Minute() != minute {
		return at, invalid("time", text, "there is no such date or time of day")
	}
	offset, err := zoneOffset(text, m[9])
	clock := time.Duration(hour)*time.Hour + time.Duration(minute)*time.Minute
	if -offset > clock && hoursForm().MatchString(s) {
		return at, ambiguous("time", text, "the part after the dash may be a second time or an offset; "+
			"name two times separately, or for an offset, add the seconds, as in 2026-01-31T09:00:00-10:00")
	}
	return at.Add(-offset), err
}

// numericDate rewrites a date with the name of a month, or without separators, like 2026-01-31.
func numericDate(s string) string {
	s = compactForm().ReplaceAllString(s, "${1}-${2}-${3}T${4}:${5}:${6}")
	s = weekday().ReplaceAllString(s, "")
	s = yearLast().ReplaceAllString(s, "$1 $2 $4 $3$5")
	s = monthFirst().ReplaceAllString(s, "$2 $1 $3")
	if m := dayFirst().FindStringSubmatch(s); m != nil {
		for month := time.January; month <= time.December; month++ {
			if strings.HasPrefix(strings.ToUpper(month.String()), m[2]) {
				return fmt.Sprintf("%s-%d-%s%s", m[3], month, m[1], s[len(m[0]):])
			}
		}
	}
	return s
}

// atoi parses a short run of digits. The empty string is zero.
func atoi(digits string) int {
	n, _ := strconv.Atoi(cmp.Or(digits, "0"))
	return n
}
