package backoff_test

import (
	"context"
	"errors"
	"io"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/util/backoff"
)

func TestDelayDoublesUpToTheLimit(t *testing.T) {
	t.Parallel()
	for n, want := range map[int]int{-1: 3, 0: 3, 1: 6, 2: 12, 3: 20, 63: 20, math.MaxInt: 20} {
		require.Equal(t, time.Duration(want)*time.Second, backoff.Delay(3*time.Second, 20*time.Second, n), n)
	}
}

func TestJitterStaysWithinHalfOfTheDelay(t *testing.T) {
	t.Parallel()
	require.Zero(t, backoff.Jitter(0))
	for range 1000 {
		require.InDelta(t, time.Second, backoff.Jitter(time.Second), float64(time.Second/2))
	}
}

func TestSleepEndsWithTheContext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, backoff.Sleep(ctx, time.Second))
		require.ErrorIs(t, backoff.Sleep(ctx, time.Hour), context.DeadlineExceeded)
		for range 20 {
			require.ErrorIs(t, backoff.Sleep(ctx, 0), context.DeadlineExceeded, "with nothing to wait for")
		}
	})
}

func TestRetryStopsAtSuccessAPermanentErrorOrTheEndOfTheContext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		retry := func(results ...error) error {
			try := -1
			return backoff.Retry(ctx, time.Second, 4*time.Second, func(err error) bool { return errors.Is(err, io.EOF) }, func() error {
				try++
				return results[try%len(results)]
			})
		}
		require.NoError(t, retry(io.EOF, io.EOF, nil))
		require.Equal(t, io.ErrClosedPipe, retry(io.EOF, io.ErrClosedPipe, nil))
		err := retry(io.EOF)
		require.ErrorIs(t, err, io.EOF)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, context.DeadlineExceeded, retry(nil))
	})
}
