package cron

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// field describes one field of an expression.
type field struct {
	name        string
	first, last int
	unit, cycle string        // a step counts units, and starts over in each cycle
	length      time.Duration // of a unit; zero: it varies
	names       []string      // of the values from first on
}

func fields() []field {
	return []field{
		{"second", 0, 59, "second", "minute", time.Second, nil},
		{"minute", 0, 59, "minute", "hour", time.Minute, nil},
		{"hour", 0, 23, "hour", "day", time.Hour, nil},
		{"day of month", 1, 31, "day", "month", 24 * time.Hour, nil},
		{"month", 1, 12, "month", "year", 0, strings.Fields(
			"january february march april may june july august september october november december")},
		{"day of week", 0, 6, "day", "week", 24 * time.Hour, strings.Fields("sunday monday tuesday wednesday thursday friday saturday")},
	}
}

// sunday is the second number of Sunday, which robfig's parser lacks.
const sunday = 7

var (
	itemForm = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?:([*?])|(\d+|[a-z]+)(?:-(\d+|[a-z]+))?)(?:/(\d+))?$`)
	})
	quartzLast  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(l|lw|l-\d+|(\d+|sun|mon|tue|wed|thu|fri|sat)l)$`) })
	quartzNear  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\d+w$`) })
	jenkinsHash = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^h($|[(/])`) })
)

// normalize checks a field, and rewrites it in the numeric form that robfig's parser accepts.
func (f field) normalize(text string) (numeric string, notes []string, err error) {
	items := strings.Split(strings.ToLower(text), ",")
	for i, item := range items {
		var note string
		if items[i], note, err = f.normalizeItem(item); err != nil {
			return "", nil, fmt.Errorf("%s %s: %w", f.name, quote(text), err)
		}
		if note != "" && len(items) == 1 {
			notes = append(notes, note)
		}
	}
	return strings.Join(items, ","), notes, nil
}

func (f field) normalizeItem(item string) (numeric, note string, err error) {
	if err := otherDialect(item); err != nil {
		return "", "", err
	}
	m := itemForm().FindStringSubmatch(item)
	if m == nil {
		return "", "", fmt.Errorf("expected *, a number, a range such as 1-5 or a step such as */2, or a list of these, but found %s",
			quote(item))
	}
	star, stepped := m[1] != "", m[4] != ""
	low, high := f.first, f.last
	if !star {
		if low, high, err = f.bounds(m[2], m[3], stepped); err != nil {
			return "", "", err
		}
	}
	step, _ := strconv.Atoi(cmp.Or(m[4], "1")) // an overflow gives the greatest int
	if stepped {
		if note, err = f.checkStep(low, high, step, m[3] == "" || low == f.first && high >= f.last); err != nil {
			return "", "", err
		}
	}
	switch {
	case star:
		return fmt.Sprintf("*/%d", step), note, nil
	case high <= f.last:
		return fmt.Sprintf("%d-%d/%d", low, high, step), note, nil
	case (sunday-low)%step == 0:
		return fmt.Sprintf("%d-%d/%d,0", low, f.last, step), note, nil
	}
	return fmt.Sprintf("%d-%d/%d", low, f.last, step), note, nil
}

// otherDialect names the extensions of other crons.
func otherDialect(item string) error {
	var form, instead string
	switch {
	case quartzLast().MatchString(item):
		form, instead = "Quartz's L (last)", "fire on days 28-31 or weekly and check the date in the job, or fire on day 1"
	case quartzNear().MatchString(item):
		form, instead = "Quartz's W (nearest weekday)", "fire on MON-FRI and check the date in the job"
	case strings.Contains(item, "#"):
		form, instead = "Quartz's # (nth weekday of the month)", "fire weekly and check the date in the job"
	case jenkinsHash().MatchString(item):
		form, instead = "Jenkins's H (hash)", "write a number, and give the schedule a jitter"
	case strings.Contains(item, "~"):
		form, instead = "~ (a random value)", "write a number, and give the schedule a jitter"
	default:
		return nil
	}
	return fmt.Errorf("%s is not supported; %s", form, instead)
}

// bounds returns the ends of a range. An empty to means from alone or, with a step, all that follows. Only a range of weekdays that
// ends on Sunday goes beyond f.last.
func (f field) bounds(from, to string, stepped bool) (low, high int, err error) {
	if low, err = f.value(from); err != nil {
		return 0, 0, err
	}
	if high, err = f.value(cmp.Or(to, from)); err != nil {
		return 0, 0, err
	}
	if f.cycle == "week" {
		if low == sunday {
			low, high = 0, high%sunday
		} else if low > 0 && high == 0 {
			high = sunday
		}
	}
	if to == "" && stepped {
		high = f.last
	}
	if low > high {
		return 0, 0, fmt.Errorf("the range runs backward; to wrap around, write %d-%d,%d-%d", low, f.last, f.first, high)
	}
	return low, high, nil
}

// value parses a number, or a name of at least three letters.
func (f field) value(text string) (int, error) {
	for i, name := range f.names {
		if len(text) >= 3 && strings.HasPrefix(name, text) {
			return f.first + i, nil
		}
	}
	last, or := f.last, ""
	if f.cycle == "week" {
		last = sunday
	}
	if n, err := strconv.Atoi(text); err == nil && n >= f.first && n <= last {
		return n, nil
	}
	if f.names != nil {
		or = " or a name such as " + strings.ToUpper(f.names[1][:3])
	}
	return 0, fmt.Errorf("expected %d to %d%s, but found %s", f.first, last, or, quote(text))
}

// checkStep refuses a step that most of the ticks would not keep, such as */45 or */90 for minutes. One that only the last tick of a
// cycle breaks, such as */7, is customary and gets a note. open says that the range is not meant to end before the cycle does.
func (f field) checkStep(low, high, step int, open bool) (note string, err error) {
	size := f.last - f.first + 1
	even := f.cycle != "month" && step > 0 && size%step == 0
	switch {
	case step == 0:
		return "", fmt.Errorf("a step must be at least 1; for every %s, write *", f.unit)
	case step == 1, open && even && (step == size || low+step <= high):
		return "", nil
	case step > high-low, open && 2*step > size:
		var values []string
		for n := 0; n <= (high-low)/step; n++ {
			values = append(values, strconv.Itoa(low+n*step))
		}
		list := strings.Join(values, ",")
		instead := "write " + list + " if that is meant"
		if f.length > 0 && step <= int(maxInterval/f.length) {
			instead = fmt.Sprintf(`write "@every %s" for an even interval, or %s if that is meant`,
				formatInterval(time.Duration(step)*f.length), list)
		}
		return "", fmt.Errorf("a step starts over every %s, so this matches only %s and does not fire every %d %ss; %s",
			f.cycle, list, step, f.unit, instead)
	case open:
		return fmt.Sprintf("The step of %d %ss starts over every %s, so the ticks are not evenly spaced.", step, f.unit, f.cycle), nil
	}
	return "", nil
}
