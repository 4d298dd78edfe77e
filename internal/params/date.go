package params

import (
	"fmt"
	"regexp"
	"strconv"
	"sync"
	"time"
)

// offset is a distance in the calendar. At most one field is not zero.
type offset struct{ months, days int }

// validOffset has "mo" for months, because "m" means minutes in every duration.
var validOffset = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([+-]?\d{1,4})(d|w|mo)$`) })

func parseOffset(text string) (offset, error) {
	if text == "0" {
		return offset{}, nil
	}
	match := validOffset().FindStringSubmatch(text)
	if match == nil && validTimeOffset().MatchString(text) {
		return offset{}, fmt.Errorf(`invalid date offset %q: expected days, weeks or months, such as -1d or -1mo; for a shorter unit, use "time"`, text)
	}
	if match == nil {
		return offset{}, fmt.Errorf("invalid date offset %q: expected up to 9999 days, weeks or months, such as 0d, -1d, +2w or -1mo", shorten(text))
	}
	n, _ := strconv.Atoi(match[1]) // the pattern admits only small numbers
	switch match[2] {
	case "mo":
		return offset{months: n}, nil
	case "w":
		return offset{days: 7 * n}, nil
	}
	return offset{days: n}, nil
}

// dateAt returns the date at an offset from the day that at has in its own zone. It counts in UTC, where no change of the clock
// shortens a day. If the month lacks the day, the result is its last day: a month before March 31 is the end of February.
func dateAt(at time.Time, text string) (string, error) {
	by, err := parseOffset(text)
	if err != nil {
		return "", err
	}
	year, month, day := at.Date()
	month += time.Month(by.months)
	lastDay := time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
	return time.Date(year, month, min(day, lastDay)+by.days, 0, 0, 0, 0, time.UTC).Format(time.DateOnly), nil
}
