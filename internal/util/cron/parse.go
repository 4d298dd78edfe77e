package cron

import (
	"errors"
	"fmt"
	"math/bits"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	robfig "github.com/robfig/cron/v3"

	"github.com/coppicehq/coppice/internal/clip"
)

// MaxLength is the length of the longest expression, in bytes.
const MaxLength = 1000

// Manual is the expression that has no ticks, for a schedule that is only triggered.
const Manual = "@manual"

const expectedFields = "five fields (minute, hour, day of month, month, day of week), or six with the second first"

var (
	zonePrefix  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?i)^(?:CRON_)?TZ=(\S*) ?`) })
	comment     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(^| )#.*`) })
	spacedComma = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(` ?, ?`) })
)

// Parse parses an expression, whose times are in the named zone. An empty zone means that of the expression's CRON_TZ prefix, or else
// UTC. The error for an expression that never fires, or that would not do what it appears to say, gives the reason and what to write.
func Parse(expr, zone string) (*Schedule, error) {
	if len(expr) > MaxLength {
		return nil, invalid(expr, fmt.Errorf("it is longer than %d bytes", MaxLength))
	}
	text, prefix := tidy(expr), ""
	if m := zonePrefix().FindStringSubmatch(text); m != nil {
		if text, prefix = unquote(text[len(m[0]):]), m[1]; prefix == "" {
			return nil, invalid(expr, errors.New("the prefix names no time zone; write it like CRON_TZ=Europe/Berlin"))
		}
	}
	location, err := chooseZone(prefix, zone)
	if err != nil {
		return nil, err
	}
	s := &Schedule{text: text, zone: location}
	switch lower := strings.ToLower(text); {
	case strings.HasPrefix(lower, "cron("), strings.HasPrefix(lower, "rate("):
		err = errors.New(`this is EventBridge's syntax; write five fields such as "0 12 * * *", or an interval such as "@every 5m"`)
	case lower == Manual:
		s.text = Manual
	case strings.HasPrefix(lower, "@every"):
		err = s.parseInterval(strings.TrimSpace(strings.TrimPrefix(lower, "@every")))
	case strings.HasPrefix(lower, "@"):
		err = s.parseMacro(lower)
	default:
		err = s.parseFields(strings.Fields(text))
	}
	if err != nil {
		return nil, invalid(expr, err)
	}
	return s, nil
}

func invalid(expr string, reason error) error {
	return fmt.Errorf("invalid cron expression %s: %w", quote(expr), reason)
}

// quote returns the beginning of a text, in quotes.
func quote(text string) string {
	const limit = 60
	if len(text) > limit {
		return strconv.Quote(clip.String(text, limit)) + "..."
	}
	return strconv.Quote(text)
}

// tidy removes what comes along when an expression is pasted from a crontab, a YAML file or a web page.
func tidy(expr string) string {
	text := strings.NewReplacer("\u2013", "-", "\u2212", "-", "\u200b", "", "\ufeff", "").Replace(expr)
	text = comment().ReplaceAllString(unquote(strings.Join(strings.Fields(text), " ")), "")
	return spacedComma().ReplaceAllString(unquote(text), ",")
}

func unquote(text string) string { return strings.Trim(text, " \"'`\u2018\u2019\u201c\u201d") }

func (s *Schedule) parseMacro(name string) error {
	fields, known := map[string]string{
		"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
		"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
	}[name]
	switch {
	case name == "@reboot":
		return errors.New("@reboot names no time; insert the job when the program starts")
	case !known:
		return errors.New(`unknown macro; write @hourly, @daily, @weekly, @monthly, @yearly or an interval such as "@every 5m"`)
	}
	s.text = name
	return s.parseFields(strings.Fields(fields))
}

func (s *Schedule) parseFields(texts []string) error {
	if err := checkLayout(texts); err != nil {
		return err
	}
	if len(texts) == 5 {
		texts = append([]string{"0"}, texts...)
	}
	numeric := make([]string, len(texts))
	for i, f := range fields() {
		var notes []string
		var err error
		if numeric[i], notes, err = f.normalize(texts[i]); err != nil {
			return err
		}
		s.notes = append(s.notes, notes...)
	}
	parser := robfig.NewParser(robfig.Second | robfig.Minute | robfig.Hour | robfig.Dom | robfig.Month | robfig.Dow)
	parsed, err := parser.Parse(strings.Join(numeric, " "))
	if err != nil {
		return err
	}
	s.noteBursts(texts[0], texts[1], texts[2])
	s.sets = *parsed.(*robfig.SpecSchedule)
	s.bothPasses = repeatedHours(s.sets, texts[0], texts[1], texts[2])
	if !s.fires() {
		return errors.New("it never fires, because none of its months has such a day; choose an earlier day or another month")
	}
	return s.checkDays(numeric[3], numeric[5])
}

