package input_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/input"
)

func TestTimeInReadsATimeWithoutAZoneInTheGivenOne(t *testing.T) {
	t.Parallel()
	zone, err := time.LoadLocation("America/Santiago")
	require.NoError(t, err)
	now := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	for text, want := range map[string][2]string{
		"2024-01-31":             {"2024-01-31 03:00:00", "2024-02-01 02:59:59"},
		"31 Jan 2024 UTC":        {"2024-01-31 00:00:00", "2024-01-31 23:59:59"},
		"2024-09-08":             {"2024-09-08 04:00:00", "2024-09-09 02:59:59"}, // its midnight is skipped
		"2024-04-06 23:30":       {"2024-04-07 02:30:00", "2024-04-07 02:30:00"}, // repeated
		"2024-01-31 15:04 UTC":   {"2024-01-31 15:04:00", "2024-01-31 15:04:00"},
		"2024-01-31T15:04+01:00": {"2024-01-31 14:04:00", "2024-01-31 14:04:00"},
		"today":                  {"2023-12-31 03:00:00", "2024-01-01 02:59:59"}, // it is still December there
		" Yesterday":             {"2023-12-30 03:00:00", "2023-12-31 02:59:59"},
		"tomorrow":               {"2024-01-01 03:00:00", "2024-01-02 02:59:59"},
		"2h ago":                 {"2023-12-31 22:00:00", "2023-12-31 22:00:00"},
	} {
		for i, endOfDay := range []bool{false, true} {
			at, err := input.TimeIn(text, zone, now, endOfDay)
			require.NoError(t, err)
			require.Equal(t, want[i], at.UTC().Format(time.DateTime), text)
		}
	}
}
