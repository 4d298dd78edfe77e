package engine

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestLongLeaseDoesNotLengthenCallTimeouts also bounds how long a dead connection can delay Stop.
func TestLongLeaseDoesNotLengthenCallTimeouts(t *testing.T) {
	t.Parallel()
	for lease, want := range map[time.Duration][2]time.Duration{
		time.Second: {time.Second, 8 * time.Second}, DefaultLease: {10 * time.Second, 80 * time.Second},
		time.Hour: {10 * time.Second, 80 * time.Second},
	} {
		c := WorkerConfig{Lease: lease}
		require.Equal(t, want, [2]time.Duration{c.callTimeout(0), c.callTimeout(100)}, "lease %v", lease)
		require.LessOrEqual(t, c.heartbeatTimeout(), want[0])
	}
}

func TestDefaultPollIntervalGrowsWithTheNumberOfQueues(t *testing.T) {
	t.Parallel()
	client := &Client{logger: slog.New(slog.DiscardHandler)}
	polls := func(queues int, config WorkerConfig) time.Duration {
		config.Queues = map[string]QueueConfig{}
		for i := range queues {
			config.Queues[fmt.Sprint(i)] = QueueConfig{}
		}
		config, err := config.withDefaults(client)
		require.NoError(t, err)
		return config.PollInterval
	}
	require.Equal(t, time.Second, polls(1, WorkerConfig{}))
	require.Equal(t, time.Second, polls(100, WorkerConfig{}))
	require.Equal(t, 10*time.Second, polls(1_000, WorkerConfig{}))
	require.Equal(t, time.Second, polls(1_000, WorkerConfig{PollOnly: true}), "it gets no wake-ups")
	require.Equal(t, time.Minute, polls(1_000, WorkerConfig{PollInterval: time.Minute}))
}
