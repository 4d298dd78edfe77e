package reaper

import (
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
)

// FuzzSchedule uses arbitrary text as a schedule. Either it is rejected with the name of its field, or it keeps firing,
// at most once a second.
func FuzzSchedule(f *testing.F) {
	for _, spec := range []string{
		"", " ", "@every 10s", "@every", "@every -5s", "@every 1ms", "@every 292y", "@every 9223372036854775807ns",
		"* * * * *", "* * * * * *", "0 0 30 2 *", "0 0 29 2 *", "60 * * * *", "TZ=UTC", "TZ=",
		"CRON_TZ=Europe/Berlin 30 2 * * *", "CRON_TZ=Australia/Lord_Howe */7 2 * * 0", "TZ=../../etc/passwd * * * * *",
		"@reboot", "@hourly", "*/0 * * * *", "0-59/99999999999999999999 * * * *",
		"1-0 * * * *", "mon * * * *", "* * ? * MON-SUN", "\x00", "\xff * * * *", "* * * * *\n", "１ * * * *",
	} {
		f.Add(spec)
	}
	f.Fuzz(func(t *testing.T, spec string) {
		r, err := New(&store.Store{}, Config{Purge: spec})
		if err != nil {
			require.ErrorContains(t, err, "coppice: reaper configuration: Purge: ")
			require.True(t, utf8.ValidString(err.Error()) && len(err.Error()) < 1_000)
			return
		}
		require.Len(t, r.cron.Entries(), 6)
		when := r.cron.Entries()[3].Schedule
		for last, n := time.Date(2026, 3, 28, 23, 0, 0, 1, time.UTC), 0; n < 10; n++ {
			next := when.Next(last)
			require.GreaterOrEqual(t, next.Sub(last), time.Second-time.Nanosecond, "after %v", last)
			last = next
		}
	})
}
