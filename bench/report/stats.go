package report

import (
	"slices"

	"github.com/coppicehq/coppice/bench/record"
)

// Spread is what the runs of several rounds had.
type Spread struct {
	Median, Low, High float64
	N                 int // values; 0: there are none, and the rest means nothing
}

// spreadOf sums values up. Of an even number of them the median is the mean of the two in the middle.
func spreadOf(values []float64) Spread {
	if len(values) == 0 {
		return Spread{}
	}
	sorted := slices.Sorted(slices.Values(values))
	middle := len(sorted) / 2
	median := sorted[middle]
	if len(sorted)%2 == 0 {
		median = (sorted[middle-1] + median) / 2
	}
	return Spread{median, sorted[0], sorted[len(sorted)-1], len(sorted)}
}

// of takes one number from each run.
func of(runs []record.Run, number func(record.Run) float64) Spread {
	values := make([]float64, len(runs))
	for i, r := range runs {
		values[i] = number(r)
	}
	return spreadOf(values)
}

// known takes a value from the runs that have it.
func known(runs []record.Run, value string) Spread {
	var values []float64
	for _, r := range runs {
		if v, ok := r.Figures.Values[value]; ok {
			values = append(values, v)
		}
	}
	return spreadOf(values)
}

// numberOf takes a value of the figures, or the peak memory.
func numberOf(value string) func(record.Run) float64 {
	return func(r record.Run) float64 {
		if value == peakMemory {
			return float64(r.Cost.PeakMemory)
		}
		return r.Figures.Values[value]
	}
}

// ratio holds ours against theirs: the median is that of the two medians, low and high are those of single rounds, in
// which both were measured within minutes. Runs of different sittings have no ratio.
func ratio(ours, theirs []record.Run, number func(record.Run) float64) Spread {
	a, b := of(ours, number), of(theirs, number)
	if a.N == 0 || b.N == 0 || b.Median == 0 || ours[0].Part != theirs[0].Part {
		return Spread{}
	}
	var rounds []float64
	for _, mine := range ours {
		for _, other := range theirs {
			if x := number(other); mine.Round == other.Round && x != 0 {
				rounds = append(rounds, number(mine)/x)
			}
		}
	}
	out := spreadOf(rounds)
	out.Median = a.Median / b.Median
	return out
}
