package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/bench/record"
	"github.com/coppicehq/coppice/bench/wire"
)

func TestALeadIsThatOfTheBestConfigurationOfOtherSystems(t *testing.T) {
	t.Parallel()
	s := &record.Results{}
	for _, p := range []struct {
		name      string
		rate, p50 float64
	}{
		{Coppice, 3_000, 4},
		{"coppice-no-history", 9_000, 1},
		{"bare", 9_000, 1},
		{"bare-claims", 9_000, 1},
		{"river-bench", 2_000, 9},
		{"river-defaults", 1_000, 5},
		{"pgboss", 4_000, 7},
		{"bullmq", 1_500, 3},
	} {
		s.Peers = append(s.Peers, record.Peer{Name: p.name})
		s.Runs = append(s.Runs,
			measured("dedup", p.name, map[string]float64{wire.Rate: p.rate}),
			measured("latency/idle", p.name, map[string]float64{wire.P50: p.p50}))
	}
	s.Runs = append(s.Runs,
		measured("workers/8", Coppice, map[string]float64{wire.Rate: 2_500}),
		measured("args/8k", "bullmq", map[string]float64{wire.Rate: 500}))

	for _, name := range []string{"dedup", "workers/8", "args/8k"} {
		s.Cases = append(s.Cases, record.Case{Name: name, Value: wire.Rate})
	}
	s.Cases = append(s.Cases, record.Case{Name: "latency/idle", Value: wire.P50})
	behind := behindSection(s)
	require.Contains(t, behind, "| `dedup` | jobs/s | pgboss | 1.33 |")
	require.Contains(t, behind, "| `latency/idle` | ms, p50 | bullmq | 1.33 |")
	require.NotContains(t, behind, "workers/8", "no other system ran it")
	require.NotContains(t, behind, "args/8k", "Coppice did not run it")
}
