package cron_test

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/util/cron"
)

func parseTime(t *testing.T, text string) time.Time {
	t.Helper()
	at, err := time.Parse(time.RFC3339, text)
	require.NoError(t, err)
	return at
}

// The vectors come from the tests of Cronos, and are kept beside the repository.
func TestNextMatchesOutsideVectors(t *testing.T) {
	t.Parallel()
	data, err := os.ReadFile("../../../../shared/data/cron-next.tsv")
	if errors.Is(err, fs.ErrNotExist) {
		t.Skip("../shared/data/cron-next.tsv is not present")
	}
	require.NoError(t, err)
	cases := 0
	for line := range strings.Lines(string(data)) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		c := strings.Split(line, "\t")
		s, err := cron.Parse(c[0], c[1])
		require.NoError(t, err)
		assert.Equal(t, c[3], s.Next(parseTime(t, c[2])).Format(time.RFC3339), line)
		cases++
	}
	require.GreaterOrEqual(t, cases, 153)
}

func TestNext(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, expr, zone, after, ticks string }{
		{"gap", "30 2 * * *", "Europe/Paris", "2027-03-27T12:00:00Z", "2027-03-28T03:00:00+02:00 2027-03-29T02:30:00+02:00"},
		{"gap and its end", "0,30 2,3 * * *", "Europe/Paris", "2027-03-27T12:00:00Z", "2027-03-28T03:00:00+02:00 2027-03-28T03:30:00+02:00"},
		{"repeat", "30 2 * * *", "Europe/Paris", "2027-10-30T12:00:00Z", "2027-10-31T02:30:00+02:00 2027-11-01T02:30:00+01:00"},
		{"range in a repeat", "30 2-3 * * *", "Europe/Paris", "2027-10-30T12:00:00Z", "2027-10-31T02:30:00+02:00 2027-10-31T02:30:00+01:00"},
		{"gap at midnight", "@daily", "America/Santiago", "2024-09-07T12:00:00Z", "2024-09-08T01:00:00-03:00 2024-09-09T00:00:00-03:00"},
		{"half hour forward", "0 12 * * *", "Australia/Lord_Howe", "2024-10-05T02:00:00Z", "2024-10-06T12:00:00+11:00"},
		{"half hour back", "0 12 * * *", "Australia/Lord_Howe", "2024-04-06T02:00:00Z", "2024-04-07T12:00:00+10:30"},
		{"missing day", "0 0 1 * *", "Pacific/Apia", "2011-12-15T00:00:00Z", "2012-01-01T00:00:00+14:00"},
		{"on the missing day", "0 9 30 * *", "Pacific/Apia", "2011-12-15T00:00:00Z", "2011-12-31T00:00:00+14:00 2012-01-30T09:00:00+14:00"},
		{"Sunday without midnight", "15 * * * 0", "Asia/Beirut", "2024-03-30T12:00:00Z", "2024-03-31T01:00:00+03:00 2024-03-31T01:15:00+03:00"},
		{"no leap day in 2100", "0 0 29 2 *", "Europe/Paris", "2096-03-01T00:00:00Z", "2104-02-29T00:00:00+01:00"},
		{"end of a leap year", "0 12 * * *", "Europe/Paris", "2040-12-30T12:00:00Z", "2040-12-31T12:00:00+01:00 2041-01-01T12:00:00+01:00"},
		{"either day", "0 0 13 * FRI", "", "2027-01-09T00:00:00Z", "2027-01-13T00:00:00Z 2027-01-15T00:00:00Z"},
		{"seconds", "*/20 * * * * *", "", "2027-01-01T00:00:39.9Z", "2027-01-01T00:00:40Z 2027-01-01T00:01:00Z"},
		{"uneven step", "*/7 * * * *", "", "2027-01-01T00:50:00Z", "2027-01-01T00:56:00Z 2027-01-01T01:00:00Z"},
		{"interval", "@every 90m", "", "2027-01-01T00:10:00Z", "2027-01-01T01:30:00Z 2027-01-01T03:00:00Z"},
		{"interval in a zone", "@every 1h", "Asia/Kolkata", "2027-01-01T00:10:00Z", "2027-01-01T06:30:00+05:30"},
		{"interval before 1970", "@every 7s", "", "1969-12-31T23:59:50Z", "1969-12-31T23:59:53Z 1970-01-01T00:00:00Z 1970-01-01T00:00:07Z"},
		{"prefix", "CRON_TZ=Asia/Tokyo 0 9 * * *", "", "2027-01-01T00:00:00Z", "2027-01-02T09:00:00+09:00"},
		{"offset", "0 9 * * *", "UTC-3", "2027-01-01T00:00:00Z", "2027-01-01T09:00:00-03:00"},
		{"end of time", "@yearly", "", "9998-06-01T00:00:00Z", "9999-01-01T00:00:00Z 0001-01-01T00:00:00Z"},
	} {
		s, err := cron.Parse(c.expr, c.zone)
		require.NoError(t, err, c.name)
		at := parseTime(t, c.after)
		for want := range strings.FieldsSeq(c.ticks) {
			at = s.Next(at)
			assert.Equal(t, want, at.Format(time.RFC3339), c.name)
		}
	}
}
