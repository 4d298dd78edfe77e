package reaper

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/robfig/cron/v3"
	"github.com/stretchr/testify/require"
)

func TestTheDefaultScheduleFollowsTheShortestLease(t *testing.T) {
	t.Parallel()
	for lease, want := range map[time.Duration]int{0: 6, time.Hour: 6, 30 * time.Second: 6, 6 * time.Second: 30, time.Second: 60} {
		synctest.Test(t, func(t *testing.T) {
			passes := 0
			p := adaptiveRescue{
				rescue: func() { passes++ }, standby: new(atomic.Bool),
				readLeases: func(time.Duration) (time.Duration, int, error) { return lease, enoughPasses - 1, nil },
			}
			p.Run()
			require.Zero(t, passes)
			for range 60 {
				time.Sleep(minRescueInterval)
				p.Run()
			}
			require.Equal(t, want, passes, "passes a minute under a lease of %v", lease)
		})
	}
}

func TestStandbyStillRunsAPassNowAndThen(t *testing.T) {
	t.Parallel()
	passes := 0
	p := adaptiveRescue{
		rescue: func() { passes++ }, standby: new(atomic.Bool), interval: minRescueInterval,
		readLeases: func(time.Duration) (time.Duration, int, error) { return time.Second, enoughPasses, nil },
	}
	for range 2 {
		before := passes
		for range maxSkips {
			p.Run()
			require.True(t, p.standby.Load())
		}
		require.Equal(t, before, passes)
		p.Run()
		require.Equal(t, before+1, passes)
		require.False(t, p.standby.Load())
	}
}

func TestShiftedScheduleKeepsItsInterval(t *testing.T) {
	t.Parallel()
	s := shifted{cron.Every(time.Second), 300 * time.Millisecond}
	require.Equal(t, time.UnixMilli(5_300), s.Next(time.UnixMilli(5_000)))
	require.Equal(t, time.UnixMilli(6_300), s.Next(time.UnixMilli(5_301)))
}
