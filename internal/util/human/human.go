// Package human formats numbers, times and untrusted text for people to read. The command line and the sentences in
// package view share it. Package input parses everything that it prints.
package human

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

// Count formats an integer with thousands separators.
func Count[N ~int | ~int32 | ~int64](n N) string {
	digits := strconv.FormatInt(int64(n), 10)
	sign := ""
	if n < 0 {
		sign, digits = "-", digits[1:]
	}
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return sign + digits
}

// Plural formats a count with a noun that takes "s" in the plural, as in "2 jobs".
func Plural[N ~int | ~int32 | ~int64](n N, noun string) string { return Inflect(n, noun, noun+"s") }

// Inflect formats a count with the phrase that agrees with it, as in "2 children".
func Inflect[N ~int | ~int32 | ~int64](n N, one, many string) string {
	if n == 1 {
		return Count(n) + " " + one
	}
	return Count(n) + " " + many
}

// Bytes formats a size in binary units.
func Bytes(bytes int64) string {
	const unit = 1024
	if bytes < unit {
		return fmt.Sprintf("%d B", bytes)
	}
	value, prefix := float64(bytes)/unit, 0
	for ; value >= unit && prefix < 4; prefix++ {
		value /= unit
	}
	return fmt.Sprintf("%.1f %ciB", value, "KMGTP"[prefix])
}

// Duration formats a duration in its two largest units, as in 1h30m or 90d.
func Duration(d time.Duration) string {
	switch {
	case d < 0:
		return "-" + Duration(-max(d, -math.MaxInt64))
	case d >= time.Duration(math.MaxInt64).Truncate(time.Second): // where the store clamps longer times
		return ">292y"
	case d == 0:
		return "0s"
	case d < time.Millisecond:
		return "<1ms"
	case d < time.Second:
		return fmt.Sprintf("%dms", d.Milliseconds())
	case d < time.Minute:
		return d.Truncate(100 * time.Millisecond).String()
	case d < time.Hour:
		return twoUnits(int64(d/time.Minute), "m", int64(d%time.Minute/time.Second), "s")
	case d < 24*time.Hour:
		return twoUnits(int64(d/time.Hour), "h", int64(d%time.Hour/time.Minute), "m")
	}
	return twoUnits(int64(d/(24*time.Hour)), "d", int64(d%(24*time.Hour)/time.Hour), "h")
}

// Retention is [Duration] with whole minutes as 6min, because a retention of 6m could be read as months.
func Retention(d time.Duration) string {
	if d >= time.Minute && d < time.Hour && d%time.Minute < time.Second {
		return Duration(d) + "in"
	}
	return Duration(d)
}

func twoUnits(n int64, unit string, rest int64, restUnit string) string {
	if rest == 0 {
		return fmt.Sprint(n, unit)
	}
	return fmt.Sprint(n, unit, rest, restUnit)
}

// Rate formats a number per second as it was probably written: 500/s, 2/min, 100/h or 1/7s.
func Rate(perSecond float64) string {
	isWhole := func(n float64) bool { return math.Abs(n-math.Round(n)) <= n*1e-12 }
	rounded := ""
	for _, unit := range []struct {
		name    string
		seconds float64
	}{{"s", 1}, {"min", 60}, {"h", 3600}, {"d", 86400}} {
		n := perSecond * unit.seconds
		text := strconv.FormatFloat(math.Round(n*100)/100, 'f', -1, 64) + "/" + unit.name
		if isWhole(n) || n >= 1 && isWhole(n*100) {
			return text
		}
		if rounded == "" && n >= 1 {
			rounded = text
		}
	}
	if perSecond > 0 && (rounded == "" || isWhole(1/perSecond)) {
		return "1/" + Duration(time.Duration(min(math.Round(1/perSecond), math.MaxInt32))*time.Second)
	}
	return rounded
}

// Time formats a time in UTC. It returns "" for nil and for the zero time.
func Time(t *time.Time) string {
	if t == nil || t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.DateTime + " UTC")
}
