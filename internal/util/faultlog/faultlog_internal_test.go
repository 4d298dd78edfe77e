package faultlog

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRepeatedFailureAndItsRecoveryAreLoggedOnce(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	logger := slog.New(slog.NewTextHandler(&out, nil))
	log := New(logger, slog.LevelWarn, "no answer", "it answers")
	for range 1_000 {
		log.Failed(errors.New("refused"))
	}
	log.Recovered()
	log.Recovered()
	log.Failed(errors.New("refused"))
	log.Recovered()
	require.Equal(t, 1, strings.Count(out.String(), "no answer"))
	require.Equal(t, 1, strings.Count(out.String(), "it answers"))
	log.periodStart = log.periodStart.Add(-Every)
	log.Failed(errors.New("refused"))
	require.Contains(t, out.String(), "failures_since=1000")

	out.Reset()
	log = Once(logger, slog.LevelWarn, "no answer", "it answers")
	for range 3 {
		log.Failed(errors.New("refused"))
		log.periodStart = log.periodStart.Add(-Every)
	}
	require.Equal(t, 1, strings.Count(out.String(), "no answer"), "one line until the recovery, however long that takes")
	log.Recovered()
	log.Failed(errors.New("refused"))
	require.Equal(t, 2, strings.Count(out.String(), "no answer"))
}

func TestEventsAreLimitedPerPeriod(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	log := Events(slog.New(slog.NewTextHandler(&out, nil)), slog.LevelWarn, "dead", 3)
	for range 10 {
		log.Failed(errors.New("refused"))
	}
	require.Equal(t, 3, strings.Count(out.String(), "msg=dead"))
	log.periodStart = log.periodStart.Add(-Every)
	log.Failed(errors.New("refused"))
	require.Equal(t, 4, strings.Count(out.String(), "msg=dead"))
	require.Contains(t, out.String(), "failures_since=7")
}

// The burst has more failures than are logged, and no failure follows it.
func TestSuppressedEventsAreCountedWhenThePeriodEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		output := func(l *Log) string { // a timer writes too, under the same lock
			l.mu.Lock()
			defer l.mu.Unlock()
			return out.String()
		}
		burst := func(l *Log) {
			l.mu.Lock()
			out.Reset()
			l.mu.Unlock()
			for i := range 10 {
				l.Failed(fmt.Errorf("no %d", i))
			}
		}
		logger := slog.New(slog.NewTextHandler(&out, nil))
		dead := Events(logger, slog.LevelWarn, "dead", 3)
		burst(dead)
		require.Equal(t, 3, strings.Count(output(dead), "msg=dead"))
		time.Sleep(2 * Every)
		synctest.Wait()
		require.Equal(t, 4, strings.Count(output(dead), "msg=dead"))
		require.Contains(t, output(dead), `error="no 9" failures_since=6`)

		burst(dead)
		dead.Flush()
		dead.Flush()
		require.Equal(t, 4, strings.Count(output(dead), "msg=dead"), "a worker that stops does not wait")

		down := New(logger, slog.LevelWarn, "down", "back")
		burst(down)
		down.Recovered()
		time.Sleep(2 * Every)
		synctest.Wait()
		require.Equal(t, 1, strings.Count(output(down), "msg=down"), "the recovery line replaces the summary")
	})
}
