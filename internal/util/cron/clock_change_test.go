package cron_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/util/cron"
)

func TestFixedHoursFireOnceAtAClockChangeHoweverTheyAreWritten(t *testing.T) {
	t.Parallel()
	for list, spellings := range map[string]string{
		"15 2,14":                          "15 2/12|15 2-14/12|15 2-23/12|15 2-2,14|15-15 2,14|15/60 2/12",
		"0 0,2,4,6,8,10,12,14,16,18,20,22": "0 */2|0 0/2|0 0-23/2",
		"15 2,9,10,11":                     "15 2,9-11",
	} {
		ticks := func(s interface{ Next(time.Time) time.Time }, err error) (all []time.Time) {
			require.NoError(t, err)
			for _, day := range []string{"2027-03-27T21:30:00Z", "2027-10-30T21:30:00Z"} {
				from := parseTime(t, day)
				for at := s.Next(from); at.Sub(from) < 24*time.Hour; at = s.Next(at) {
					all = append(all, at.UTC())
				}
			}
			return all
		}
		want := ticks(cron.Parse(list+" * * *", "Europe/Madrid"))
		require.Len(t, want, 2*len(strings.Split(list, ",")))
		for expr := range strings.SplitSeq(spellings, "|") {
			assert.Equal(t, want, ticks(cron.Parse(expr+" * * *", "Europe/Madrid")), expr)
			assert.Equal(t, want, ticks(cron.ParseStandard("CRON_TZ=Europe/Madrid "+expr+" * * *")), expr)
		}
	}
}
