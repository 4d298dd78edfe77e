package report

import (
	"math"
	"slices"

	"github.com/coppicehq/coppice/bench/record"
)

// Spread summarizes a value over several rounds.
type Spread struct {
	Median, Low, High float64
	N                 int // number of values; if 0, the other fields are meaningless
}

// spreadOf summarizes values. The median of an even number of values is the mean of the middle two.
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

// summarize summarizes one number from each run. NaN stands for a missing number, which must not count as zero.
func summarize(runs []record.Run, number func(record.Run) float64) Spread {
	var values []float64
	for _, r := range runs {
		if v := number(r); !math.IsNaN(v) {
			values = append(values, v)
		}
	}
	return spreadOf(values)
}

// sustained names a value that no peer reports: see sustainedRate.
const sustained = "sustained"

// valueOf returns a function that reads a reported or derived value from a run; NaN if the run has none.
func valueOf(value string) func(record.Run) float64 {
	return func(r record.Run) float64 {
		if value == sustained {
			return sustainedRate(r.Figures.PerSecond)
		}
		if v, ok := r.Figures.Values[value]; ok {
			return v
		}
		return math.NaN()
	}
}

// sustainedRate divides the jobs of the last fifth of a run by those of the first fifth, which leaves out the second in which
// the worker starts. NaN: the run is too short.
func sustainedRate(perSecond []int) float64 {
	fifth := len(perSecond) / 5
	if fifth == 0 {
		return math.NaN()
	}
	first, last := 0, 0
	for i := range fifth {
		first += perSecond[1+i]
		last += perSecond[len(perSecond)-1-i]
	}
	return float64(last) / float64(max(first, 1))
}

// ratio divides ours by theirs. Median is the ratio of the medians. Low and High are ratios of single rounds, in which
// both were measured within minutes.
func ratio(ours, theirs []record.Run, number func(record.Run) float64) Spread {
	a, b := summarize(ours, number), summarize(theirs, number)
	if a.N == 0 || b.N == 0 || b.Median == 0 {
		return Spread{}
	}
	var rounds []float64
	for _, mine := range ours {
		for _, other := range theirs {
			if x := number(other); mine.Round == other.Round && x > 0 && !math.IsNaN(number(mine)) {
				rounds = append(rounds, number(mine)/x)
			}
		}
	}
	out := spreadOf(rounds)
	out.Median = a.Median / b.Median
	return out
}
