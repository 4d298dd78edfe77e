package human

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNumbersAreFormattedWithSeparatorsAndUnits(t *testing.T) {
	t.Parallel()
	require.Equal(t, "0", Count(0))
	require.Equal(t, "999", Count(999))
	require.Equal(t, "1,000", Count(1_000))
	require.Equal(t, "-123,456", Count(-123_456))
	require.Equal(t, "1,234,567", Count(1_234_567))
	require.Equal(t, "1023 B", Bytes(1023))
	require.Equal(t, "1.5 KiB", Bytes(1536))
	require.Equal(t, "2.0 GiB", Bytes(2<<30))
	require.Equal(t, "1 child", Inflect(1, "child", "children"))
	require.Equal(t, "2,000 children", Inflect(2000, "child", "children"))
}

func TestDurationsShowTheTwoLargestUnits(t *testing.T) {
	t.Parallel()
	for want, d := range map[string]time.Duration{
		"0s":     0,
		"<1ms":   time.Microsecond,
		"12ms":   12*time.Millisecond + 999,
		"59.9s":  59*time.Second + 999*time.Millisecond,
		"1m":     time.Minute,
		"1h1m":   61*time.Minute + 59*time.Second,
		"2d3h":   51 * time.Hour,
		"-1m30s": -90 * time.Second,
	} {
		require.Equal(t, want, Duration(d))
	}
}

func TestOneLineSanitizesAndTruncates(t *testing.T) {
	t.Parallel()
	require.Equal(t, "a b\ufffd[2Jc", OneLine("a\nb\x1b[2Jc", 100))
	require.Equal(t, "äöü", OneLine("äöü", 3))
	require.Equal(t, "ä…", OneLine("äöü", 2))
}

func TestOutOfRangeDurationsAreMarked(t *testing.T) {
	t.Parallel()
	require.Equal(t, ">292y", Duration(math.MaxInt64))
	require.Equal(t, "->292y", Duration(math.MinInt64))
}

func TestRateReadsAsItWasWritten(t *testing.T) {
	t.Parallel()
	for want, rate := range map[string]float64{
		"500/s": 500, "2000000/s": 2e6, "2.5/s": 2.5, "2/min": 2.0 / 60, "100/min": 100.0 / 60, "100/h": 100.0 / 3600,
		"5/d": 5.0 / 86400, "1/7s": 1.0 / 7, "1/7d": 1.0 / 7 / 86400, "25.71/min": 3.0 / 7,
	} {
		require.Equal(t, want, Rate(rate))
	}
}
