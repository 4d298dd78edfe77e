package cron_test

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/util/cron"
)

func ticks(s *cron.Schedule, n int) []int64 {
	var all []int64
	for at := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC); len(all) < n; all = append(all, at.Unix()) {
		at = s.Next(at)
	}
	return all
}

func TestParseAcceptsExpressionsAsPeopleWriteThem(t *testing.T) {
	t.Parallel()
	for typed, plain := range map[string]string{
		"  30\t2  * * *\r\n":                     "30 2 * * *",
		`"30 2 * * *"`:                           "30 2 * * *",
		"'30 2 * * *' # nightly":                 "30 2 * * *",
		"\u201c30\u00a02 * * 1\u20135\u201d":     "30 2 * * 1-5",
		"0 9, 17 * * *":                          "0 9,17 * * *",
		"0 0 * * 7":                              "0 0 * * 0",
		"0 0 * * 7-2":                            "0 0 * * 0,1,2",
		"0 0 * * 7-7":                            "0 0 * * 0",
		"0 0 * * 5-7":                            "0 0 * * 0,5,6",
		"0 0 * * 1-7/2":                          "0 0 * * 0,1,3,5",
		"0 0 * * 2-7/2":                          "0 0 * * 2,4,6",
		"0 0 * * Sat-SUN":                        "0 0 * * 0,6",
		"0 0 * * 0-7":                            "0 0 * * *",
		"0 0 * January,sept Tues,thursday":       "0 0 * 1,9 2,4",
		"0 0 12 ? * MON":                         "0 12 * * 1",
		"0 0 12 * * ?":                           "0 12 * * *",
		"*/60 */24 * */12 *":                     "0 0 * 1 *",
		"5/20 * * * *":                           "5,25,45 * * * *",
		"10-50/40 * * * *":                       "10,50 * * * *",
		"@Weekly":                                "0 0 * * 0",
		"@annually":                              "0 0 1 1 *",
		"@EVERY 5 Minutes":                       "*/5 * * * *",
		"@every hour":                            "@hourly",
		"@every 1d":                              "@midnight",
		"@every 1.5h":                            "@every 1h30m0s",
		"@every 1 week, 2000ms":                  "@every 168h2s",
		`cron_tz="america/new_york" '0 0 1 * *'`: "CRON_TZ=America/New_York @monthly",
	} {
		got, err := cron.Parse(typed, "")
		require.NoError(t, err)
		want, err := cron.Parse(plain, "")
		require.NoError(t, err)
		assert.Equal(t, ticks(want, 30), ticks(got, 30), typed)
	}
}

func TestParseRefusesWithTheReason(t *testing.T) {
	t.Parallel()
	for expr, reason := range map[string]string{
		"":                          "it is empty",
		"TZ=UTC":                    "it is empty",
		"CRON_TZ= * * * * *":        "names no time zone",
		"*****":                     "spaces between",
		"* * * *":                   "but found 4",
		"5m":                        `"@every 5m"`,
		"0 3 * * * /bin/backup":     "crontab's command",
		"0 3 * * * root backup":     "crontab's command",
		"*/90 * * * *":              `matches only 0 and does not fire every 90 minutes; write "@every 90m"`,
		"*/120 * * * *":             `"@every 2h"`,
		"*/45 * * * *":              `"@every 45m" for an even interval, or 0,45`,
		"0-59/45 * * * *":           "0,45",
		"50/20 * * * *":             "matches only 50",
		"5-10/20 * * * *":           "matches only 5",
		"0 */36 * * *":              `"@every 36h"`,
		"0 0 */30 * *":              `"@every 30d"`,
		"0 0 1 */18 *":              "every 18 months",
		"*/0 * * * *":               "at least 1",
		"60 * * * *":                `minute "60": expected 0 to 59`,
		"0 24 * * *":                "expected 0 to 23",
		"0 0 0 * *":                 "expected 1 to 31",
		"0 0 * * 8":                 "expected 0 to 7 or a name such as MON",
		"0 22-2 * * *":              "write 22-23,0-2",
		"0 0 * * fri-mon":           "write 5-6,0-1",
		"*-5 * * * *":               "expected *, a number",
		"1,,2 * * * *":              "expected *, a number",
		"0 0 30 2 *":                "never fires",
		"0 0 31 4,6 *":              "never fires",
		"0 0 */2 * 1":               "1-31/2",
		"0 0 L * *":                 "Quartz's L",
		"0 0 0 ? * 6L":              "Quartz's L",
		"0 0 15W * *":               "Quartz's W",
		"0 0 * * FRI#3":             "Quartz's #",
		"0 0 12 * * ? 2030":         "Quartz's year",
		"0 0 12 ? * 2-6":            "day 1 is Sunday",
		"0 12 * * ? *":              "EventBridge",
		"0 12 ? * MON *":            "EventBridge",
		"cron(0 12 * * ? *)":        "EventBridge",
		"H/15 * * * *":              "Jenkins's H",
		"0~30 * * * *":              "random",
		"@reboot":                   "when the program starts",
		"@dayly":                    "unknown macro",
		"@every":                    "length of time",
		"@every 5":                  "length of time",
		"@every -5s":                "length of time",
		"@every 0s":                 "at most once a second",
		"CRON_TZ=UTC @every 1ms":    "at most once a second",
		"@every 1500ms":             `"@every 2s"`,
		"@every 3 months":           "vary in length",
		"@every 99999w":             "at most 366 days",
		"TZ=Mars/Olympus @daily":    "unknown time zone",
		"TZ=../UTC @daily":          "unknown time zone",
		"TZ=Local @daily":           "differs between hosts",
		"TZ=EST @daily":             "abbreviation",
		strings.Repeat("1,", 1_000): "longer than 1000 bytes",
	} {
		_, err := cron.Parse(expr, "")
		assert.ErrorContains(t, err, reason, expr)
	}
}

