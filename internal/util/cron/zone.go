package cron

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // containers often have no time zone database
)

var (
	offsetForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:UTC|GMT)? ?([+-])(\d\d?)(?::?([0-5]\d))?$`) })
	zoneForm   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z][\w+-]{0,30}(/[\w+-]{1,30}){0,2}$`) })
	zoneWord   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[a-z]+`) })
)

// chooseZone loads the zone that an expression's prefix or its caller names. They must not disagree.
func chooseZone(prefix, name string) (*time.Location, error) {
	zone, err := LoadZone(name)
	if err != nil || prefix == "" {
		return zone, err
	}
	own, err := LoadZone(prefix)
	if err == nil && strings.TrimSpace(name) != "" && own.String() != zone.String() {
		return nil, fmt.Errorf("the cron expression names the time zone %s, but the zone is set to %s; remove one of them", own, zone)
	}
	return own, err
}

// LoadZone returns the time zone with an IANA name such as Europe/Berlin, or with a fixed offset such as +05:30. An empty name means
// UTC. It refuses names whose meaning depends on the host, and abbreviations that stand for half of a zone's year.
func LoadZone(name string) (*time.Location, error) {
	text := unquote(strings.Join(strings.Fields(name), " "))
	upper := strings.ToUpper(text)
	switch upper {
	case "", "UTC", "Z":
		return time.UTC, nil
	case "LOCAL", "LOCALTIME", "POSIXRULES":
		return nil, fmt.Errorf("invalid time zone %s: it differs between hosts; write a name such as Europe/Berlin, or UTC", quote(name))
	case "EST", "EDT", "CST", "CDT", "MST", "MDT", "PST", "PDT", "BST", "IST", "CEST", "EEST", "AEST", "AEDT", "JST":
		return nil, fmt.Errorf("invalid time zone %s: an abbreviation does not say when clocks change; write a name such as "+
			"America/New_York, or an offset such as -05:00", quote(name))
	}
	if m := offsetForm().FindStringSubmatch(upper); m != nil {
		hours, _ := strconv.Atoi(m[2])
		minutes, _ := strconv.Atoi(cmp.Or(m[3], "0"))
		if offset := (hours*60 + minutes) * 60; hours <= 14 {
			if m[1] == "-" {
				offset = -offset
			}
			return time.FixedZone(fmt.Sprintf("%s%02d:%02d", m[1], hours, minutes), offset), nil
		}
	}
	text = strings.ReplaceAll(text, " ", "_")
	// The posix and right directories exist only on some hosts.
	if zoneForm().MatchString(text) && !strings.HasPrefix(text, "posix/") && !strings.HasPrefix(text, "right/") {
		for _, spelling := range []string{capitalize(text), text, upper} {
			if zone, err := time.LoadLocation(spelling); err == nil {
				return zone, nil
			}
		}
	}
	return nil, fmt.Errorf("unknown time zone %s: write a name such as Europe/Berlin or America/New_York, or UTC", quote(name))
}

// capitalize returns the usual spelling of a zone's name.
func capitalize(name string) string {
	return zoneWord().ReplaceAllStringFunc(strings.ToLower(name), func(word string) string {
		switch word {
		case "us", "utc", "gmt", "cet", "eet", "wet", "nz", "gb":
			return strings.ToUpper(word)
		case "of", "es", "au":
			return word
		}
		return strings.ToUpper(word[:1]) + word[1:]
	})
}
