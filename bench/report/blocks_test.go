package report

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// later measures the first case of sample again, with the given peers.
func later(day int, rates map[string]float64) *record.Results {
	s := &record.Results{Began: time.Date(2026, 3, day, 5, 6, 0, 0, time.UTC), Commit: "abc", Rounds: 1, Cases: sample().Cases[:1]}
	for _, peer := range []string{Coppice, "river-bench", "pgboss"} {
		if rate, ok := rates[peer]; ok {
			s.Peers = append(s.Peers, record.Peer{Name: peer})
			s.Runs = append(s.Runs, measured("flat", peer, map[string]float64{wire.Rate: rate}))
		}
	}
	return s
}

func TestAnOldTableStaysUntilANewOneHasAllItsRows(t *testing.T) {
	t.Parallel()
	order := sample().Cases
	first := Page("", sample(), order, "plots")
	require.Equal(t, first, Page(first, sample(), order, "plots"))

	second := Page(first, later(4, map[string]float64{Coppice: 600}), order, "plots")
	require.Contains(t, second, "Measured on 2026-03-04 at commit abc: one round.\n\n| peer | jobs/s |\n| --- | ---:|\n| coppice | 600 |")
	require.Contains(t, second, "| river-bench | 10,000 | 10,000 | 3.20 |", "the old ratio stays with the old figures")
	require.Equal(t, 1, strings.Count(second, "## Flat drain"))

	third := Page(second, later(5, map[string]float64{Coppice: 700, "river-bench": 100}), order, "plots")
	require.Contains(t, third, "| river-bench | 100 | 7.00 |")
	require.NotContains(t, third, "3.20")
	require.NotContains(t, third, "2026-03-04", "nothing is left of that run")
	require.Contains(t, third, "| old jobs | coppice |")
	require.Contains(t, third, "### 0001-01-01")
}

func TestEachTableStatesItsOwnRounds(t *testing.T) {
	t.Parallel()
	texts := map[string]string{}
	for _, b := range blocksOf(sample(), "plots") {
		texts[b.name] = b.text
	}
	require.Contains(t, texts["flat"], "medians of 2 rounds.")
	require.Contains(t, texts["growth"], "one round.")
}

func TestASummaryRowStaysUntilItsSystemsAreMeasuredAgain(t *testing.T) {
	t.Parallel()
	first := Summary("", later(3, map[string]float64{Coppice: 100, "pgboss": 200}), nil)
	require.Contains(t, first, "| `flat` | 100 | 200 (pgboss) | 2.00 | 2026-03-03 |")

	second := Summary(first, later(4, map[string]float64{Coppice: 300, "river-bench": 150}), nil)
	require.Contains(t, second, "| `flat` | 300 | 150 |  | 2026-03-04 |")
	require.Equal(t, 2, strings.Count(second, "200 (pgboss)"))

	third := Summary(second, later(5, map[string]float64{Coppice: 400, "river-bench": 150, "pgboss": 200}), nil)
	require.Equal(t, 1, strings.Count(third, "`flat`"))
	require.NotContains(t, third, behindHeading)
}

func TestPairsGiveTheMedianOfTheirRatios(t *testing.T) {
	t.Parallel()
	var p Pairs
	rate := func(x float64) record.Run { return measured("flat", Coppice, map[string]float64{wire.Rate: x}) }
	for _, pair := range [][2]float64{{100, 200}, {200, 100}, {900, 300}} {
		p.Add(sample().Cases[0], rate(pair[0]), rate(pair[1]))
	}
	var out strings.Builder
	require.NoError(t, p.Text(&out))
	require.Contains(t, out.String(), "2.00 (0.50–3.00)")
}