func TestZones(t *testing.T) {
	t.Parallel()
	for typed, name := range map[string]string{
		"": "UTC", "utc": "UTC", " EUROPE/BERLIN ": "Europe/Berlin", "america/new york": "America/New_York", "us/eastern": "US/Eastern",
		"America/Port-au-Prince": "America/Port-au-Prince", "Antarctica/McMurdo": "Antarctica/McMurdo", "etc/gmt+2": "Etc/GMT+2",
		"+0530": "+05:30", "GMT-3": "-03:00",
	} {
		s, err := cron.Parse("@daily", typed)
		require.NoError(t, err)
		assert.Equal(t, name, s.Location().String())
	}
	_, err := cron.Parse("CRON_TZ=Asia/Tokyo @daily", "asia/tokyo")
	require.NoError(t, err)
	_, err = cron.Parse("CRON_TZ=Asia/Tokyo @daily", "Europe/Berlin")
	require.ErrorContains(t, err, "remove one of them")
}

func TestNotesExplainSurprisingTicks(t *testing.T) {
	t.Parallel()
	for expr, note := range map[string]string{
		"*/7 * * * *": "not evenly spaced", "0 0 */2 * *": "every month", "0 0 1-7 * MON": "either", "0 0 31 * *": "lack the day",
		"* 2 * * *": "every minute", "* */2 * * *": "every minute", "* */5 * * * *": "every second", "* 9-17 * * *": "", "* * * * * *": "",
		"@every 1w": "1970", "TZ=Asia/Tokyo @every 24h": "1970",
		"*/5 */6 * */3 *": "", "0 9-17/3 * * *": "", "0 0 31 1 *": "", "0 0 28-31 * *": "", "@every 6h": "",
	} {
		s, err := cron.Parse(expr, "")
		require.NoError(t, err)
		if note == "" {
			assert.Empty(t, s.Notes(), expr)
		} else {
			assert.Contains(t, strings.Join(s.Notes(), " "), note, expr)
		}
	}
}

func TestStandardSyntaxStaysLenient(t *testing.T) {
	t.Parallel()
	from := time.Date(2027, 1, 1, 0, 0, 1, 0, time.UTC)
	for expr, wait := range map[string]time.Duration{
		"*/90 * * * *": time.Hour - time.Second, "0 0 */2 * 1": 48*time.Hour - time.Second, "@every 1500ms": time.Second,
		"@every 1h": time.Hour, "TZ=UTC @every 1ms": time.Second, "+1,,2 * * * *": 59 * time.Second,
		"TZ=EST 0 0 * * *": 5*time.Hour - time.Second,
	} {
		s, err := cron.ParseStandard(expr)
		require.NoError(t, err)
		assert.Equal(t, wait, s.Next(from).Sub(from), expr)
	}
	for _, expr := range []string{"TZ=UTC", "@every 1ms", "0 0 30 2 *", ", * * * *", "* * * * * *"} {
		_, err := cron.ParseStandard(expr)
		assert.Error(t, err, expr)
	}
}

// FuzzParse checks that an expression is either refused with a short message, or keeps firing and means the same once stored.
func FuzzParse(f *testing.F) {
	for _, expr := range []string{
		"", "TZ=", "TZ=UTC", "* * * * *", "*/7 1-5,7 ? jan-mar 5-7", "'0 0 0 29 2 *' # leap", "@daily", "@every 1 day, 2h", "@every 366d",
		"CRON_TZ=Pacific/Apia 0 0 30 12 *", "0-59/99999999999999999999 * * * *", "1/9223372036854775807 * * * *", "\xff * * * *", "１ * * * *",
	} {
		f.Add(expr, "", int64(0))
		f.Add(expr, "Australia/Lord_Howe", int64(1_712_412_000))
	}
	f.Fuzz(func(t *testing.T, expr, zone string, seconds int64) {
		s, err := cron.Parse(expr, zone)
		if err != nil {
			require.True(t, utf8.ValidString(err.Error()) && len(err.Error()) < 1_500, err)
			return
		}
		stored, err := cron.Parse(s.String(), s.Location().String())
		require.NoError(t, err)
		for at, n := time.Unix(seconds%1e10, 5), 0; n < 5; n++ {
			next := s.Next(at)
			require.True(t, next.After(at), "%v after %v", next, at)
			require.True(t, next.Equal(stored.Next(at)))
			require.True(t, next.Equal(s.Next(next.Add(-time.Nanosecond))))
			at = next
		}
	})
}
