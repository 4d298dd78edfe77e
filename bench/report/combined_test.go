package report

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

// later measures two cases of sample again, without River.
func later() *record.Results {
	cases := sample().Cases
	return &record.Results{
		Began: time.Date(2026, 3, 4, 5, 6, 0, 0, time.UTC), Commit: "abc", Rounds: 1,
		Peers: []record.Peer{{Name: Coppice}, {Name: "bare"}, {Name: "river-bench", Missing: "gone"}},
		Cases: cases[:2],
		Runs: []record.Run{
			measured("flat", Coppice, map[string]float64{wire.Rate: 600}),
			measured("flat", "bare", map[string]float64{wire.Rate: 1_000}),
			measured("growth/none", Coppice, map[string]float64{wire.Rate: 500}),
		},
	}
}

func TestLaterResultsReplaceEarlierOnesAndNoRatioSpansBoth(t *testing.T) {
	t.Parallel()
	s := record.Combine(sample().Cases, sample(), later())
	require.Equal(t, sample().Cases, s.Cases)
	sections := Sections(s)
	for i, want := range [][]string{{Coppice, "600", "", ""}, {"river-bench", "10,000", "10,000", ""}, {"bare", "1,000", "", "0.60"}} {
		require.Equal(t, want, sections[0].Tables[0].Rows[i][:4])
	}
	require.Contains(t, sections[0].Tables[0].Rows[1], "50%", "of the processors of its own benchmark run")
	require.NotContains(t, sections[1].Tables[0].Header, "÷ first")
	require.Len(t, sections[1].Charts[0].Lines[0].Points, 2)
}

func TestPageGivesTheOriginOfCombinedResults(t *testing.T) {
	t.Parallel()
	replaced := later()
	replaced.Commit = "replaced"
	page := Page(record.Combine(sample().Cases, sample(), replaced, later()), "plots")
	require.Contains(t, page, "**flat (river-bench), growth/history (coppice).** Measured on 0001-01-01")
	require.Contains(t, page,
		"**flat (coppice, bare), growth/none (coppice).** Measured on 2026-03-04 from 05:06 UTC at commit abc: one round.")
	require.NotContains(t, page, "commit replaced")
	require.NotContains(t, page, "Missing: river-bench")
}
