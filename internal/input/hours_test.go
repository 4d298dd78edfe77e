package input_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/input"
)

func TestARangeOfHoursIsNotTakenForAnOffset(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"2026-03-05 14:00-16:00", "2026-03-05 9:00-10:00", "2026-03-05T14:00-16:00"} {
		_, err := input.Time(text)
		require.ErrorContains(t, err, "may be a second time or an offset", text)
	}
	for text, want := range map[string]string{
		"2026-03-05 14:00-05:00": "19:00", "2026-03-05 09:00:00-10:00": "19:00", "2026-03-05T01:00-05:00": "06:00", "2026-03-05 14:00+02:00": "12:00",
	} {
		got, err := input.Time(text)
		require.NoError(t, err, text)
		assert.Equal(t, "2026-03-05T"+want+":00Z", got.At.UTC().Format(time.RFC3339), text)
	}
}
