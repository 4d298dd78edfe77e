package input_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/input"
)

// parses checks a parser. The keys of the table are results as fmt prints them, or "!" and a part of the error.
func parses[T any](t *testing.T, parse func(string) (T, error), table map[string][]string) {
	t.Helper()
	for want, texts := range table {
		for _, text := range texts {
			got, err := parse(text)
			if message, fails := strings.CutPrefix(want, "!"); fails {
				assert.ErrorContains(t, err, message, "%q", text)
			} else if assert.NoError(t, err, "%q", text) {
				assert.Equal(t, want, fmt.Sprint(got), "%q", text)
			}
		}
	}
}

func TestNumbersAreDecimalAndNeverGuessed(t *testing.T) {
	t.Parallel()
	parses(t, input.Int, map[string][]string{
		"10": {"10", "010", "0xA", "0o12", "0b1010", "+10", " 10\r"}, "-8": {"-08"}, "1000000": {"1,000,000", "1_000_000"},
		"!ambiguous": {"1,000", "12,249", "1.000"}, "!out of range": {"9223372036854775808"},
		"!invalid": {"", "0x", "0b2", "1.5", "1e3", "1,2", "_1", "1,000,000.5"},
	})
	parses(t, input.Float, map[string][]string{
		"1": {"1.000"}, "0.125": {".125", "0,125", "125e-3"}, "1000.5": {"1,000.5"},
		"!ambiguous": {"1,500"}, "!invalid": {"NaN", "inf", "0x1p2", "1e400"},
	})
	parses(t, input.Share, map[string][]string{"0.07": {"7%", "7 %", "0.07"}, "0.125": {"12,5%"}, "!invalid share": {"%", "half", "1%%"}})
	parses(t, input.Rate, map[string][]string{
		"500": {"500", "500/s", "500 / sec", "500 per second", "500/S"}, "0.5": {"30/min", "30/m", "1800/h", "5/10s", "30 a minute"},
		"!ambiguous rate": {"1,000/s", "5/month"}, "!invalid rate": {"", "/s", "5/", "5/0s", "5/-1s", "1e308/ns"},
	})
}

func TestIDListsAreParsedOrRejected(t *testing.T) {
	t.Parallel()
	parses(t, input.IDs, map[string][]string{
		"[10]": {"10", "0010", "#10", "10\r\n"}, "[3 4]": {"3,4", "3, 4", "#3 #4", "3\r\n4\r\n", "3,4,"},
		"[101 102]": {"101,102"}, "[1 234]": {"1, 234"},
		"!ambiguous": {"1,000", "#1,024", "1,234", "12,249", "100,000", "7\n1,000\n", "1,000, 2,000"}, "!start at 1": {"0", "-1", "1,0"},
		"!no IDs": {"", " ", ","}, "!missing": {"1,,2", ",1"}, "!invalid ID": {"1f", "3-5", "1.0", "9223372036854775808"},
	})
	parses(t, input.IDList, map[string][]string{"[98 100]": {"98,100"}, "!ambiguous": {"1,000", "1,024"}})
}

func TestDurationsAreParsedInCommonForms(t *testing.T) {
	t.Parallel()
	parses(t, input.Duration, map[string][]string{
		"1h30m0s":  {"90m", "90min", "1h 30m", "1.5h", "1,5h", "1 hour and 30 minutes", "1 hr, 30 mins", "PT1H30M", "1H30M", "01:30:00"},
		"36h0m0s":  {"1.5d", "1d12h", "1 day 12:00:00", "P1DT12H", "+1d12h"},
		"168h0m0s": {"1w", "7 Days", "P1W", "p7d"}, "-24h0m0s": {"-1d"}, "0s": {"0", "0d"},
		"!a month": {"1mo", "2 months", "P1M"}, "!a year": {"1y", "P1Y"}, "!minutes or months": {"1M"}, "!no unit": {"30"},
		"!minutes and seconds": {"1:30"}, "!thousands": {"1,000s"}, "!out of range": {"106751d24h"},
		"!invalid duration": {"", "d", "P", "PT", "1d-2h", "1h30", "--1d", "1.2.3d", "1 fortnight"},
	})
	parses(t, func(text string) (string, error) {
		d, forever, err := input.Retention(text)
		return fmt.Sprint(d, forever), err
	}, map[string][]string{"0s true": {"forever", "Forever", "for ever"}, "24h0m0s false": {"1d"}, "!ambiguous": {"never", "none"}})
}

