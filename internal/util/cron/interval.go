package cron

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"
)

// maxInterval is the longest interval.
const maxInterval = 366 * 24 * time.Hour

// intervalTerm matches a number and its unit. A word alone, as in "@every hour", counts once.
var intervalTerm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(\d+(?:\.\d+)?)? ?(\pL+)[ ,]*`) })

// parseInterval parses what follows @every, in lower case.
func (s *Schedule) parseInterval(text string) error {
	every, err := sumInterval(text)
	switch {
	case err != nil:
		return err
	case every < time.Second:
		return errors.New(`a schedule fires at most once a second; write "@every 1s" or a longer interval`)
	case every%time.Second != 0:
		return fmt.Errorf(`ticks fall on whole seconds; write "@every %s"`, formatInterval(every.Round(time.Second)))
	}
	s.every, s.text = int64(every/time.Second), "@every "+text
	if every > time.Hour && (s.zone != time.UTC || 24*time.Hour%every != 0) {
		s.notes = append(s.notes, "An interval counts from 1970-01-01 00:00 UTC, whatever the time zone and the time of creation.")
	}
	return nil
}

// sumInterval parses what time.ParseDuration does, and also days, weeks and units in words. Package input is above this one, so its
// parser is not available.
func sumInterval(text string) (time.Duration, error) {
	unreadable := errors.New("expected a length of time after @every, such as 30s, 1h30m or 2d")
	var sum time.Duration
	for first := true; first || text != ""; first = false {
		term := intervalTerm().FindStringSubmatch(text)
		if term == nil || term[1] == "" && (!first || len(term[2]) < 3) {
			return 0, unreadable
		}
		if term[1] == "" {
			term[1] = "1"
		}
		unit, times := term[2], time.Duration(1)
		switch strings.TrimSuffix(unit, "s") {
		case "sec", "second":
			unit = "s"
		case "min", "minute":
			unit = "m"
		case "hr", "hour":
			unit = "h"
		case "d", "day":
			unit, times = "h", 24
		case "w", "week":
			unit, times = "h", 7*24
		case "mo", "month", "y", "year":
			return 0, errors.New(`months and years vary in length; write @monthly, @yearly or fields such as "0 0 1 */3 *"`)
		}
		d, err := time.ParseDuration(term[1] + unit)
		if err != nil {
			return 0, unreadable
		}
		if d > (maxInterval-sum)/times {
			return 0, errors.New("an interval is at most 366 days; write a shorter one, or @yearly")
		}
		sum, text = sum+time.Duration(int64(d)*int64(times)), text[len(term[0]):]
	}
	return sum, nil
}

// formatInterval writes whole seconds in the largest unit that divides them.
func formatInterval(d time.Duration) string {
	switch seconds := int64(d / time.Second); {
	case seconds%day == 0:
		return fmt.Sprintf("%dd", seconds/day)
	case seconds%3600 == 0:
		return fmt.Sprintf("%dh", seconds/3600)
	case seconds%60 == 0:
		return fmt.Sprintf("%dm", seconds/60)
	default:
		return fmt.Sprintf("%ds", seconds)
	}
}
