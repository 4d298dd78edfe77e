package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
)

func TestSchedulePreviewNeedsNoDatabase(t *testing.T) {
	t.Parallel()
	preview := func(args ...string) result {
		return newConsole(t).run(append([]string{"schedule", "preview"}, args...)...)
	}
	got := preview("30 2 * * *", "--zone", "Europe/Berlin", "--after", "2027-03-27T01:30:00Z", "--count", "2", "--json")
	require.JSONEq(t, `{"ticks": ["2027-03-28T03:00:00+02:00", "2027-03-29T02:30:00+02:00"]}`, got.ok())

	got = preview("*/7 * * * *", "--zone", "asia/tokyo", "--after", "2027-01-01 09:50", "--count", "2")
	require.Equal(t, "Fri 2027-01-01 09:56:00 +09:00\nFri 2027-01-01 10:00:00 +09:00\n", got.ok())
	require.Contains(t, got.err, "not evenly spaced")
	require.Equal(t, "Fri 2027-01-01 02:00:00 +00:00\n", preview("@hourly", "--after", lines(got.out)[1], "--count", "1").ok())
	require.Len(t, readJSON[view.Ticks](preview("@daily", "--json")).Ticks, 10)
	require.JSONEq(t, `{"ticks": []}`, preview("@yearly", "--after", "9999-06-01", "--json").ok())

	preview("*/90 * * * *").fails(exitUsage, `write "@every 90m"`)
	preview("30", "2", "go.mod").fails(exitUsage, "put the expression in quotes")
	preview("@daily", "--zone", "Berlin").fails(exitUsage, "unknown time zone")
	preview("@daily", "--after", "soon").fails(exitUsage, "--after: invalid time")
	preview("@daily", "--count", "0").fails(exitUsage, "expected 1 to 1000")
}