func TestTimesAreParsedInCommonForms(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 26, 9, 0, 0, 0, time.UTC)
	parses(t, func(text string) (string, error) {
		m, err := input.Time(text)
		return m.From(now).UTC().Format(time.RFC3339Nano), err
	}, map[string][]string{
		"2026-12-26T07:00:00Z": {
			"2026-12-26 07:00", "2026-12-26T07:00", "2026-12-26t07:00z", "2026-12-26 7:00 am",
			"2026-12-26T08:00+01:00", "2026-12-26T08:00:00+0100",
			"2026-12-26 12:30:00+05:30", "2026-12-25 23:00-08", "2026/12/26 07:00:00",
			"2026-12-26 07:00:00 UTC", "2026-12-26 08:00 CET", "20261226T070000Z",
			"2026-12-26 08:00:00 +0100 CET m=+0.001", "Sat Dec 26 07:00:00 UTC 2026",
			"Sat Dec 26 08:00:00 2026 +0100", "Sat, 26 Dec 2026 07:00:00 GMT",
			"December 26, 2026 7:00 AM", "26.12.2026 07:00", "12/26/2026, 7:00:00\u202fAM",
			"@1798268400", "2h", "2h ago", "2 Hours Ago", "now-2h", "NOW - 2h",
		},
		"2026-12-26T07:00:00.123456Z": {"2026-12-26 07:00:00.123456+00", "2026-12-26 07:00:00,123456"},
		"2026-12-26T00:00:00Z":        {"2026-12-26", "2026-12-26 12:00 AM"},
		"2026-12-26T09:00:00Z":        {"now"},
		"2026-12-26T12:00:00Z":        {"now+3h", "in 3h", "2026-12-26 12:00 PM"},
		"!2026-01-02 or 2026-02-01":   {"01/02/2026", "1.2.2026 10:00"},
		"!one time zone":              {"2026-12-26 08:00 IST", "2026-12-26 08:00 CST"},
		"!ambiguous time":             {"01/02/26", "yesterday", "08:00", "20261226", "1 month ago", "-2h", "1y"},
		"!no such date": {
			"2026-02-30", "2026-13-01", "2026-12-26 24:00",
			"2026-12-26 07:60", "2026-12-26 07:00:60", "13/13/2026",
		},
		"!invalid time": {
			"", "0d", "0001-01-01", "2026-12", "2026-12-26 07",
			"2026-12-26 07:00+25", "2026-12-26 13:00 PM", "-2h ago",
		},
	})
}

func TestTimesAndDurationsSurviveEveryFormatThatGoAndPostgreSQLPrint(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		zone := time.FixedZone("XYZ", rapid.IntRange(-12*60, 14*60).Draw(t, "zone")*60)
		at := time.Unix(rapid.Int64Range(0, 1<<37).Draw(t, "seconds"), rapid.Int64Range(0, 999_999_999).Draw(t, "nanos")).In(zone)
		for _, text := range []string{at.Format(time.RFC3339Nano), at.String(), at.Format("2006-01-02 15:04:05.999999999-07:00")} {
			got, err := input.Time(text)
			require.NoError(t, err)
			require.True(t, at.Equal(got.At), text)
		}
		d := time.Duration(rapid.Int64Min(0).Draw(t, "duration"))
		got, err := input.Duration(fmt.Sprintf("%d days %d:%02d:%02d.%09d", d/time.Hour/24,
			d/time.Hour%24, d/time.Minute%60, d/time.Second%60, d%time.Second))
		if err != nil {
			t.Fatal(err)
		}
		require.Equal(t, d, got)
		id := rapid.Int64Min(1).Draw(t, "id")
		ids, err := input.IDs(fmt.Sprintf("%d, #%[1]d", id))
		require.NoError(t, err)
		require.Equal(t, []int64{id, id}, ids)
	})
}

func TestTyposAreMatched(t *testing.T) {
	t.Parallel()
	known := []string{"mail", "media", "media.resize"}
	for name, want := range map[string]string{
		"mial": "mail", "MAIL": "mail", "mail ": "mail",
		"medai": "media", "*resize": "media.resize", "payments": "", "x": "",
	} {
		assert.Equal(t, want, input.Nearest(name, known), name)
	}
}

func TestJSONFilesAreDecodedOrTheErrorIsLocated(t *testing.T) {
	t.Parallel()
	parses(t, func(text string) (string, error) {
		raw, err := input.ReadJSON(iotest.OneByteReader(strings.NewReader(text)), 20)
		return string(raw), err
	}, map[string][]string{
		`"é"`: {
			`"é"`, "\ufeff\"é\"\r\n", "\xff\xfe\"\x00\xe9\x00\"\x00",
			"\xfe\xff\x00\"\x00\xe9\x00\"",
		},

		"!line 2, column 6: trailing comma":  {"\r\n[\"é\",]"},
		"!line 1, column 4: unexpected end":  {"[1,"},
		"!line 1, column 2: undecodable":     {"\"\xe9\"", "\"\x00a\x00\"\x00", "\xff\xfe\"\x00\x00\xd8\"\x00", "\xff\xfe\"\x00\""},
		"!save the input as UTF-8":           {"\xff\xfe\x00\x001\x00\x00\x00"},
		"!column 3: unescaped control":       {"\"a\tb\""},
		"!for a backslash":                   {`"C:\users"`, `"\é"`},
		"!plain double quotes":               {"{'a':1}", "{“a”:1}"},
		"!keys need double quotes":           {"{a:1}"},
		"!code fence":                        {"```json\n1\n```"},
		"!comments":                          {"// x\n1"},
		"!comma is missing":                  {`{"a":1 "b":2}`},
		"!only one value":                    {"{}\n{}"},
		"!backslash":                         {`"C:\Users"`},
		"!unexpected character U+00A0":       {"[\u00a01]"},
		"!empty":                             {"", "\ufeff\n"},
		"!larger than 20 bytes":              {strings.Repeat("1", 21)},
		"!the input is larger than 80 bytes": {strings.Repeat(" ", 81)},
	})
}
