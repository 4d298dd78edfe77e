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
