package reaper

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/robfig/cron/v3"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
)

// TestStopReturnsWithinASecondWhateverAPassDoes runs on a simulated clock, so the machine's load does not count.
func TestStopReturnsWithinASecondWhateverAPassDoes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, err := New(&store.Store{}, Config{Rescue: "@every 24h", Upkeep: "@every 24h"})
		require.NoError(t, err)
		running := make(chan struct{})
		r.cron.Schedule(cron.Every(time.Hour), cron.FuncJob(func() {
			close(running)
			select {
			case <-time.After(time.Minute):
			case <-t.Context().Done():
			}
		}))
		require.NoError(t, r.Start())
		<-running
		began := time.Now()
		require.NoError(t, r.Stop(t.Context()))
		require.Less(t, time.Since(began), time.Second)
	})
}
