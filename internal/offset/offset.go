// Package offset reads a signed distance in one unit of the clock or the calendar, such as -6d.
package offset

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

// Pattern is the regular expression of the texts that [Parse] accepts.
const Pattern = `^(0?|[+-]?0*[0-9]{1,4}(s|m|min|h|d|w|mo))$`

// Offset is a distance in time. At most one field is not zero.
type Offset struct {
	Months, Days int
	Elapsed      time.Duration
}

// Parse reads a whole number with a unit. The empty text and "0" are no distance.
func Parse(text string) (Offset, error) {
	if text == "" || text == "0" {
		return Offset{}, nil
	}
	unit := strings.TrimLeft(text, "+-0123456789")
	if n, err := strconv.Atoi(strings.TrimSuffix(text, unit)); err == nil && -9999 <= n && n <= 9999 {
		switch unit {
		case "s":
			return Offset{Elapsed: time.Duration(n) * time.Second}, nil
		case "m", "min":
			return Offset{Elapsed: time.Duration(n) * time.Minute}, nil
		case "h":
			return Offset{Elapsed: time.Duration(n) * time.Hour}, nil
		case "d":
			return Offset{Days: n}, nil
		case "w":
			return Offset{Days: 7 * n}, nil
		case "mo":
			return Offset{Months: n}, nil
		}
	}
	return Offset{}, errors.New("expected a whole number up to 9999 and one unit (s, m, h, d, w or mo), such as -6d or +2h")
}

// Negative reports whether the offset leads into the past.
func (o Offset) Negative() bool { return o.Months < 0 || o.Days < 0 || o.Elapsed < 0 }

// Add moves a time on the calendar of its zone. If the month lacks the day, the result is on its last day.
func (o Offset) Add(t time.Time) time.Time {
	if o.Months == 0 && o.Days == 0 {
		return t.Add(o.Elapsed)
	}
	lastDay := time.Date(t.Year(), t.Month()+time.Month(o.Months)+1, 0, 0, 0, 0, 0, time.UTC).Day()
	return t.AddDate(0, o.Months, o.Days+min(0, lastDay-t.Day()))
}
