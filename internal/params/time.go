package params

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/input"
)

// timeOffset is the distance of a time param from its run. Values are cut to its unit.
type timeOffset struct {
	count int
	unit  string
}

var (
	validTimeOffset = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^([+-]?\d{1,4})(s|m|min|h|d|w|mo)$`) })
	// withoutMinutes matches a date with an hour, and perhaps a zone.
	withoutMinutes = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?i)^(\d{4}-\d\d-\d\d[T _]\d\d?)( ?(?:Z|UTC|[AP]M|[+-][\d:]+))?$`)
	})
)

func parseTimeOffset(text string) (timeOffset, error) {
	match := validTimeOffset().FindStringSubmatch(text)
	if match == nil {
		return timeOffset{}, fmt.Errorf("invalid time offset %q: expected a whole number up to 9999 and one unit (s, m, h, d, w or mo), "+
			"such as 0h, -1h or -15m", shorten(text))
	}
	count, _ := strconv.Atoi(match[1]) // the pattern admits only small numbers
	return timeOffset{count: count, unit: match[2]}, nil
}

// from returns the start of the unit that lies at the offset from a time, in that time's zone.
func (o timeOffset) from(at time.Time) time.Time {
	year, month, day := at.Date()
	switch o.unit {
	case "s":
		return o.elapsed(at, time.Second)
	case "m", "min":
		return o.elapsed(at, time.Minute)
	case "h":
		return o.elapsed(at, time.Hour)
	case "d":
		day += o.count
	case "w":
		sinceMonday := (int(at.Weekday()) + 6) % 7
		day += 7*o.count - sinceMonday
	default:
		month += time.Month(o.count)
		day = 1
	}
	return input.InZone(time.Date(year, month, day, 0, 0, 0, 0, time.UTC), at.Location()).In(at.Location())
}

// elapsed counts the time that passes, so the hour that a clock repeats in autumn has a value of its own. It cuts by the zone's clock,
// which may be half an hour apart from UTC. If that clock has changed within the unit, the unit starts with the change.
func (o timeOffset) elapsed(at time.Time, unit time.Duration) time.Time {
	at = at.Add(time.Duration(o.count) * unit)
	_, seconds := at.Zone()
	ahead := time.Duration(seconds) * time.Second
	start := at.Add(ahead).Truncate(unit).Add(-ahead)
	if _, earlier := start.Zone(); earlier != seconds {
		start, _ = at.ZoneBounds()
	}
	return start
}

// CountsDays reports whether the param is a date, or a time that is cut to a day, a week or a month.
func CountsDays(p scheduletype.Param) bool { return p.Date != "" || validOffset().MatchString(p.Time) }

// timeAt returns the default of a time param.
func timeAt(at time.Time, offset string) (string, error) {
	by, err := parseTimeOffset(offset)
	if err != nil {
		return "", err
	}
	return by.from(at).Format(time.RFC3339), nil
}

// normalizeTime returns the start of the unit that contains a typed time. It refuses an age, because the same command would then
// name another run later. Errors do not quote the text, which may be confidential.
func normalizeTime(text, offset string, zone *time.Location) (string, error) {
	by, err := parseTimeOffset(offset)
	if err != nil {
		return "", err
	}
	text = withoutMinutes().ReplaceAllString(strings.TrimSpace(text), "${1}:00${2}")
	moment, err := input.Time(text)
	if err != nil || moment.At.Year() < 1970 || moment.At.Year() > 9998 {
		return "", errors.New("expected a time that exists, from 1970 on, such as 2026-01-31T15:00 or 2026-01-31T15:00:00+01:00")
	}
	at, err := input.TimeIn(text, zone, moment.At, false)
	if err != nil {
		return "", err
	}
	return timeOffset{unit: by.unit}.from(at.In(zone)).Format(time.RFC3339), nil
}
