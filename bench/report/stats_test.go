package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// runs makes one run a round, with these rates; zero: the run failed.
func runs(rates ...float64) []record.Run {
	var out []record.Run
	for i, rate := range rates {
		if rate != 0 {
			out = append(out, record.Run{Round: i + 1, Figures: &wire.Figures{Values: map[string]float64{wire.Rate: rate}}})
		}
	}
	return out
}

func TestTheMedianOfAnEvenNumberIsBetweenTheTwoInTheMiddle(t *testing.T) {
	t.Parallel()
	require.Equal(t, Spread{Median: 3, Low: 1, High: 9, N: 3}, spreadOf([]float64{9, 1, 3}))
	require.Equal(t, Spread{Median: 4, Low: 1, High: 9, N: 4}, spreadOf([]float64{9, 1, 3, 5}))
	require.Equal(t, Spread{}, spreadOf(nil))
}

func TestRatioDividesMediansAndRangesOverRounds(t *testing.T) {
	t.Parallel()
	got := ratio(runs(100, 300, 200), runs(50, 100, 200), valueOf(wire.Rate))
	require.Equal(t, Spread{Median: 2, Low: 1, High: 3, N: 3}, got)
}

func TestARoundInWhichOneFailedHasNoRatio(t *testing.T) {
	t.Parallel()
	got := ratio(runs(100, 0, 200), runs(50, 100, 100), valueOf(wire.Rate))
	require.Equal(t, Spread{Median: 1.5, Low: 2, High: 2, N: 2}, got)
	require.Equal(t, Spread{}, ratio(runs(0, 0), runs(1, 2), valueOf(wire.Rate)))
}

func TestAValueThatAPeerDoesNotSendIsNotZero(t *testing.T) {
	t.Parallel()
	require.Empty(t, factor(summarize(runs(100), valueOf(wire.Rise))))
	require.Empty(t, factor(summarize(runs(100), valueOf(sustained))))
}

func TestSustainedRateSkipsTheFirstSecond(t *testing.T) {
	t.Parallel()
	one := runs(100)
	one[0].Figures.PerSecond = []int{1, 100, 100, 90, 80, 70, 60, 60, 50, 50}
	require.Equal(t, "0.50", factor(summarize(one, valueOf(sustained))))
}
