package input

import (
	"regexp"
	"sync"
	"time"
)

var (
	// offsetForm may be followed by what Go and JavaScript print after an offset: the zone's name, and a monotonic clock reading.
	offsetForm = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(?:UTC|GMT)?([+-])(\d\d?)(?::?([0-5]\d))?(?::([0-5]\d))?` +
			`(?: [A-Z]+| [+-]\d+| \(.*\))?(?: M=[+-][\d.]+)?$`)
	})
	zoneName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Z]{2,5}$`) })
)

// zoneOffset returns how far a zone, in upper case, is ahead of UTC. text is for errors.
func zoneOffset(text, zone string) (time.Duration, error) {
	if m := offsetForm().FindStringSubmatch(zone); m != nil && atoi(m[2]) <= 24 {
		offset := time.Duration(atoi(m[2])*3600+atoi(m[3])*60+atoi(m[4])) * time.Second
		if m[1] == "-" {
			offset = -offset
		}
		return offset, nil
	}
	// Only abbreviations with one meaning. CST, PST, BST and IST each name several zones.
	hours, ok := map[string]int{
		"": 0, "Z": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "JST": 9, "KST": 9,
		"AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13, "EST": -5, "EDT": -4, "MDT": -6, "PDT": -7,
	}[zone]
	switch {
	case ok:
		return time.Duration(hours) * time.Hour, nil
	case offsetForm().MatchString("+" + zone):
		return 0, invalid("time", text, "the offset has no sign; in a URL, write + as %%2B")
	case zoneName().MatchString(zone):
		return 0, ambiguous("time", text, "the abbreviation %s does not identify one time zone; write its offset, such as +01:00", zone)
	}
	return 0, invalid("time", text, "expected Z, UTC or an offset such as +01:00 after the time of day")
}
