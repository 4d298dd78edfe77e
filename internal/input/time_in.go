package input

import (
	"strings"
	"time"
)

// TimeIn parses a [Time] as seen from now, and reads one without a zone in the given zone. A date alone is its first second or, if
// endOfDay is set, its last. Since the zone is known, "yesterday", "today" and "tomorrow" are dates too.
func TimeIn(text string, zone *time.Location, now time.Time, endOfDay bool) (time.Time, error) {
	if days, ok := map[string]int{"yesterday": -1, "today": 0, "tomorrow": 1}[strings.ToLower(strings.TrimSpace(text))]; ok {
		year, month, date := now.In(zone).Date()
		text = time.Date(year, month, date+days, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
	}
	moment, err := Time(text)
	if err != nil {
		return time.Time{}, err
	}
	at, upper := moment.From(now), strings.ToUpper(strings.Join(strings.Fields(text), " "))
	m := timeForm().FindStringSubmatch(numericDate(upper))
	switch {
	case m == nil, m[9] != "":
		return at, nil
	case strings.HasSuffix(upper, " UTC"):
		zone = time.UTC
	}
	if m[4] == "" && endOfDay {
		return InZone(at.AddDate(0, 0, 1), zone).Add(-time.Second), nil
	}
	return InZone(at, zone), nil
}

// InZone returns when a zone's clock first shows the time that wall has in UTC, or the end of the gap if it skips that time.
func InZone(wall time.Time, zone *time.Location) time.Time {
	offsetAt := func(t time.Time) time.Duration {
		_, seconds := t.In(zone).Zone()
		return time.Duration(seconds) * time.Second
	}
	before, after := offsetAt(wall.Add(-day)), offsetAt(wall.Add(day))
	for _, offset := range []time.Duration{before, after} {
		if at := wall.Add(-offset); offsetAt(at) == offset {
			return at
		}
	}
	start, _ := wall.Add(-before).In(zone).ZoneBounds()
	return start.UTC()
}
