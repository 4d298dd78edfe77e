package cron_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/util/cron"
)

func TestTheTickOfAGapStaysWhereNoOtherReplacesIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ expression, zone, after, want string }{
		{"45 * * * *", "Europe/Berlin", "2026-03-29T01:45:00+01:00", "03:45:00"},
		{"0 * * * *", "Europe/Berlin", "2026-03-29T01:45:00+01:00", "03:00:00"},
		{"45 2 * * *", "Europe/Berlin", "2026-03-29T01:45:00+01:00", "03:00:00"},
		{"15 * * * *", "Australia/Lord_Howe", "2026-10-04T01:15:00+10:30", "02:30:00"},
	} {
		parsed, err := cron.Parse(c.expression, c.zone)
		require.NoError(t, err)
		after, err := time.Parse(time.RFC3339, c.after)
		require.NoError(t, err)
		require.Equal(t, c.want, parsed.WithoutGapTick().Next(after).Format(time.TimeOnly), c)
	}
}
