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

// Duration formats a duration in its two largest units.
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
		return fmt.Sprintf("%.1fs", d.Truncate(100*time.Millisecond).Seconds())
	case d < time.Hour:
		return fmt.Sprintf("%dm%02ds", d/time.Minute, d%time.Minute/time.Second)
	case d < 24*time.Hour:
		return fmt.Sprintf("%dh%02dm", d/time.Hour, d%time.Hour/time.Minute)
	}
	return fmt.Sprintf("%dd%02dh", d/(24*time.Hour), d%(24*time.Hour)/time.Hour)
}

// Time formats a time in UTC. It returns "" for nil and for the zero time.
func Time(t *time.Time) string {
	if t == nil || t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.DateTime + " UTC")
}