// noteBursts points out a * where 0 is usually meant, as in "* 2 * * *". A range, such as office hours, is taken to be intended.
func (s *Schedule) noteBursts(second, minute, hour string) {
	points := func(text string) bool { return text != "*" && text != "?" && !strings.Contains(text, "-") }
	switch {
	case second == "*" && points(minute):
		s.notes = append(s.notes, "It fires every second of each minute that matches. To fire once, write 0 in the first field.")
	case minute == "*" && points(hour):
		s.notes = append(s.notes, "It fires every minute of each hour that matches. To fire once, write 0 for the minute.")
	}
}

// repeatedHours returns the set of hours that fire again when the clock repeats them, given the fields as they were written.
// These are the hours of a recurrence that is at least hourly. Hours that are further apart are fixed times of day.
func repeatedHours(sets robfig.SpecSchedule, second, minute, hour string) uint64 {
	const everyHour = 1<<24 - 1
	recurs := func(text string, set uint64) bool {
		return strings.ContainsAny(text, "*?-/") && bits.OnesCount64(set&^starBit) > 1
	}
	hours := sets.Hour & everyHour
	switch {
	case hours == everyHour, recurs(second, sets.Second), recurs(minute, sets.Minute):
		return hours
	case recurs(hour, hours):
		return hours & (hours<<1 | hours>>1 | hours<<23 | hours>>23)
	}
	return 0
}

// checkLayout refuses a wrong number of fields, and other dialects' six fields where they would be misread.
func checkLayout(texts []string) error {
	switch n := len(texts); {
	case n == 0:
		return errors.New(`it is empty; write five fields such as "30 2 * * *", a macro such as @daily, or "@every 5m"`)
	case n == 1 && strings.Count(texts[0], "*") > 1:
		return errors.New("expected spaces between the fields")
	case n < 5:
		return fmt.Errorf(`expected %s, but found %d; an interval is written like "@every 5m"`, expectedFields, n)
	case n == 7 && yearForm().MatchString(texts[6]):
		return errors.New("the seventh field is Quartz's year, which is not supported; remove it, and give the schedule a start or an end")
	case n > 6, n == 6 && commandForm().MatchString(texts[5]):
		return fmt.Errorf("expected only %s; remove what follows them, such as a crontab's command", expectedFields)
	case n == 6 && ((texts[2] == "?") != (texts[4] == "?") || fullYear().MatchString(texts[5])):
		return errors.New("the sixth field appears to be a year, as in EventBridge, which is not supported; " +
			"remove it, and write days of the week as names")
	case n == 6 && texts[3] == "?" && quartzWeekday().MatchString(texts[5]):
		return errors.New("this may be Quartz's syntax, in which day 1 is Sunday, but here it is Monday; write days of the week as names")
	}
	return nil
}

var (
	yearForm      = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(\*|\d{4})[-,/\d]*$`) })
	fullYear      = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\d{4}`) })
	commandForm   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[./~$]`) })
	quartzWeekday = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[1-7][-,/1-7]*$`) })
)

// checkDays examines an expression that restricts both day fields, which are in numeric form.
func (s *Schedule) checkDays(dates, weekdays string) error {
	if (s.sets.Dom|s.sets.Dow)&starBit != 0 {
		if s.sets.Dom&starBit == 0 && s.sets.Dom&(1<<29-1) == 0 && s.skipsMonths() {
			s.notes = append(s.notes, "It does not fire in months that lack the day.")
		}
		return nil
	}
	if strings.HasPrefix(dates, "*") || strings.HasPrefix(weekdays, "*") {
		return errors.New("with a step after * in one day field, some crons require both day fields to match and others either; " +
			"restrict only one, or write the step as a range such as 1-31/2 to fire when either matches")
	}
	s.notes = append(s.notes, eitherDayNote)
	return nil
}

// MatchesEitherDay reports whether the expression restricts both day fields. It then fires on the days of each.
func (s *Schedule) MatchesEitherDay() bool { return slices.Contains(s.notes, eitherDayNote) }

const eitherDayNote = "It fires on days that match either the day of month or the day of week, not only on those that match both."

// skipsMonths reports whether one of the months has none of the days of the month, in a common year.
func (s *Schedule) skipsMonths() bool {
	for month := time.January; month <= time.December; month++ {
		if has(s.sets.Month, int(month)) && nextIn(s.sets.Dom, 1, 31) > time.Date(2001, month+1, 0, 0, 0, 0, 0, time.UTC).Day() {
			return true
		}
	}
	return false
}
