package reaper

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheDefaultScheduleFollowsTheShortestLease(t *testing.T) {
	t.Parallel()
	for lease, want := range map[time.Duration]int{0: 6, time.Hour: 6, 30 * time.Second: 6, 6 * time.Second: 30, time.Second: 60} {
		synctest.Test(t, func(t *testing.T) {
			passes := 0
			p := adaptiveRescue{rescue: func() { passes++ }, shortest: func() (time.Duration, error) { return lease, nil }}
			p.Run()
			require.Zero(t, passes)
			for range 60 {
				<-time.After(minRescueInterval)
				p.Run()
			}
			require.Equal(t, want, passes, "passes a minute under a lease of %v", lease)
		})
	}
}
