package input

import (
	"regexp"
	"strings"
	"sync"
	"time"
)

var (
	// shortM is a number with the unit m, which many write for months. Beside hours or seconds it can only be minutes.
	shortM = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(\d+(?:[.,]\d+)*)\s*m(?:\PL|$)`) })
	// wholeNumber is the text of a count.
	wholeNumber = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\d{1,6}$`) })
)

// Retention parses how long something is kept: a [Duration], or "forever". A value that is read too short deletes data, so the unit
// must be beyond doubt: 30 and 6m are refused, and 30d, 6min and 1h30m are not.
func Retention(text string) (d time.Duration, forever bool, err error) {
	switch Canonical(text) {
	case "forever", "for_ever", "infinite", "infinity", "unlimited":
		return 0, true, nil
	case "never", "none", "off":
		return 0, false, ambiguous("retention", text, `it may mean keeping nothing or deleting nothing; write a duration or "forever"`)
	}
	if number := strings.TrimSpace(text); decimalForm().MatchString(number) && number != "0" {
		return 0, false, ambiguous("retention", text, "it has no unit; write %[1]sd for days, or %[1]ss for seconds", number)
	}
	if d, err = Duration(text); err == nil && d > 0 {
		err = CheckMinutes("retention", text)
	}
	return d, false, err
}

// CheckMinutes refuses a duration or an age whose m may have been meant as months. what names the value in the error.
func CheckMinutes(what, text string) error {
	m := shortM().FindStringSubmatch(text)
	if m == nil || hourOrSeconds().MatchString(text) || isoDuration().MatchString(strings.ToLower(strings.TrimSpace(text))) {
		return nil
	}
	if !wholeNumber().MatchString(m[1]) {
		return ambiguous(what, text, "m may be minutes or months; write %smin, or a number of days", m[1])
	}
	return ambiguous(what, text, "m may be minutes or months; write %smin or %dd", m[1], atoi(m[1])*30)
}
