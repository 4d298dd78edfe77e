package params_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/util/cron"
)

func TestTimeIsCutToItsUnitOnTheClockOfTheZone(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ zone, at, offset, want string }{
		{"UTC", "2026-03-10T00:05:09Z", "-1h", "2026-03-09T23:00:00Z"},
		{"UTC", "2026-03-10T00:05:09Z", "-15m", "2026-03-09T23:50:00Z"},
		{"UTC", "2026-03-10T00:05:09.5Z", "+2s", "2026-03-10T00:05:11Z"},
		{"Asia/Kolkata", "2026-03-10T10:10:00+05:30", "0h", "2026-03-10T10:00:00+05:30"},
		{"Asia/Kathmandu", "2026-03-10T10:50:00+05:45", "-1h", "2026-03-10T09:00:00+05:45"},
		{"Europe/Berlin", "2026-03-29T03:05:00+02:00", "-1h", "2026-03-29T01:00:00+01:00"},
		{"Europe/Berlin", "2026-10-25T02:05:00+01:00", "-1h", "2026-10-25T02:00:00+02:00"},
		{"Europe/Berlin", "2026-10-25T03:05:00+01:00", "-1h", "2026-10-25T02:00:00+01:00"},
		{"Australia/Lord_Howe", "2026-10-04T02:45:00+11:00", "0h", "2026-10-04T02:30:00+11:00"},
		{"Europe/Berlin", "2026-03-30T00:30:00+02:00", "-1d", "2026-03-29T00:00:00+01:00"},
		{"America/Santiago", "2026-09-07T04:00:00-03:00", "-1d", "2026-09-06T01:00:00-03:00"}, // the day has no midnight
		{"UTC", "2026-03-15T04:00:00Z", "-1w", "2026-03-02T00:00:00Z"},
		{"UTC", "2026-03-31T04:00:00Z", "-1mo", "2026-02-01T00:00:00Z"},
	} {
		zone, err := cron.LoadZone(c.zone)
		require.NoError(t, err)
		at, err := time.Parse(time.RFC3339, c.at)
		require.NoError(t, err)
		declared := []scheduletype.Param{{Name: "at", Time: c.offset}}
		values, err := params.Resolve(declared, nil, at.In(zone))
		require.NoError(t, err)
		assert.Equal(t, c.want, values["at"], c)
		again, err := params.Resolve(declared, values, at.In(zone))
		require.NoError(t, err)
		assert.Equal(t, values, again, "a default names its own period")
	}
}

func TestTypedTimesHaveOneForm(t *testing.T) {
	t.Parallel()
	zone, err := cron.LoadZone("Europe/Berlin")
	require.NoError(t, err)
	hour := scheduletype.Param{Name: "hour", Time: "-1h"}
	for _, text := range []string{
		"2026-03-10T14:00:00+01:00", "2026-03-10T13:00:00.000Z", "2026-03-10 14:00", " 2026-03-10t14 ", "2026-03-10T13Z",
		"2026-03-10 14:59:59", "2026-03-10 2pm", "2026-03-10 13:00:00+00", "2026-03-10T18:30+05:30",
	} {
		value, err := params.Normalize(hour, text, zone)
		assert.NoError(t, err, text)
		assert.Equal(t, "2026-03-10T14:00:00+01:00", value, text)
	}
	for _, text := range []string{"", "14:00", "now", "2h", "-1h", "2026-02-30T14:00", "2026-03-10T25", "0001-01-01", "secret"} {
		_, err := params.Normalize(hour, text, zone)
		assert.ErrorContains(t, err, "expected a time that exists", text)
	}
}

func TestStoredTimesAreNotRewritten(t *testing.T) {
	t.Parallel()
	declared := []scheduletype.Param{{Name: "hour", Time: "-1h"}}
	stored := map[string]string{"hour": "2026-03-10T10:00:00+05:30"}
	values, err := params.Complete(declared, stored, time.Time{})
	require.NoError(t, err)
	assert.Equal(t, stored, values)
	_, err = params.Complete(declared, map[string]string{"hour": "2026-03-10 10:00"}, time.Time{})
	assert.ErrorContains(t, err, "RFC 3339")
}

func TestInvalidTimeParams(t *testing.T) {
	t.Parallel()
	for _, offset := range []string{"0", "h", "1h30m", "1.5h", "10000h", "-1y"} {
		assert.ErrorContains(t, params.Check([]scheduletype.Param{{Name: "at", Time: offset}}), "invalid time offset", offset)
	}
	assert.ErrorContains(t, params.Check([]scheduletype.Param{{Name: "at", Time: "0h", Date: "0d"}}), "both a date and a time")
	assert.ErrorContains(t, params.Check([]scheduletype.Param{{Name: "at", Time: "0h", Default: new("")}}), "both a default and a time")
	assert.ErrorContains(t, params.Check([]scheduletype.Param{{Name: "at", Date: "-1h"}}), `use "time"`)
}
