package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

func measured(on, peer string, values map[string]float64) record.Run {
	return record.Run{Case: on, Peer: peer, Round: 1, Figures: &wire.Figures{Values: values}}
}

func TestThePairedRatioDecidesGrowth(t *testing.T) {
	t.Parallel()
	s := sitting()
	s.Of("growth/none", Ours)[0].Figures.Values[wire.Paired] = 1.02
	s.Of("growth/history", Ours)[0].Figures.Values[wire.Paired] = 0.95
	s.Runs = append(s.Runs, measured("growth/history", "river-bench", map[string]float64{wire.Rate: 1}))
	require.Contains(t, Standing(s).Rows, []string{"growth/history", "rate ÷ that of an empty database, paired", "0.95", "at least 0.9", "yes"})
	table := Sections(s)[1].Tables[0]
	require.Equal(t, []string{"÷ first", "÷ empty, paired"}, table.Header[4:6])
	for i, want := range [][]string{{"", "1.02"}, {"0.50", "0.95"}, {"", ""}} {
		require.Equal(t, want, table.Rows[i][4:6])
	}
}

func TestTheOutageControlIsShownAndNotJudged(t *testing.T) {
	t.Parallel()
	s := &record.Sitting{Peers: []record.Peer{{Name: Ours}}}
	for _, name := range []string{"outage/restored", "outage/control"} {
		s.Cases = append(s.Cases, record.Case{Name: name, Workload: "outage", Value: wire.P99})
		s.Runs = append(s.Runs, measured(name, Ours, map[string]float64{wire.P99: 8, wire.BeforeP99: 4, wire.Rise: 2}))
	}
	s.Runs[1].Cost.ServerCPU = 1.5
	rows := Standing(s).Rows
	require.Equal(t, []string{"2.00", "at most 1.5", "no"}, rows[0][2:])
	require.Equal(t, []string{"2.00", "none: a control", ""}, rows[1][2:])
	require.Equal(t, [][]string{{Ours, "8.0", "4.0", "2.00"}}, Sections(s)[0].Tables[1].Rows, "no jobs, no cost per job")
}

func TestHistoryOffAndThePollIntervalHaveAims(t *testing.T) {
	t.Parallel()
	s := sitting()
	s.Cases = append(s.Cases, record.Case{Name: "latency/300", Value: wire.P99})
	s.Runs = append(s.Runs,
		measured("flat", noHistory, map[string]float64{wire.Rate: 40_000}),
		measured("latency/300", Ours, map[string]float64{wire.P50: 2, wire.P99: 900}))
	rows := Standing(s).Rows
	require.Contains(t, rows, []string{"flat", "coppice-no-history's rate ÷ river-bench's", "4.00", "at least 2.2", "yes"})
	require.Contains(t, rows, []string{"latency/300", "p99 ms: the poll interval of 1,000 ms does not show", "900.00", "at most 100", "no"})
}
